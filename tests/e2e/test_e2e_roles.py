"""Viewers and users of one volume, against real bricks that share one small disk."""

import contextlib
import itertools
import json
import os
import re
import tarfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from kit.disks import shell
from kit.peer import Peer
from kit.pool import MakePool, Pool, open_pool
from kit.traffic import writing

from bench.rig.waiting import until
from gd2cli.transport.token import bearer

pytestmark = pytest.mark.real
SESSION = "/v1/geo-replication/mine/33333333-3333-4333-8333-333333333333"
SECONDARY = {"remotevol": "t", "remotehosts": [{"host": "secondary.invalid"}]}
SECKEY, PLANTED = "features.s3plugin-seckey", "PLANTED-SECRET"


class User:
    def __init__(self, peer: Peer, name: str, role: str, volume: str = "") -> None:
        self._peer, self._name = peer, name
        made = peer.must("POST", "/v1/users", {"name": name, "role": role, "volume": volume})
        self._secret = made["secret"].encode()

    def ask(self, method: str, target: str, body: object = None) -> tuple[int, str]:
        """Return the status and the text of the answer. A stream is not read."""
        token = bearer(self._name, self._secret, method, target.partition("?")[0], int(time.time()))
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        with contextlib.closing(self._peer.connection(60)) as connection:
            connection.request(method, target, None if body is None else json.dumps(body), headers)
            reply = connection.getresponse()
            streams = "event-stream" in reply.headers.get("Content-Type", "")
            return reply.status, "" if streams else reply.read().decode(errors="replace")

    def set(self, name: str, value: str) -> int:
        return self.ask("POST", "/v1/volumes/mine/options", {"options": {name: value}})[0]


class Site(NamedTuple):
    """One peer with the volumes `mine` and `other`. `disk` is the path on the peer."""

    pool: Pool
    peer: Peer
    disk: Path
    mine: Path
    other: Path

    def files(self, name: str = "") -> dict[Path, object]:
        """Describe what the bricks hold, without GlusterFS's own bookkeeping."""
        root = self.peer.machine.seen(self.disk / name)
        paths = (p for p in root.glob("**/brick/**/*") if ".glusterfs" not in p.parts)
        # Self-heal creates this directory in the background, some time after the volume starts.
        paths = (p for p in paths if not p.name.startswith(".glusterfs-anonymous-inode-"))
        return {p: (p.lstat().st_mode, p.is_file() and p.read_bytes()) for p in paths}


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    with open_pool(1, tmp_path_factory.mktemp("p"), "namespaces") as pool:
        peer, disk = pool[0], pool[0].directory / "disk"
        peer.configure(logfile="gd2.log", glusterdlogdir=str(peer.directory / "log"))
        shell(
            peer,
            f"truncate -s 400M {disk}.img; mkfs.btrfs -q {disk}.img; mkdir {disk}; "
            f"mount -o loop {disk}.img {disk}; cd {disk}; "
            "for name in mine mine2 other; do btrfs subvolume create $name; done",
        )
        pool.start()
        pool.made("mine", replica=2, bricks=[f"{peer}:{disk}/{n}/brick" for n in ("mine", "mine2")])
        pool.made("other", bricks=[f"{peer}:{disk}/other/brick"])
        peer.must("POST", "/v1/quota/mine")
        peer.must("POST", "/v1/volumes/mine/profile/start")
        yield Site(pool, peer, disk, pool.mount("mine").path, pool.mount("other").path)


def test_a_user_of_one_volume_cannot_name_a_program_a_key_or_a_path(site: Site) -> None:
    ann, bob = User(site.peer, "ann", "admin", "mine"), User(site.peer, "bob", "operator", "mine")
    (site.other / "d").mkdir()
    before, program = site.files("other"), {"ssh-command": f"{site.disk}/mine/brick/probe"}
    assert ann.ask("POST", SESSION, {**SECONDARY, "config": program})[0] == 403
    assert ann.ask("POST", f"{SESSION}/start", {})[0] == 404
    assert ann.ask("POST", "/v1/ssh-key/mine/push", [{"gsyncd": f"ssh-rsa {'A' * 99}"}])[0] == 403
    for option in ("server.statedump-path", "changelog.changelog-dir"):
        assert bob.set(option, f"{site.disk}/other/brick/d") == 403
    assert bob.ask("POST", "/v1/volumes/mine/statedump", {"bricks": True})[0] == 200

    assert bob.set("features.trash", "on") == 403
    refused = site.peer.gd2("volume", "set", "mine", "features.trash", "on")
    assert refused.code and "anywhere on its peers as root" in refused.prose
    site.peer.gd2_done("volume", "set", "mine", "features.trash", "on", "accept-exposure")
    assert bob.set("features.trash-dir", "../../other/brick/t") == 403
    refused = site.peer.gluster("volume", "set", "mine", "features.trash-dir", "../../other/t")
    assert refused.code == 1 and "Path is not allowed as option" in refused.err
    assert bob.ask("DELETE", "/v1/volumes/mine/options", {"options": ["features.trash"]})[0] == 200
    assert site.files("other") == before


def test_a_symbolic_link_does_not_lead_out_of_a_volume(site: Site) -> None:
    operator = User(site.peer, "linda", "operator", "mine")
    (site.other / "existing").mkdir()
    (site.mine / "own/deep").mkdir(parents=True)
    (site.mine / "out").symlink_to(site.peer.directory)
    (site.mine / "over").symlink_to(site.disk / "other/brick")
    limit, locks = "/v1/quota/mine/limit", "/v1/volumes/mine/clear-locks"
    for path, status in (
        ("/own/deep", 200),
        *((path, 404) for path in ("/out/log", "/out/missing", "/over", "/over/existing")),
    ):
        assert operator.ask("GET", f"{limit}?path={path}")[0] == status, path
        assert operator.ask("POST", limit, {"path": path, "size": "50MB"})[0] == status, path
        clear = {"path": f"{path}/" if path != "/over" else "/over/d", "kind": "all"}
        assert operator.ask("POST", locks, {**clear, "type": "entry"})[0] == status, path
    create = {"size": "50MB", "create-directory": True}
    assert operator.ask("POST", limit, {"path": "/over/new", **create})[0] == 404
    assert operator.ask("POST", limit, {"path": "/own/new/er", **create})[0] == 200
    assert (site.mine / "own/new/er").is_dir() and not (site.other / "new").exists()


def test_a_measurement_cannot_fill_the_disk_or_overwrite_a_file(site: Site) -> None:
    viewer, operator = (User(site.peer, role, role, "mine") for role in ("viewer", "operator"))
    (site.other / "kept").write_text("kept")
    # This is the name that a brick opens for a measurement of its own.
    (site.mine / ".gf-tmp-stats-perf").symlink_to(site.disk / "other/brick/kept")
    top = "/v1/volumes/mine/top"
    (site.other / "busy").mkdir()
    with writing(site.other / "busy", 0.02) as writer:
        assert viewer.ask("GET", f"{top}/write-perf?bs=65536&blocks=100000")[0] == 403
        for kind, blocks in (("write-perf", 100_000), ("read-perf", 4800)):
            status, text = operator.ask("GET", f"{top}/{kind}?bs=65536&blocks={blocks}")
            assert status == 400 and "does not fit" in text
            status, text = operator.ask("GET", f"{top}/{kind}?bs=65536&blocks=100")
            assert [b["details"]["throughput-mb-s"] > 0 for b in json.loads(text)] == [True, True]
        writer.more()
    writer.check()
    assert site.peer.machine.seen(site.disk / "other/brick/kept").read_text() == "kept"

    shell(site.peer, f"chattr +i {site.disk}/mine2/brick/.glusterfs")
    try:
        status, text = operator.ask("GET", f"{top}/write-perf?bs=512&blocks=1")
    finally:
        shell(site.peer, f"chattr -i {site.disk}/mine2/brick/.glusterfs")
    assert status == 500 and "mine2/brick failed" in text


def requests_of(document: dict[str, Any], known: dict[str, str]) -> Iterator[tuple[str, str]]:
    """Yield each operation with every listed value of its path, with and without a query."""
    for template, operations in document["paths"].items():
        for method, operation in operations.items():
            parameters = [each for each in operation["parameters"] if "name" in each]
            choices = [
                [(p["name"], v) for v in p["schema"].get("enum") or [known.get(p["name"], "x")]]
                for p in parameters
                if p["in"] == "path"
            ]
            names = [p["name"] for p in parameters if p["in"] == "query" and p["name"] in known]
            queries = {"", "?" * bool(names) + "&".join(f"{n}={known[n]}" for n in names)}
            for values, query in itertools.product(itertools.product(*choices), sorted(queries)):
                yield method.upper(), template.format(**dict(values)) + query


def statistics(peer: Peer) -> list[object]:
    """Return the counters that a reset would lose, and that reading does not raise."""
    found: list[object] = [peer.brick_pids()]
    for brick in peer.get("/v1/volumes/mine/profile/info-peek"):
        parts = [brick["details"][part] for part in ("cumulative", "interval")]
        assert all(part["write-bytes"] for part in parts)
        found += [(part.get("number"), part["write-bytes"], part["blocks"]) for part in parts]
    return found + [brick["details"]["files"] for brick in peer.get("/v1/volumes/mine/top/write")]


def test_a_viewer_changes_nothing_and_sees_no_secret_through_any_operation(site: Site) -> None:
    peer, eve = site.peer, User(site.peer, "eve", "viewer")
    peer.must("POST", "/v1/volumes/mine/options", {"options": {SECKEY: f"{PLANTED}-1"}})
    peer.must("POST", "/v1/snapshots", {"volname": "mine", "snapname": "s"})
    peer.must("POST", "/v1/volumes/mine/options", {"options": {SECKEY: f"{PLANTED}-2"}})
    group = {"name": "g", "options": [{"name": SECKEY, "onvalue": PLANTED}]}
    peer.must("POST", "/v1/volumes/options-group", group)
    peer.must("POST", SESSION, SECONDARY)
    with (site.mine / "counted").open("wb") as file:
        file.write(os.urandom(10_000))
        os.fsync(file.fileno())
    known = {"volume": "mine", "peer": peer.id, "snapshot": "s", "secondary": "-", "group": "g"}
    known |= {"option": SECKEY, "bs": "4096", "blocks": "10", "path": "/", "name": "eve"}
    requests = list(requests_of(peer.get("/openapi.json"), known))
    site.pool.settled()

    before, admitted = (site.files(), statistics(peer)), set()

    def revision_stays() -> bool:
        revision = peer.status["revision"]
        for method, target in requests:
            status, text = eve.ask(method, target, None if method == "GET" else {})
            assert PLANTED not in text and '"internal"' not in text, (method, target, text)
            if status != 403:
                admitted.add((method, target))
        return bool(peer.status["revision"] == revision)

    # The daemon may still record the effects of the setup, such as the end of the quota's crawl.
    until(revision_stays, "the revision is the same after all operations", 120)
    assert (site.files(), statistics(peer)) == before
    assert "eve" not in {event["user"] for event in peer.get("/v1/events")}
    assert {each for each in admitted if each[0] != "GET"} == {
        ("POST", "/v1/placement"),
        ("POST", "/ui/session"),
        ("DELETE", "/ui/session"),
    }
    assert {("GET", "/v1/snapshots/s/restore"), ("GET", "/v1/pool-file")} <= admitted


def test_a_secret_option_is_hidden_everywhere_and_survives_spec_and_apply(site: Site) -> None:
    peer, secret = site.peer, f"{PLANTED}-3"
    hook = peer.machine.seen(peer.hooks) / "1/set/pre/S10echo"
    hook.parent.mkdir(parents=True, exist_ok=True)
    hook.write_text('#!/bin/sh\necho "$@"\n')
    hook.chmod(0o755)
    log = peer.machine.seen(peer.directory / "log")

    def has_run_hook() -> bool:
        assert peer.gluster("volume", "set", "other", "s3plugin-seckey", f"{PLANTED}-4").code == 0
        return "S10echo" in (log / "gd2.log").read_text()

    until(has_run_hook, "the hook script has run")
    shown = [peer.gd2_done("--dry-run", "volume", "set", "other", SECKEY, secret).out]
    peer.gd2_done("volume", "set", "other", SECKEY, secret, "features.cloudsync", "on")
    site.pool.mount("other")
    assert any(secret in file.read_text() for file in log.parent.rglob("*.log")), "a volfile's dump"

    for words in ("spec", "events", "volume info other", "volume get other all"):
        shown.append(peer.gd2_done(*words.split()).out)
    shown.append(peer.gluster("volume", "get", "other", "all").out)
    remote = ["gluster", f"--remote-host={peer.address}", "volume", "info", "other"]
    shown += [peer.machine.run(remote).stdout, (log / "cmd_history.log").read_text()]
    shown.append((log / "gd2.log").read_text())
    for text in shown:
        assert re.search(r"s3plugin-seckey.*\[hidden\]", text) and PLANTED not in text, text
    peer.gd2_done("support-bundle", "file", peer.directory / "bundle.tar.gz")
    with tarfile.open(peer.machine.seen(peer.directory / "bundle.tar.gz")) as bundle:
        contents = {m.name: file.read() for m in bundle if (file := bundle.extractfile(m))}
    assert [name for name, data in contents.items() if PLANTED.encode() in data] == []

    peer.machine.seen(peer.directory / "pool.yaml").write_text(peer.gd2_done("spec").out)
    assert "No changes" in peer.gd2_done("apply", "-f", peer.directory / "pool.yaml").out
    peer.gd2_done("volume", "set", "other", SECKEY, "[hidden]")
    assert secret in peer.gluster("volume", "get", "other", SECKEY).out
    assert secret in peer.gd2_done("volume", "get", "other", SECKEY).out


def test_a_restricted_user_cannot_reach_another_volume_through_a_shared_process(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1).start().form()
    peer, mine = pool[0], "/v1/volumes/mine"
    peer.gd2_done("volume", "set", "all", "cluster.brick-multiplex", "on")
    for name in "payroll", "mine":
        bricks = [peer.brick(f"{name}-{number}") for number in (0, 1)]
        peer.must(
            "POST", "/v1/volumes", {"name": name, "bricks": bricks, "replica": 2, "force": True}
        )
        peer.must("POST", f"/v1/volumes/{name}/start")

    def pids(volume: str) -> set[int]:
        path = f"/v1/volumes/{volume}/services"
        healer = until(lambda: peer.get(path)[0]["pid"], "the self-heal daemon runs")
        return {healer, *pool.online(volume).values()}

    shared, ann = pids("payroll"), User(peer, "ann", "admin", "mine")
    host, _, path = peer.brick("mine-0").partition(":")
    requests = (
        *(("GET", f"{mine}/status/{what}", None) for what in ("mem", "inode", "fd", "callpool")),
        ("POST", f"{mine}/options", {"options": {"brick-log-level": "ERROR"}}),
        ("POST", f"{mine}/statedump", {"bricks": True}),
        ("POST", f"{mine}/rotate-logs", {}),
        ("POST", f"{mine}/isolate-brick", {"peerid": host, "path": path, "force": True}),
    )
    file = pool.mount("payroll").path / "wages"
    with file.open("wb", buffering=0) as held:
        for request in (*requests, ("POST", f"{mine}/snapshot-schedule", {"daily": 1})):
            status, text = ann.ask(*request)
            assert status == 403 and "another volume" in text and "payroll" not in text, request
        assert "fuse" not in ann.ask("GET", f"{mine}/status/clients")[1]
        assert ann.set("features.barrier-timeout", "9000") == 200
        for enable in True, False:
            assert ann.ask("POST", f"{mine}/barrier", {"enable": enable})[0] == 200
            held.write(b"a")
            os.fsync(held.fileno())
        assert pids("mine") == shared

        for name in "mine", "payroll":  # Different options would also keep the bricks apart.
            peer.gd2_done("volume", "reset", name, "force")
        assert ann.ask("POST", f"{mine}/stop")[0] == ann.ask("POST", f"{mine}/start")[0] == 200
        assert pids("mine").isdisjoint(shared)
        assert [ann.ask(*request)[0] for request in requests] == [200] * len(requests)
        held.write(b"b")
    assert file.read_bytes() == b"aab" and pids("payroll") == shared
