"""The commands of SMB shares, the guards around them, and the files that a peer gets."""

import subprocess
from pathlib import Path
from typing import Any

import pytest
from pool_kit import Pool, World, peer_id

from gd2raft.core.keyspace import hide_secrets
from gd2raft.core.options import tcp_timeouts
from gd2raft.core.plan import Refused
from gd2raft.core.pool.housekeeping import is_housekeeping
from gd2raft.core.security import exposure
from gd2raft.core.volumes.shared_storage import NAME as LOCK_VOLUME
from gd2raft.features.share import files, health, records
from gd2raft.features.share.commands import guards
from gd2raft.features.share.commands.nt_hash import md4
from gd2raft.features.share.report import Report
from gd2raft.features.snapshot.records import Snapshot

pytestmark = pytest.mark.fast

ADDRESS = "192.0.2.50/24"
ONE, TWO, THREE = (peer_id(number) for number in (1, 2, 3))
MACHINE = files.Machine(ONE, "smbd.service", "/sbin/glusterfs", "127.0.0.1", 1, Path("/log"))


def done(pool: Pool, command: str, /, **fields: Any) -> None:
    node = {"address": "10.0.0.1", "interfaces": {ADDRESS: "eth0"}}
    world = World(pool.state)
    world.found["share.check-peer"] = node
    assert pool.do(command, world, **fields).outcome == "done"


def refusal(pool: Pool, command: str, /, **fields: Any) -> Refused:
    with pytest.raises(Refused) as caught:
        pool.plan(command, **fields)
    return caught.value


def options(pool: Pool, name: str) -> dict[str, str]:
    return pool.view().volume(name).options


@pytest.fixture
def pool() -> Pool:
    made = Pool()
    made.volume("data", "node1:/b", "node2:/b", "node3:/b", replica=3)
    done(made, "volume-start", volume="data")
    done(made, "share-setup", addresses=[ADDRESS])
    done(made, "share-user-add", name="ann", password="password")
    done(made, "share-add", name="My Office", volume="data", path="//office/", users=["ann"])
    return made


@pytest.mark.parametrize(
    ("data", "digest"),
    [
        (b"", "31d6cfe0d16ae931b73c59d7e0c089c0"),
        (b"abc", "a448017aaf21d8525fc10ae87aa6729d"),
        (b"1234567890" * 8, "e33b4ddc9c38f2199c3e7b164fcc0536"),
    ],
)
def test_md4_gives_the_digests_of_its_rfc(data: bytes, digest: str) -> None:
    assert md4(data).hex() == digest


def test_the_lock_and_the_data_get_short_timeouts_and_write_behind_stays_off(pool: Pool) -> None:
    for name in (LOCK_VOLUME, "data"):
        assert tcp_timeouts.OPTIONS.items() <= options(pool, name).items()
        assert "network.ping-timeout" not in options(pool, name)
    refused = refusal(pool, "volume-set", volume="data", options={"write-behind": "on"})
    assert "share My Office" in refused.message
    done(pool, "volume-reset", volume="data", all=True)
    assert options(pool, "data")["performance.write-behind"] == "off"
    assert tcp_timeouts.in_use(options(pool, "data"))
    done(pool, "volume-reset", volume="data", options=[*tcp_timeouts.OPTIONS])
    assert not tcp_timeouts.in_use(options(pool, "data"))


@pytest.mark.parametrize(
    ("command", "fields"),
    [
        ("volume-stop", {"volume": "data"}),
        ("volume-stop", {"volume": LOCK_VOLUME}),
        ("cluster-set", {"options": {"cluster.enable-shared-storage": "disable"}}),
        ("share-user-remove", {"name": "ann"}),
        ("share-teardown", {}),
    ],
)
def test_what_would_break_a_share_is_refused_with_its_name(
    pool: Pool, command: str, fields: dict[str, Any]
) -> None:
    assert "My Office" in refusal(pool, command, **fields).message
    done(pool, "share-remove", name="MY OFFICE")
    if command != "share-teardown":
        done(pool, "share-teardown")
    done(pool, command, **fields)


@pytest.mark.parametrize(
    "fields",
    [
        *({"name": n} for n in ("", "a]", "a\n", "%U", "Global", "glo bal", "IPC$", "a  b", "-a")),
        *({"name": name} for name in ("myoffice", "a" * 65)),
        *({"path": p} for p in ("a", "/../b", "/%H", "/a\nb", "/a'b", "/a\\", "/a /", "/$(a)")),
        *({"comment": text} for text in ("%m", "a\nguest ok = yes", "a\\", "a\u2028b", "a" * 201)),
        *({"users": [name]} for name in ("bob", "@staff", "ann,root")),
        *({"networks": [text]} for text in ("ALL", "10.0.0.0/8\n", "fe80::1%U")),
        {"users": ["ann"], "guests": True},
        {"volume": LOCK_VOLUME},
        {"volume": "none"},
    ],
    ids=str,
)
def test_a_bad_share_is_refused(pool: Pool, fields: dict[str, Any]) -> None:
    pool.plan("share-add", **(good := {"name": "new", "volume": "data"}))
    refusal(pool, "share-add", **good | fields)


@pytest.mark.parametrize(
    "text", ["192.0.2.50", "192.0.2.0/24", "127.0.0.2/8", "files/24", "fe80::1%a\nb/64", ""]
)
def test_a_bad_address_is_refused(text: str) -> None:
    assert refusal(Pool(), "share-setup", addresses=[text]).code == "bad-address"


def test_a_pool_of_two_needs_force() -> None:
    refused = refusal(pool := Pool(2), "share-setup", addresses=[ADDRESS])
    assert refused.code == "two-peers" and "third peer" in refused.hint
    done(pool, "share-setup", addresses=[ADDRESS], force=True)


def test_the_id_of_a_removed_user_goes_to_nobody_else(pool: Pool) -> None:
    done(pool, "share-user-add", name="bob", password="a")
    done(pool, "share-user-remove", name="bob")
    assert refusal(pool, "share-user-add", name="c", password="a", uid=70002).code == "uid-taken"
    assert refusal(pool, "share-user-add", name="c", password="a", uid=1).code == "bad-uid"
    for name in ("carl", "bob"):
        done(pool, "share-user-add", name=name, password="a")
    found = {user.name: user.uid for user in records.users(pool.view())}
    assert found == {"ann": 70001, "bob": 70002, "carl": 70003}


def test_only_the_password_file_has_the_hash(pool: Pool) -> None:
    (ann,) = users = records.users(pool.view())
    made = files.render(pool.view(), MACHINE, users)
    assert [path for path, text in made.items() if ann.nt_hash in text] == [files.PASSWORDS]
    assert files.mode_of(files.PASSWORDS) == 0o600 and hide_secrets(ann, str).nt_hash == ""
    (section,) = files.sections(made[files.SMB_CONF]).values()
    assert "\tpath = /run/gluster/shares/data/office\n" in section


def test_the_last_peer_that_serves_has_a_duty(pool: Pool) -> None:
    def duties(*serving: str) -> list[str]:
        pool.store(records.STATUS, records.Status(serving=serving))
        return [duty.volume for duty in guards.last_server(pool.view(), {ONE}, {TWO})]

    assert (duties(ONE, TWO), duties(ONE, THREE)) == ([], ["data"])
    assert is_housekeeping(records.STATUS) and not is_housekeeping(records.SETUP)


def test_a_peer_without_a_daemon_still_counts_as_the_holder_of_an_address(pool: Pool) -> None:
    def kinds(report: Report) -> list[str]:
        return [problem.kind for problem in health.problems(pool.view(), {ONE: report})]

    assert kinds(Report(state="serving", holders={"192.0.2.50": TWO})) == []
    assert kinds(Report(state="banned", why="no lock")) == ["address", "peer"]


def test_the_script_of_ctdb_is_valid_shell(pool: Pool) -> None:
    script = files.render(pool.view(), MACHINE, [])[files.SCRIPT]
    subprocess.run(["sh", "-n"], input=script, text=True, check=True)


def section(pool: Pool, machine: files.Machine = MACHINE) -> dict[str, str]:
    text = files.sections(files.render(pool.view(), machine, [])[files.SMB_CONF]).get(
        "My Office", ""
    )
    return dict(line.strip().split(" = ") for line in text.splitlines())


def findings(pool: Pool) -> list[str]:
    return [each.advice for check in health.CHECKS for each in check.find(pool.view())]


def test_volumes_without_a_client_quorum_keep_their_timeouts() -> None:
    (pool := Pool(2)).volume("data", "node1:/b", "node2:/b", replica=2)
    done(pool, "volume-start", volume="data")
    done(pool, "share-setup", addresses=[ADDRESS], force=True)
    done(pool, "share-add", name="s", volume="data")
    assert not any(tcp_timeouts.in_use(options(pool, name)) for name in (LOCK_VOLUME, "data"))


def test_setup_creates_shared_storage_whose_password_cannot_be_overheard(pool: Pool) -> None:
    assert exposure.overheard(pool.view().volume(LOCK_VOLUME)) == ""
    done(pool, "volume-reset", volume=LOCK_VOLUME, all=True)
    assert {"auth.ssl-allow", *tcp_timeouts.OPTIONS} <= options(pool, LOCK_VOLUME).keys()


def test_readers_and_writers_follow_their_groups_and_an_empty_group_admits_nobody(
    pool: Pool,
) -> None:
    done(pool, "share-user-add", name="bob", password="a")
    done(pool, "share-group-add", name="staff", members=["ann", "bob"])
    done(pool, "share-set", name="My Office", users=[], readers=["@staff"], writers=["ann"])
    assert (section(pool)["valid users"], section(pool)["read list"]) == ("ann bob", "bob")
    assert refusal(pool, "share-group-remove", name="staff").code == "shared"
    assert refusal(pool, "share-user-remove", name="ann").code == "shared"
    assert (
        refusal(pool, "share-set", name="My Office", readers=[], writers=[]).code == "opens-share"
    )
    done(pool, "share-set", name="My Office", writers=[])
    for name in ("ann", "bob"):
        done(pool, "share-user-remove", name=name)
        done(pool, "share-user-add", name=name, password="a")
    assert section(pool)["valid users"] == "gd2raft/nobody"


def test_the_id_of_a_removed_group_goes_to_no_other(pool: Pool) -> None:
    done(pool, "share-group-add", name="old")
    done(pool, "share-group-remove", name="old")
    for fields in (
        {"gid": 70001},
        {"gid": 27},
        {"name": "all"},
        {"name": "a b"},
        {"members": ["x"]},
    ):
        refusal(pool, "share-group-add", **{"name": "new"} | fields)
    done(pool, "share-group-add", name="new")
    assert [group.gid for group in records.groups(pool.view())] == [70002]


def test_a_forced_stop_pauses_a_share_and_keeps_its_settings(pool: Pool) -> None:
    before = section(pool)
    done(pool, "volume-stop", volume="data", force=True)
    assert section(pool) == {} and refusal(pool, "volume-delete", volume="data").code == "shared"
    done(pool, "volume-start", volume="data")
    assert section(pool) == before


def test_each_activated_snapshot_is_mounted_with_acls_even_after_a_reset(pool: Pool) -> None:
    done(pool, "share-set", name="My Office", previous_versions=True)
    done(pool, "volume-reset", volume="data", all=True)
    shown, source = "a_GMT-2026.01.02-03.04.05", pool.view().volume("data")
    for name, active in {shown: True, "b_GMT-2026.01.02-03.04.06": False, "bare": True}.items():
        made = Snapshot(
            id=name, name=name, volume_id="", source=source, created=0, copies={}, active=active
        )
        pool.store(made.key, made)
    (unit,) = (
        text for text in files.render(pool.view(), MACHINE, []).values() if "/snaps/" in text
    )
    assert f"/snaps/{shown}/data" in unit and "--acl" in unit


def test_own_modules_cannot_displace_the_one_that_identifies_files(pool: Pool) -> None:
    machine = MACHINE._replace(modules=("fileid", "recycle", "fruit", "glusterfs_fuse"))
    assert section(pool, machine)["vfs objects"] == "recycle fruit streams_xattr fileid"


@pytest.mark.parametrize("allowed", ["*", "192.0.2.*", "192.0.0.0/16", "/office(*)"])
def test_a_volume_that_clients_can_mount_is_reported_with_the_remedy(
    pool: Pool, allowed: str
) -> None:
    done(pool, "volume-set", volume="data", options={"auth.allow": allowed})
    assert "`gd2 volume set data auth.allow 0.0.0.0`" in findings(pool)[0]
    done(pool, "volume-set", volume="data", options={"auth.allow": "0.0.0.0"})
    done(pool, "volume-reset", volume="data", all=True)
    assert findings(pool) == []


def test_a_server_that_an_older_daemon_replaced_is_reported_with_the_remedy(pool: Pool) -> None:
    pool.store(records.SETUP, records.Setup(addresses=(ADDRESS,), peers=(ONE, "gone", THREE)))
    assert any(f"gd2 share setup {ADDRESS} peers node1,node3," in text for text in findings(pool))
    done(pool, "share-setup", addresses=[ADDRESS])
    assert not any("share setup" in text for text in findings(pool))


@pytest.mark.parametrize("field", ["comment", "name", "path"])
def test_an_invisible_character_is_named(pool: Pool, field: str) -> None:
    fields = {"name": "new", "volume": "data", field: "/a\u00a0b"}
    assert "U+00A0 (no-break space)" in refusal(pool, "share-add", **fields).message
