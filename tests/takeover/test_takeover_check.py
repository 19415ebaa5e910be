"""Obstacles to a takeover, and the settings that are taken over from glusterd.vol."""

import shutil
import subprocess
from pathlib import Path

import pytest

from gd2raft import config
from gd2raft.gluster import glusterd_directory
from gd2raft.takeover import check, settings

pytestmark = pytest.mark.fast

RECORDED = Path(__file__).parent / "glusterd"


def test_all_obstacles_are_reported_at_once_by_name(tmp_path: Path) -> None:
    workdir = shutil.copytree(RECORDED, tmp_path / "glusterd")
    (workdir / "snaps/monday").mkdir(parents=True)
    for name, line in {
        "snaps/monday/info": "",
        "options": "nfs-ganesha=enable",
        "vols/dist/info": "transport-type=1",
        "vols/disp/info": "tier-enabled=1",
        "vols/rep/bricks/peer2:-bricks-rep": "decommissioned=1",
    }.items():
        with (workdir / name).open("a") as file:
            file.write(line + "\n")
    (workdir / "vols/arb/info").write_text("")
    away = check.OtherPeer("id", "peer3", False, check.IN_CLUSTER)
    facts = check.Facts(
        directory=glusterd_directory.read(workdir), peers=(away,), geo_replication=("rep_far_copy",)
    )
    messages = {problem.code: problem.message for problem in check.problems(facts)}
    named = {
        "snapshots": "monday",
        "nfs-ganesha": "Ganesha",
        "rdma": "dist",
        "tier": "disp",
        "remove-brick": "peer2:/bricks/rep",
        "damaged": "arb",
        "peer-away": "peer3",
        "geo-replication": "rep_far_copy",
    }
    assert messages.keys() == named.keys()
    assert all(name in messages[code] for code, name in named.items()), messages
    (tier,) = (problem for problem in check.problems(facts) if problem.code == "tier")
    assert "GlusterFS 5 or older" in tier.hint, "a later one would copy broken files"


def test_a_differing_copy_is_reported_with_the_peers_that_have_the_newest() -> None:
    old, new = {"v": frozenset({"Started"})}, {"v": frozenset({"Started", "auth.allow a"})}
    copies = {check.HERE: old, "peer2": new, "peer3": new}
    (problem,) = check.problems(
        check.Facts(directory=glusterd_directory.read(RECORDED), peers=(), copies=copies)
    )
    assert "auth.allow a" in problem.message and "peer2, peer3 is the newest" in problem.hint


def test_a_peer_that_began_with_gd2raft_is_not_advised_to_start_glusterd(tmp_path: Path) -> None:
    (tmp_path / "glusterd.info").write_text("UUID=a\noperating-version=100000\n")
    directory = glusterd_directory.read(tmp_path)
    facts = check.Facts(directory=directory, peers=None, state_in_use=True, cannot_listen="in use")
    (problem,) = check.problems(facts)
    assert "nothing to take over" in problem.hint


def test_glusterd_settings_apply_where_the_configuration_has_none(tmp_path: Path) -> None:
    volfile = tmp_path / "glusterd.vol"
    volfile.write_text(
        "option base-port 50000 # the firewall's\noption max-port 50100\n"
        "# option transport.socket.listen-port 1\noption working-directory /srv/gd\n"
    )
    settings.save(tmp_path, settings.read(volfile))
    found, _ = config.load([f"--localstatedir={tmp_path}", "--maxport=50200"])
    assert (found.baseport, found.maxport) == (50000, 50200)
    assert (found.hooksdir, found.clientaddress) == ("/srv/gd/hooks", ":24007")


def test_differences_from_migrated_peers_are_reported_except_server_quorum() -> None:
    facts = check.Facts(
        directory=glusterd_directory.read(RECORDED),
        peers=(),
        copies={check.HERE: {"v": frozenset({"cluster.server-quorum-type none", "user.a 8"})}},
        pool_copies={
            "peer2": {
                "v": frozenset({"cluster.server-quorum-type server", "snap-max-hard-limit 9"})
            }
        },
    )
    (problem,) = check.problems(facts)
    assert "volume v " in problem.message and problem.message.endswith(": user.a 8 (only here)")


def test_brick_multiplexing_is_no_obstacle() -> None:
    known = glusterd_directory.read(RECORDED)
    known.options["cluster.brick-multiplex"] = "on"
    assert check.problems(check.Facts(directory=known, peers=())) == []


@pytest.mark.parametrize("shown", ["nfs.disable on", "old.auth.allow 10.0.0.*"])
def test_settings_that_glusterd_11_forgets_on_restart_are_not_a_difference(shown: str) -> None:
    restarted, older = {"v": frozenset({"Started"})}, {"v": frozenset({"Started", shown})}
    facts = check.Facts(
        directory=glusterd_directory.read(RECORDED),
        peers=(),
        copies={check.HERE: older, "peer2": restarted},
        pool_copies={"peer3": restarted},
    )
    assert check.problems(facts) == []


def test_differing_allow_lists_are_fixed_by_one_command_that_locks_nobody_out() -> None:
    lists = {check.HERE: "10.*,b,c", "b": "10.*,a,c", "c": "10.*,a,b"}
    copies = {p: {"v": frozenset({"Started", f"auth.allow {hosts}"})} for p, hosts in lists.items()}
    (problem,) = check.problems(
        check.Facts(directory=glusterd_directory.read(RECORDED), peers=(), copies=copies)
    )
    assert "gluster volume set v auth.allow '10.*,a,b,c'\n" in problem.hint


def test_a_stopped_brick_and_a_stopped_quota_daemon_are_noted() -> None:
    known = glusterd_directory.read(RECORDED)
    started = [volume for volume in known.volumes if volume.name != "stopped"]
    everything = {"gluster/quotad", *(path for v in started for path in known.own_bricks(v))}

    def noted(*dead: str) -> dict[str, str]:
        facts = check.Facts(directory=known, peers=(), running=frozenset(everything - {*dead}))
        return {notice.code: notice.message for notice in check.notices(facts)}

    assert noted() == {}
    messages = noted("/bricks/rep", "gluster/quotad")
    assert messages.keys() == {"brick-down", "quota-daemon-down"}
    assert (
        messages["brick-down"].endswith(": /bricks/rep")
        and " rep " in messages["quota-daemon-down"]
    )


@pytest.mark.parametrize(
    ("over", "voter", "learner"), [(False, "this server", "peer2"), (True, "peer2", "this server")]
)
def test_the_owner_of_two_servers_learns_what_each_failure_means(
    over: bool, voter: str, learner: str
) -> None:
    other = check.OtherPeer("id", "peer2", True, check.IN_CLUSTER, over)
    (notice,) = check.notices(
        check.Facts(directory=glusterd_directory.read(RECORDED), peers=(other,))
    )
    assert f"If {voter} fails, they are refused" in notice.message
    assert f"`gd2 cluster recover begin` on {learner}" in notice.message
    assert "tie-breaker" in notice.hint
    assert not list(
        check.notices(
            check.Facts(directory=glusterd_directory.read(RECORDED), peers=(other, other))
        )
    )


def test_each_setting_of_the_site_is_named_and_only_harmful_ones_are_obstacles() -> None:
    site = check.Site(
        arguments=("--log-level", "ERROR"),
        settings=(("/etc/a.conf", "LimitNOFILE=9"), ("/etc/a.conf", "Before=nfs.service")),
        starts_after=("zfs-mount.service",),
        bound_units=("exporter.service",),
        starts_at_boot=False,
    )
    facts = check.Facts(directory=glusterd_directory.read(RECORDED), peers=(), site=site)
    assert check.problems(facts) == []
    notices = {notice.code: f"{notice.message} {notice.hint}" for notice in check.notices(facts)}
    assert "/etc/a.conf will not apply to gd2raft: LimitNOFILE=9; " in notices["service-settings"]
    assert "After=zfs-mount.service" in notices["service-order"]
    assert "systemctl start exporter.service" in notices["bound-units"]
    assert "--log-level ERROR" in notices["arguments"]
    assert "Pacemaker" in notices["not-enabled"]


@pytest.mark.parametrize(
    ("site", "named"),
    [
        (check.Site(lacks_service=True), "gd2raft.service is not installed"),
        (check.Site(own_unit="/etc/systemd/system/glusterd.service"), "replaces the whole unit"),
        (check.Site(settings=(("/etc/a.conf", "Before=a network-online.target"),)), "cycle"),
    ],
)
def test_units_that_would_break_the_next_boot_are_obstacles(site: check.Site, named: str) -> None:
    facts = check.Facts(directory=glusterd_directory.read(RECORDED), peers=(), site=site)
    (problem,) = check.problems(facts)
    assert named in problem.message


def test_the_advice_for_a_rejected_peer_removes_the_options_that_11_has_dropped(
    tmp_path: Path,
) -> None:
    workdir = shutil.copytree(RECORDED, tmp_path / "glusterd")
    (workdir / glusterd_directory.UPGRADE).write_text("maximum-operating-version=110000\n")
    info = workdir / "vols/rep/info"
    kept = info.read_text().replace("nfs.disable=on\n", "")
    info.write_text(f"{info.read_text()}cluster.readdir-failover=off\n")

    def hint() -> str:
        rejected = check.OtherPeer("id", "peer3", True, "Peer Rejected")
        known = glusterd_directory.read(workdir)
        facts = check.Facts(directory=known, workdir=str(workdir), peers=(rejected,))
        (problem,) = check.problems(facts)
        return problem.hint

    subprocess.run(hint().partition("Remove them: ")[2].splitlines()[0], shell=True, check=True)
    assert info.read_text() == kept
    assert hint().startswith("run `gd2 takeover check` on peer3 too")
