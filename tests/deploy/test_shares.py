"""SMB shares on three Debian 13 machines with systemd, as their clients and administrators see them.

One pool serves all tests. Each test leaves the share `office` as it found it.
"""

import functools
import json
import os
import random
import re
import shlex
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
import share_oracle_kit as oracle
from kit.local_user import PLANT, gains, mounts
from share_kit import MOUNT, Console, codes, got, pool_of, put, refusal

from bench.advice.follower import Follower
from bench.common.browser import PHONE, WIDE, open_page
from bench.rig.namespaces import NETWORK
from bench.share.load import SHARED, Contenders, KernelClient
from bench.share.machines import Machine
from bench.share.office import (
    FLOATING,
    GROUP_COMMANDS,
    PASSWORD,
    THREE_COMMANDS,
    USER,
    Office,
    until,
)
from gd2raft.features.share.files import LOCK_FILE, UNCACHED

pytestmark = [pytest.mark.real, pytest.mark.timeout(1200)]

LOCK_MOUNT = "share-mount-gluster_shared_storage"
SUITES = ("smb2.sharemode", "smb2.lock")
DEADLOCK_TESTS = ("--option=clustering=yes", "--option=torture:open_brlock_deadlock_timemout=2")
"""smbtorture skips two tests without these options. The misspelling is Samba's."""
Load = tuple[KernelClient, Contenders]


@pytest.fixture(scope="module")
def pool() -> Iterator[Office]:
    yield from pool_of(13)


@pytest.fixture
def site(pool: Office) -> Office:
    for server in pool.servers:
        if not server.is_on:  # An earlier test has failed.
            server.power_on()
    pool.settle()
    return pool


def check_previous_version(site: Office) -> None:
    old, new = os.urandom(200_000), os.urandom(100_000)
    assert site.smbclient("mkdir letters").returncode == 0 and put(site, "letters/offer", old)
    name = re.findall(r"hourly_GMT\S+\d", site.run("gd2 snapshot create hourly data"))[0]
    assert put(site, "letters/offer", new)
    token = "@" + name.partition("_")[2]

    def is_listed(server: Machine) -> bool:
        return token in site.smbclient("allinfo letters/offer", server.address).stdout

    until("every server lists the version", lambda: all(map(is_listed, site.servers)))
    for server in site.servers:
        assert got(site, f"{token}/letters/offer", server.address) == old
        assert got(site, "letters/offer", server.address) == new
    assert site.smbclient("del letters/offer").returncode == 0
    assert got(site, f"{token}/letters/offer") == old
    assert not put(site, f"{token}/letters/offer", new)
    site.run(f"gd2 -y snapshot delete {name}")


def check_against_plain_samba(site: Office) -> None:
    pair, draw = oracle.Pair(site), random.Random(os.environ.get("GD2_SEED", "1"))
    pair.set_up()
    try:
        pair.compare(*(oracle.Operation(0, user, "forms", "list", "") for user in oracle.UIDS))
        pair.set_members(sales="eva,finn", board="eva")
        pair.compare(*oracle.first_files(), *oracle.survey())
        first = pair.take_snapshot()
        pair.compare(*oracle.survey(first), *oracle.changes(draw, 80))
        second = pair.take_snapshot()
        pair.set_members(sales="finn,gus", board="gus")
        pair.compare(
            *oracle.changes(draw, 80),
            *oracle.survey(),
            *oracle.survey(first),
            *oracle.survey(second),
        )
    finally:
        pair.tear_down()
    granted = [each.verb for each, (status, _) in pair.answers if status == "ok"]
    print(f"{len(pair.answers)} operations, {len(granted)} granted", *pair.differences, sep="\n")
    assert pair.differences == []
    assert {*granted} >= {"acl", "write", "read", "list", "open-to-write"}
    private = ("read", f"{first}\\{oracle.FILES[0]}")
    tries = [
        (each.user, *answer) for each, answer in pair.answers if (each.verb, each.path) == private
    ]
    assert {(user, text) for user, status, text in tries if status == "ok"} == {
        ("eva", "evaÜbersicht.txt")
    }


@pytest.mark.long
class TestDebian12:
    """This comes first, so that its pool is gone before the other one starts."""

    @pytest.fixture(scope="class")
    @classmethod
    def pool(cls) -> Iterator[Office]:
        yield from pool_of(12)

    def test_three_users_get_the_answers_of_a_plain_samba(self, site: Office) -> None:
        check_against_plain_samba(site)

    def test_its_samba_serves_previous_versions_and_fails_over(self, site: Office) -> None:
        assert "4.17" in site.run("smbd --version")
        check_previous_version(site)
        with Contenders(site).running() as contenders:
            assert len(site.json("share status")["clients"]) == 4
            (server := site.busiest()).cut_power()
            contenders.await_appends(FLOATING, *(other.address for other in site.others(server)))
            site.restart(server)
            contenders.await_appends()
        assert (contenders.lost(), contenders.double_opens()) == ([], 0)


@pytest.mark.long
class TestIPv6:
    """The network has no IPv4."""

    @pytest.fixture(scope="class")
    @classmethod
    def pool(cls) -> Iterator[Office]:
        yield from pool_of(13, ipv6=True)

    def test_addresses_are_shown_and_checked(self, site: Office) -> None:
        with Contenders(site).running():
            status = site.json("share status")
        assert [each["peer"] for each in status["addresses"]] == [site.holder().name]
        assert {each["address"] for each in status["clients"]} == {site.client.address}
        taken = f"share setup {site.client.address}/64 peers peer1,peer2,peer3"
        assert "another machine's own address" in refusal(site, taken)
        site.run("gd2 share set office networks 2001:db8::/64")
        assert not site.opens()
        site.run(f"gd2 share set office networks {site.client.address}/64")
        assert site.opens() and codes(site) == set()

    def test_previous_versions_are_served(self, site: Office) -> None:
        check_previous_version(site)

    def test_no_connection_of_a_peer_starts_from_the_floating_address(self, site: Office) -> None:
        """Such a connection would hang when the address moves."""
        holder = site.holder()
        for other in site.others(holder):
            assert f"src {holder.address} " in holder.run(f"ip route get {other.address}")
        assert holder.run(f"ss -Htn src [{site.floating}] and not sport 445") == ""

    def test_the_address_is_handed_over_and_fails_over(self, site: Office) -> None:
        with Contenders(site).running() as contenders:
            server = site.move_address(site.others(site.holder())[0])
            contenders.await_appends()
            server.cut_power()
            contenders.await_appends(site.floating, *(each.address for each in site.others(server)))
            site.restart(server)
            contenders.await_appends()
        assert (contenders.lost(), contenders.double_opens()) == ([], 0)


@pytest.mark.long
class TestUpgrade:
    @pytest.fixture(scope="class")
    @classmethod
    def pool(cls) -> Iterator[Office]:
        yield from pool_of(
            13, (Path(__file__).parents[1] / "released/1.0.0/commit").read_text().strip()
        )

    def test_locks_survive_the_upgrade_and_old_versions_become_private(self, site: Office) -> None:
        site.run("gd2 share user add bob <<< x && gd2 share set office users all")
        assert not site.smbclient("mkdir mine").returncode and put(site, "mine/pay", b"private")
        site.client.run(
            f"smbcacls //{FLOATING}/office mine -U '{USER}%{PASSWORD}' --set ACL:{USER}:ALLOWED/0/FULL"
        )
        old = "@" + re.findall(r"GMT\S+\d", site.run("gd2 snapshot create old data"))[0] + "/mine"

        def leaks(at: str) -> bool:
            until(
                "the owner reads it",
                lambda: "private" in site.smbclient(f"ls {old}/*; get {old}/pay -", at).stdout,
            )
            return "private" in site.smbclient(f"get {old}/pay -", at, login="bob%x").stdout

        def is_new(server: Machine) -> bool:
            return "fileid" in server.run("cat /etc/samba/smb.conf")

        until("1.0.0 shows the file to a colleague", lambda: leaks(FLOATING))
        with Contenders(site).running() as contenders:
            for server in site.servers:
                server.run("systemctl stop gd2raft")
            for server in site.servers:
                server.upgrade()
            for server in site.servers:
                until("Samba has its new settings", functools.partial(is_new, server))
                site.settle()
                contenders.await_appends()
        assert (contenders.lost(), contenders.double_opens()) == ([], 0)
        assert not any(leaks(server.address) for server in site.servers)
        site.run(" && ".join(GROUP_COMMANDS))
        assert put(site, "a", b"a", "rules") and put(site, "mine/pay:Zone.Identifier", b"a")


def test_three_users_get_the_answers_of_a_plain_samba(site: Office) -> None:
    """This is the one test of the system tier. It includes the privacy of Previous Versions."""
    check_against_plain_samba(site)


@pytest.mark.long
class TestUse:
    def test_glusterfs_own_directories_cannot_be_read_through_a_share(self, site: Office) -> None:
        site.run("gd2 share add root data && gd2 -y volume set data features.uss on")
        site.client.run("mount --mkdir -t glusterfs peer1:/data /mnt/data")
        until(
            "a mount has .snaps", lambda: not site.client.attempt("ls /mnt/data/.snaps").returncode
        )
        site.client.run("umount /mnt/data")
        assert site.opens(share="root")
        assert all(
            server.attempt(f"stat {MOUNT}/office/.snaps").returncode for server in site.servers
        )
        assert site.smbclient("get .meta/graphs/active/volfile x", share="root").returncode
        site.run("gd2 -y share remove root && gd2 -y volume reset data features.uss")

    def test_nobody_gains_nothing_from_the_mounts_of_shares(self, site: Office) -> None:
        shell = site.servers[0].run
        lock_mount = LOCK_FILE.removesuffix("/ctdb/lock")
        for directory in (MOUNT, lock_mount):
            shell(PLANT.format(directory))
        name = re.findall(r"planted_GMT\S+\d", shell("gd2 snapshot create planted data"))[0]

        def points() -> list[str]:
            return [point for point in mounts(shell) if point.startswith("/run/gluster/")]

        until("the snapshot is mounted", lambda: any(":versions" in point for point in points()))
        found = {point: gains(shell, point) for point in points()}
        assert found[MOUNT] == found[lock_mount] == {"reached"}
        assert all(each <= {"reached"} for each in found.values()), found
        shell(f"rm {{{MOUNT},{lock_mount}}}/{{id,zero}}; gd2 -y snapshot delete {name}")

    def test_shares_work_after_shared_storage_gets_a_new_password(self, site: Office) -> None:
        show = "gluster system:: getspec gluster_shared_storage | grep -m 1 'option password'"
        before = site.run(show)
        output = site.run("gd2 -y volume rekey gluster_shared_storage force 2>&1")
        assert "warning" not in output.lower() and site.run(show) != before
        assert site.opens() and len(site.holders()) == 1

    def test_the_advice_about_an_open_volume_closes_it_to_other_machines(
        self, site: Office
    ) -> None:
        allowed = site.run("gd2 volume info data | sed -n 's/.*auth.allow:* *//p'")
        site.run("gd2 -y volume set data auth.allow '*'")
        mount = "mount --mkdir -t glusterfs peer1:/data /mnt/data; ls /mnt/data/office && umount /mnt/data"
        site.client.run(mount)
        assert codes(site) == {"SHARE_VOLUME_OPEN"}
        warning = " ".join(site.run("gd2 share add open data /office").split())
        site.run(re.findall(r"gd2 volume set data auth.allow [\d.,]+\d", warning)[0])
        assert site.client.attempt(mount).returncode and codes(site) == set()
        assert all(site.opens(server.address) for server in site.servers)
        site.run(f"gd2 -y share remove open && gd2 volume set data auth.allow {allowed}")

    def test_own_modules_are_added_and_an_unsafe_setting_is_reported(self, site: Office) -> None:
        def setting(name: str) -> str:
            return site.run(
                f"testparm -s --section-name=office --parameter-name='{name}' 2>/dev/null"
            )

        own = "'vfs objects = catia fruit streams_xattr' 'Strict Sync = off' 'clustering = no'"
        site.run(f"printf '%s\\n' {own} > /etc/samba/local.conf")
        until("health reports it", lambda: codes(site) == {"SHARE_PEER_UNHEALTHY"})
        problem = site.json("share status")["peers"][0]["problem"]
        assert "strict sync" in problem and "clustering" in problem
        assert setting("vfs objects") == "catia fruit streams_xattr shadow_copy2 fileid"
        assert setting("strict sync") == "Yes" and site.opens(site.servers[0].address)
        site.run(": > /etc/samba/local.conf")
        until("health is clear", lambda: not codes(site))

    def test_a_user_who_leaves_a_group_is_logged_out(self, site: Office) -> None:
        site.run(f"gd2 share group add staff {USER}")
        assert put(site, "for-staff", os.urandom(10)) and put(
            site, "for-staff:AFP_Resource", fork := os.urandom(1 << 20)
        )
        assert got(site, "for-staff:AFP_Resource") == fork
        login = f"//{FLOATING}/office -U '{USER}%{PASSWORD}'"
        site.client.run(f"smbcacls {login} for-staff --add ACL:smb-staff:ALLOWED/0/READ")
        assert "smb-staff" in site.client.run(f"smbcacls {login} for-staff")
        site.client.run(f'systemd-run --unit=staff sh -c "sleep 900 | smbclient {login}"')
        until("the user is connected", lambda: connected_peers(site))
        site.run("gd2 share group remove staff")
        until("the user is disconnected", lambda: not connected_peers(site))
        site.client.run("systemctl stop staff")

    def test_a_file_arrives_on_the_volume_with_one_owner_on_all_peers(self, site: Office) -> None:
        assert put(site, "Grüße 1.txt", data := os.urandom(3 << 20))
        assert site.fetch("Grüße*").with_name("Grüße 1.txt").read_bytes() == data
        for server in site.servers:
            assert server.run(f"stat -c %U:%G:%a {MOUNT}/office/Grüße*") == "ann:gd2share:770"
        assert codes(site) == set()

    def test_a_file_is_fetched_from_a_snapshot_as_a_previous_version(self, site: Office) -> None:
        check_previous_version(site)

    def test_the_status_shows_the_holder_and_the_clients(self, site: Office) -> None:
        with Contenders(site).running():
            status = site.json("share status")
        assert [each["peer"] for each in status["addresses"]] == [site.holder().name]
        seen = {(c["peer"], c["user"], c["share"], c["address"]) for c in status["clients"]}
        assert seen == {(s.name, USER, "office", site.client.address) for s in site.servers}
        assert len(status["clients"]) == 4

    def test_the_judge_notices_opens_that_are_not_exclusive(self, site: Office) -> None:
        with Contenders(site, SHARED).running() as contenders:
            until("opens overlap", contenders.double_opens)
            until("appends overwrite each other", contenders.lost)

    def test_only_those_who_are_admitted_can_open_or_change_a_share(self, site: Office) -> None:
        bob, team = "bob%secret", "Team Ü"
        site.run("echo secret | gd2 share user add bob")
        site.run(f"gd2 share add '{team}' data '/teams/a b;#[x]' comment 'guest ok = yes; [x]'")
        assert not any(site.opens(login=each) for each in (bob, "ann%wrong", "%", "nobody%x"))
        assert "guest ok = yes; [x]" in site.client.run(f"smbclient -L {FLOATING} -U {bob}")
        assert not site.opens(share=team, login="%")
        assert put(site, "plan", b"ann", team) and put(site, "plan", b"bob", team, bob)

        site.run(f"gd2 share set '{team}' read-only on")
        assert site.opens(share=team) and not put(site, "plan", b"ann", team)
        site.run(f"gd2 share set '{team}' networks 192.0.2.0/24")
        assert not site.opens(share=team)
        site.run(f"gd2 share set '{team}' networks {site.client.address} guests on")
        assert site.opens(share=team, login="stranger%x") and not site.opens(login="stranger%x")
        site.run(f"gd2 share set '{team}' guests off")

        site.run("echo öther € | gd2 share user password bob")
        for server in site.servers:
            assert site.opens(server.address, team, "bob%öther €")
            assert not site.opens(server.address, team, bob)
        session = f"sleep 900 | smbclient '//{FLOATING}/{team}' -U 'bob%öther €'"
        site.client.run(f'systemd-run -E LANG --unit=bob sh -c "{session}"')
        until("bob is connected", lambda: site.json("share status")["clients"])
        site.run("gd2 share user remove bob")
        until("bob is disconnected", lambda: not site.json("share status")["clients"])
        site.client.run("systemctl stop bob")
        assert not site.opens(share=team, login="bob%öther €")
        site.run(f"gd2 -y share remove '{team}'")
        assert not site.opens(share=team)
        assert site.run(f"cat '{MOUNT}/teams/a b;#[x]/plan'") == "bob"

    def test_a_user_whose_id_clashes_on_one_peer_is_refused(self, site: Office) -> None:
        site.servers[2].run("useradd --uid 2001 carl")
        for arguments in ("carl", "dora uid 2001"):
            assert "Unix account carl" in refusal(site, f"share user add {arguments} <<< x")
        site.run("gd2 share user add carl uid 2001 <<< x")
        assert {server.run("id -u carl") for server in site.servers} == {"2001"}

    def test_no_password_or_hash_reaches_a_log_or_a_bundle(self, site: Office) -> None:
        nt_hash = site.run(f"grep ^{USER}: /etc/samba/gd2raft.smbpasswd | cut -d: -f4")
        assert len(nt_hash) == 32
        for server in site.servers:
            text = server.run(
                "cd $(mktemp -d) && gd2 support-bundle && tar -xOf *.tar* | iconv -c -f utf8 -t utf8"
                "; journalctl; cat /var/log/gd2raft/*.log; gd2 spec; gd2 --json events"
            )
            assert "SHARE_USER_ADD" in text and PASSWORD not in text and nt_hash not in text

    def test_a_directory_that_is_gone_or_a_link_is_reported_and_not_served(
        self, site: Office
    ) -> None:
        site.run(f"gd2 share add old data /old && rmdir {MOUNT}/old && ln -s /etc {MOUNT}/old")
        assert not site.opens(share="old") and site.opens()
        assert "symbolic link" in refusal(site, "share add link data /old/x")
        until("health reports it", lambda: codes(site) == {"SHARE_UNAVAILABLE"})
        site.run("gd2 -y share remove old")
        until("health is clear", lambda: not codes(site))

    def test_turning_caches_off_goes_through_the_check_for_open_files(self, site: Office) -> None:
        bricks = " ".join(f"{server.name}:/bricks/db" for server in site.servers)
        site.run(f"gd2 volume create db replica 3 {bricks} && gd2 volume start db")
        site.run("gd2 volume set db user.protect-open-files on")
        site.client.run("mount --mkdir -t glusterfs peer1:/db /mnt/db")
        site.client.run("systemd-run --unit=db -p StandardOutput=append:/mnt/db/open sleep 900")
        until("the file is open", lambda: site.client.attempt("ls /mnt/db/open").returncode == 0)
        assert "new graph" in refusal(site, "share add db db /smb")
        site.client.run("systemctl stop db && umount /mnt/db")
        warning = " ".join(site.run("gd2 share add db db").split())
        assert not put(site, "a", b"a", "db")
        site.run(re.findall(r"serving peer: `(chgrp .*?)`", warning)[0])
        assert put(site, "a", b"a", "db")
        assert "share db" in refusal(site, "volume stop db")
        site.run("gd2 -y share remove db && gd2 -y volume stop db && gd2 -y volume delete db")
        assert not any("shares/db" in server.run("findmnt") for server in site.servers)


@pytest.fixture(scope="class")
def load(pool: Office) -> Iterator[Load]:
    with KernelClient(pool).running() as client, Contenders(pool).running() as contenders:
        yield client, contenders
    assert client.lost() == []


def await_move(site: Office, source: Machine) -> None:
    until("another server has the address", lambda: site.holders() not in ([], [source]))
    until("only one server has the address", lambda: len(site.holders()) == 1)


@pytest.mark.long
class TestFailures:
    @pytest.fixture(autouse=True)
    def nothing_is_lost_or_opened_twice(self, site: Office, load: Load) -> Iterator[None]:
        client, contenders = load
        yield
        assert all(server.is_on for server in site.servers)
        site.settle()
        client.await_writes()
        contenders.await_appends()
        assert (contenders.lost(), contenders.double_opens()) == ([], 0)

    def test_maintenance_moves_the_address_first_and_knows_the_last_server(
        self, site: Office, load: Load
    ) -> None:
        server = site.busiest()
        watch = "while pgrep -x glusterfsd; do sleep 0.05; done; ip address > /exchange/addresses"
        server.run(f"systemd-run --unit=watch sh -c '{watch}'")
        site.run(f"gd2 -y peer maintenance {server.name} enter")
        until("the bricks stop", lambda: server.attempt("systemctl is-active watch").returncode)
        assert FLOATING not in (server.exchange / "addresses").read_text()
        assert site.holder() is not server and site.opens()
        second, third = site.others(server)
        second.run("ctdb disable")

        def obstacles() -> list[str]:
            return [o["reason"] for o in site.json(f"peer ok-to-stop {third.name}")["obstacles"]]

        until("the third server is needed for the share", lambda: "duty" in obstacles())
        second.run("ctdb enable")
        server.shut_down()
        server.power_on()
        server.await_boot()
        load[0].await_writes()
        assert server.attempt("pgrep 'ctdbd|smbd'").returncode
        site.run(f"gd2 peer maintenance {server.name} exit --wait")
        assert "OK (THIS NODE)" in server.run("ctdb status")

    def test_a_reboot_moves_the_address_before_the_bricks_stop(
        self, site: Office, load: Load
    ) -> None:
        server, began = site.busiest(), int(time.time())
        server.shut_down()
        load[0].await_writes()
        site.restart(server)
        journal = server.run(f"journalctl --merge --since=@{began}")
        assert journal.index("Stopped ctdb.service") < journal.index("Stopping gd2raft-shutdown")

    def test_the_share_survives_a_loss_of_power(self, site: Office, load: Load) -> None:
        server = site.busiest()
        server.cut_power()
        load[0].await_writes()
        load[1].await_appends(FLOATING, *(other.address for other in site.others(server)))
        site.restart(server)

    @pytest.mark.parametrize("has_lock", [True, False], ids=["leader", "follower"])
    def test_a_peer_that_is_cut_off_writes_nothing_and_gives_up_the_address(
        self, site: Office, load: Load, has_lock: bool
    ) -> None:
        client, contenders = load
        server = site.move_address(site.leader() if has_lock else site.others(site.leader())[0])
        with site.cut_off(server):
            cut = time.time()
            await_move(site, server)
            client.await_writes()
            contenders.await_appends(*(other.address for other in site.others(server)))
            assert [each for each in contenders.appends(server.address) if each.sent > cut] == []

    @pytest.mark.parametrize("unit", ["smbd", "ctdb", "share-mount-data", LOCK_MOUNT])
    def test_a_killed_process_is_restarted(self, site: Office, load: Load, unit: str) -> None:
        server = site.busiest()
        server.run(f"systemctl kill --signal=KILL {unit}")
        load[0].await_writes()
        load[1].await_appends(server.address)
        until("one server has the address", lambda: len(site.holders()) == 1)

    def test_without_its_mount_a_peer_gives_up_the_address_and_writes_nothing_below_it(
        self, site: Office, load: Load
    ) -> None:
        site.run("gd2 share add all data / && chmod 777 " + MOUNT)
        server = site.busiest()
        # Without its daemon, the mount cannot fetch a volfile and stays away.
        server.run("systemctl stop gd2raft && systemctl kill --signal=KILL share-mount-data")
        await_move(site, server)
        load[0].await_writes()
        server.run(f"systemctl stop share-mount-data && mkdir -p -m 777 {MOUNT} {MOUNT}/office")
        for share in ("all", "office"):
            assert site.smbclient("put /etc/passwd x", server.address, share).returncode
        assert server.run(f"rmdir {MOUNT}/office {MOUNT} && systemctl start gd2raft") == ""
        site.settle()
        site.run("gd2 -y share remove all")

    def test_shares_work_and_fail_over_without_any_daemon(self, site: Office, load: Load) -> None:
        server = site.busiest()
        for each in site.servers:
            each.run("systemctl stop gd2raft")
            load[0].await_writes()
            assert site.opens()
        server.cut_power()
        load[0].await_writes()
        for each in site.others(server):
            each.run("systemctl start gd2raft")
        site.restart(server)

    def test_shares_return_when_all_servers_boot_together(self, site: Office) -> None:
        for server in site.servers:
            server.cut_power()
        for server in site.servers:
            server.power_on()
        until("the share opens", site.opens)


def tortured(site: Office, at: str) -> dict[str, str]:
    """Return the result of each of Samba's tests of share modes and byte-range locks."""
    words = ["smbtorture", f"//{at}/office", f"--user={USER}%{PASSWORD}", *DEADLOCK_TESTS, *SUITES]
    output = site.client.attempt(f"cd /tmp && {shlex.join(words)}", timeout_s=900).stdout
    print(output)
    return {
        name: result
        for result, name in re.findall(r"^(success|failure|error|skip): (\S+)", output, re.M)
    }


def connected_peers(site: Office) -> set[str]:
    return {each["peer"] for each in site.json("share status")["clients"]}


@pytest.mark.long
class TestPeersAgree:
    def test_smbtorture_passes_through_two_peers_as_on_one_plain_samba(self, site: Office) -> None:
        """Our servers turn multichannel off, and smbtorture chooses two of its tests by that setting.

        The plain Samba therefore runs both ways, to show that the setting alone causes the difference.
        Without multichannel, `replay_broken_windows` asks for a resilient handle, which Samba refuses.
        """
        default = tortured(site, site.plain_samba().address)
        one_channel = site.plain_samba(settings="server multi channel support = no")
        plain = tortured(site, one_channel.address)
        site.spare.cut_power()
        # Each new connection goes to the other peer, so a test with two connections uses two peers.
        first, second = (server.address for server in site.servers[:2])
        turns = f"dnat to numgen inc mod 2 map {{ 0 : {first}, 1 : {second} }}"
        chain = f"type nat hook output priority -100; ip daddr {FLOATING} {turns};"
        site.client.run(f"nft 'table ip turns {{ chain output {{ {chain} }}; }}'")
        try:
            session = f"sleep 600 2>&- | smbclient //{FLOATING}/office -U '{USER}%{PASSWORD}' &>/dev/null &"
            session += " echo $! >> /run/sessions;"
            site.client.run(f"{session} {session}")
            until("two connections reach two peers", lambda: len(connected_peers(site)) == 2)
            site.client.run("kill $(cat /run/sessions)")
            ours = tortured(site, FLOATING)
        finally:
            site.client.run("nft delete table ip turns")
        assert ours == plain and [*ours.values()].count("success") >= 26
        assert {*default.values()} == {"success", "skip"}
        assert ours == default | {
            "replay_smb3_specification_multi": "skip",
            "replay_broken_windows": "failure",
        }

    def test_the_mounts_of_shares_agree_at_once_and_those_with_group_samba_do_not(
        self, site: Office
    ) -> None:
        bricks = " ".join(f"{server.name}:/bricks/two" for server in site.servers)
        site.run(f"gd2 volume create two replica 3 {bricks} && gd2 volume start two")

        def stale(name: str, *options: str) -> list[list[int]]:
            mount = f"glusterfs -s peer1 --volfile-id=/two --acl {shlex.join(options)} /mnt/$m"
            probe = f"python3 {Path(__file__).with_name('two_mounts.py')} /mnt/{{a,b}}/{name}"
            output = site.client.run(
                f"for m in a b; do mkdir -p /mnt/$m && {mount} &>/dev/null; done"
                f"; mkdir /mnt/a/{name} && {probe} && umount /mnt/a /mnt/b"
            )
            print(name, output)
            return [*json.loads(output).values()]

        stale("defaults")  # For comparison, with -rP.
        site.run("gd2 volume set two performance.write-behind off")
        assert stale("share", *UNCACHED) == [[0, 0]] * 3
        site.run("gd2 volume set two group samba")
        assert stale("share-with-group", *UNCACHED) == [[0, 0]] * 3
        assert any(at_once for at_once, _ in stale("group"))
        site.run("gd2 -y volume stop two && gd2 -y volume delete two")


@pytest.mark.long
class TestNeighbours:
    def test_the_dashboard_shows_shares_holder_and_clients(self, site: Office) -> None:
        markup, secret = "<b>Letters & 'plans'</b>", site.run("cat /var/lib/gd2raft/auth")
        site.run(f"gd2 share set office comment {shlex.quote(markup)}")
        with Contenders(site).running(), site.rig.hosts[3].network(), open_page() as page:
            page.log_in(site.servers[0].address, secret)
            page.click("nav a", "Shares")
            assert site.holder().name in page.find("tr", FLOATING).text
            assert USER in page.find("tr", site.client.address).text
            page.find("tr", markup)
            if directory := os.environ.get("GD2_PICTURES"):
                for width in (PHONE, WIDE):
                    page.picture(Path(directory, f"shares-{width}.png"), width)
            page.resize(PHONE)
            assert page.run("return document.documentElement.scrollWidth") == PHONE
            assert page.run("return document.querySelector('b')") is None


def lock_is_free(site: Office) -> bool:
    code = f"import fcntl; fcntl.lockf(open('{LOCK_FILE}', 'r+'), fcntl.LOCK_EX | fcntl.LOCK_NB, 1)"
    return "BlockingIOError" not in site.servers[0].attempt(f'python3 -c "{code}"').stdout


def about_the_lock(site: Office) -> set[str]:
    findings = site.json("health")["findings"]
    codes = {each["code"] for each in findings if "gluster_shared_storage" in str(each)}
    return codes & {"PASSWORD_IN_CLEAR", "OPEN_FILES_AT_RISK"}


@pytest.mark.long
class TestChangesOfThePool:
    def test_the_cluster_lock_is_held_again_after_its_bricks_restart(self, site: Office) -> None:
        assert about_the_lock(site) == set() and not lock_is_free(site)
        for tls in ("off", "on"):
            site.servers[0].run(f"gd2 -y volume tls gluster_shared_storage {tls}", 600)
            until("the lock is held", lambda: not lock_is_free(site))
        until("no finding is left", lambda: not about_the_lock(site))

    def test_the_cluster_lock_is_taken_again_when_the_bricks_drop_it(self, site: Office) -> None:
        for server in site.servers:
            server.run("kill -KILL $(pgrep -f '^[^ ]*glusterfsd.*ss_brick')")
            site.run("gd2 volume start gluster_shared_storage force")
            site.settle()
        until("the lock is held", lambda: not lock_is_free(site))

    def test_a_restore_pauses_the_share_and_keeps_its_users(self, site: Office) -> None:
        site.run("gd2 share user add stranger <<< x")
        assert put(site, "restored", old := os.urandom(1000))
        name = re.findall(r"good_GMT\S+\d", site.run("gd2 snapshot create good data"))[0]
        assert put(site, "restored", b"new")
        site.run("gd2 -y volume stop data force")
        assert "paused" in site.run("gd2 share status") and not site.opens()
        site.run(f"gd2 -y snapshot restore {name} && gd2 volume start data")
        for server in site.servers:
            assert got(site, "restored", server.address) == old
            assert not site.opens(server.address, login="stranger%x")
        site.run(f"gd2 -y snapshot delete {name}")


@pytest.mark.long
class TestAdministration:
    def test_health_reports_unhealthy_peers_and_an_address_that_nobody_has(
        self, site: Office
    ) -> None:
        site.servers[0].run("ctdb ban 900")
        until("the ban is reported", lambda: codes(site) == {"SHARE_PEER_UNHEALTHY"})
        assert site.json("share status")["peers"][0]["state"] == "banned" and site.opens()
        for server in site.servers[1:]:
            server.run("systemctl stop smbd")
        until("the address is reported", lambda: "SHARE_ADDRESS_UNSERVED" in codes(site))
        assert "does not listen on port 445" in site.run("gd2 share status")
        site.servers[0].run("ctdb unban")
        for server in site.servers[1:]:
            server.run("systemctl start smbd")
        until("health is clear", lambda: not codes(site))

    def test_a_peer_that_joins_later_is_checked_and_gets_the_users(self, site: Office) -> None:
        new, setup = site.client, THREE_COMMANDS[0].removeprefix("gd2 ")
        taken = refusal(site, setup.replace(FLOATING, new.address))
        assert "another machine's own address" in taken and site.opens()
        new.run("systemctl start gd2raft")
        site.run(f"gd2 peer probe {new.name}")
        wider = setup.replace("peer3", new.name)
        new.run("mv /usr/sbin/ethtool /root")
        assert "apt install ethtool" in refusal(site, wider)
        new.run("mv /root/ethtool /usr/sbin && echo '[mine]' >> /etc/samba/smb.conf")
        assert "already configured in /etc/samba/smb.conf" in refusal(site, wider)
        new.run("cp /usr/share/samba/smb.conf /etc/samba")
        assert "own address" in refusal(site, wider.replace(FLOATING, new.address))
        assert "no interface" in refusal(site, wider.replace(FLOATING, "192.0.2.50"))
        assert "warning" not in site.run(f"gd2 {wider}").lower()
        assert site.opens(new.address) and site.opens()
        assert not site.opens(site.servers[2].address)
        site.servers[2].run("cmp /etc/samba/smb.conf /usr/share/samba/smb.conf")
        assert "serves SMB shares" in refusal(site, f"peer detach {new.name}")
        site.run(f"gd2 {setup} && gd2 -y peer detach {new.name}")
        new.run("systemctl stop gd2raft")

    def test_teardown_restores_the_packages_files_and_deletes_no_data(self, site: Office) -> None:
        assert put(site, "kept", data := os.urandom(1000))
        disable = "volume set all cluster.enable-shared-storage disable"
        assert "share office" in refusal(site, disable)
        assert "office" in refusal(site, "share teardown")
        site.run("gd2 spec > /root/pool.yaml && gd2 -y share remove office && gd2 share teardown")
        assert site.holders() == []
        for server in site.servers:
            assert server.run("dpkg --verify ctdb | grep /etc/ || :") == ""
            server.run("cmp /etc/samba/smb.conf /usr/share/samba/smb.conf")
            assert server.attempt(
                "pgrep 'ctdbd|smbd' || findmnt | grep /run/gluster/shares/"
            ).returncode
        site.run("gd2 -y apply -f /root/pool.yaml")
        assert got(site, "kept") == data


@pytest.mark.long
class TestReplacement:
    """This comes last, because its tests do not undo their changes."""

    def test_previous_versions_work_on_a_volume_with_tls(self, site: Office) -> None:
        site.smbclient("deltree letters")
        site.servers[0].run("gd2 -y volume tls data on && gd2 -y volume reset data auth.allow", 600)
        check_previous_version(site)
        assert codes(site) == set()

    def test_a_peer_serves_again_after_it_boots_with_another_address(self, site: Office) -> None:
        moved, address = site.servers[2], f"{NETWORK}.0.77"
        for machine in (*site.servers, site.client):
            machine.run(f"sed -i 's/^{moved.address}\\b/{address}/' /etc/hosts")
        moved.shut_down()
        moved.address = address
        site.restart(moved)
        assert site.opens(address)
        assert all(address in server.run("cat /etc/ctdb/nodes") for server in site.servers)

    def test_a_new_machine_serves_the_same_users_without_a_share_command(
        self, site: Office
    ) -> None:
        site.run(f"gd2 share user add outsider <<< x && gd2 share group add insiders {USER}")
        site.run("gd2 share set office users @insiders")
        assert put(site, "before", data := os.urandom(1000))
        old, new = site.servers[1], site.client
        old.cut_power()
        new.run("btrfs subvolume create /bricks/data && systemctl start gd2raft")
        until("the peer is offline", lambda: "PEER_OFFLINE" in str(site.json("health")))
        follower = Follower(Console(site, new.name), lambda health: print(health["findings"]))
        follower.follow()
        # Health also offers another pass of self-heal for as long as the new brick is being filled.
        changes = [command for command in follower.accepted if command != "volume heal data"]
        assert changes == [f"peer replace {old.name} {new.name} force"]
        site.servers[1] = new
        site.settle()
        for server in site.servers:
            assert got(site, "before", server.address) == data
            assert not site.opens(server.address, login="outsider%x")
            assert old.address not in server.run("cat /etc/ctdb/nodes").split()
        site.run("gd2 spec > /root/pool.yaml && gd2 diff -f /root/pool.yaml")
        until("health is clear", lambda: not codes(site) and not about_the_lock(site))
        assert not lock_is_free(site)
