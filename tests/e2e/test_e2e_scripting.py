"""The examples of docs/scripting.md, and the tools around them, against one real daemon."""

import contextlib
import json
import os
import pty
import re
import subprocess
import tarfile
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest
from docs_console import ROOT, blocks
from docs_shell import Shell
from kit.machine import run_well
from kit.peer import BIN
from kit.pool import MakePool, Pool, open_pool

from bench.rig.waiting import until

pytestmark = pytest.mark.real

PAGE = ROOT / "docs/scripting.md"


@pytest.fixture(scope="module")
def pool(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pool]:
    with open_pool(1, tmp_path_factory.mktemp("scripting"), "loopback") as pool:
        pool.start().made("data", peers=(0, 0), replica=2)
        until((pool[0].state / "tls/services/made.json").exists, "the peer has a certificate")
        yield pool


def as_root(pool: Pool) -> dict[str, str]:
    secret = (pool[0].state / "auth").read_text()
    return {"GD2_ENDPOINTS": f"http://{pool[0].address}", "GD2_AUTH_SECRET": secret}


@pytest.fixture
def shells(pool: Pool, tmp_path: Path) -> Iterator[dict[str, Shell]]:
    own = {"XDG_CONFIG_HOME": str(tmp_path / "config"), "GD2_CONTEXT": "", "no_proxy": "*"}
    shells = {"on-peer": Shell(tmp_path, **as_root(pool)), "remote": Shell(tmp_path, **own)}
    yield shells
    for shell in shells.values():
        shell.close()


def test_the_first_example_of_the_rest_page_works(tmp_path: Path) -> None:
    (block,) = (each for each in blocks(ROOT / "docs/rest.md") if each.mark == "example")
    with open_pool(1, tmp_path, "loopback") as own:
        peer = own.start()[0]
        until((peer.state / "tls/services/made.json").exists, "the peer has a certificate")
        with contextlib.closing(Shell(tmp_path, no_proxy="*", **as_root(own))) as shell:
            for step in block.steps:
                command = step.command.replace("node1", peer.address)
                command = command.replace(":/bricks/", f":{peer.bricks}/")
                command = command.replace("/run/gd2raft/", f"{peer.state}/tls/services/")
                output = shell.run(command)
                assert output.code == 0, (command, output.lines)
                assert not step.output or output.lines == step.output, command


def test_the_examples_of_the_page_work(
    pool: Pool, shells: dict[str, Shell], tmp_path: Path
) -> None:
    peer = pool[0]
    for block in blocks(PAGE):
        for step in block.steps:
            command = step.command.replace("node1", peer.address)
            command = command.replace("/run/gd2raft/", f"{peer.state}/tls/services/")
            output = shells[block.mark].run(command)
            assert output.code == 0, (command, output.lines)
            assert block.mark == "on-peer" or output.lines == step.output, command
    assert peer.volumes()["data"]["options"]["performance.cache-size"] == "64MB"
    for private in ("ann.secret", "ann.token", "config/gd2/contexts/prod/secret"):
        assert (tmp_path / private).stat().st_mode & 0o777 == 0o600

    remote = shells["remote"].run
    forgot = remote(f"gd2 --endpoints {peer.address} --secret-file ann.secret volume list")
    assert "no user was named" in forgot.lines[0] and "--user NAME" in "".join(forgot.lines)
    elsewhere = remote(f"gd2 --endpoints http://{peer.address} volume list")
    assert "prod" not in "".join(elsewhere.lines) and elsewhere.code == 1
    in_clear = remote(f"gd2 --endpoints http://{peer.address} --secret-file ann.token volume list")
    assert "request not sent" in "".join(in_clear.lines)
    login = remote(f"gd2 login token --endpoints {peer.address} --cacert ca.pem < ann.token")
    assert login.lines[0].startswith("Logged in as ann (operator)")
    fetched = remote(f"gd2 login --endpoints {peer.address} --secret-file {peer.state}/auth")
    assert fetched.code == 0 and remote("gd2 user list").code == 0
    assert remote("gd2 token revoke $(cat ann.token)").code == 0
    assert "does not know the API token" in remote("gd2 --context token volume list").lines[0]
    assert remote("gd2 context remove default && gd2 --json context list").code == 0
    assert not (tmp_path / "config/gd2/contexts/default").exists()

    assert "a token is required" in remote(f"curl -s http://{peer.address}:24007/metrics").lines[0]
    assert_prometheus_scrapes(peer.address, tmp_path)


def assert_prometheus_scrapes(address: str, directory: Path) -> None:
    (example,) = re.findall(r"```yaml\n(.*?)```", PAGE.read_text(), re.S)
    example = example.replace("node1", address).replace("15s", "200ms")
    (directory / "prometheus.yml").write_text(example)
    command = ["prometheus", "--config.file=prometheus.yml", f"--web.listen-address={address}:9090"]
    command += ["--storage.tsdb.path=series", "--scrape.discovery-reload-interval=200ms"]
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def scraped() -> bool:
        try:
            with opener.open(f"http://{address}:9090/api/v1/query?query=gd2raft_peers") as answer:
                return bool(json.load(answer)["data"]["result"])
        except OSError:
            return False

    with subprocess.Popen(command, cwd=directory, stderr=subprocess.DEVNULL) as server:
        try:
            until(scraped, "Prometheus has scraped the peer")
        finally:
            server.kill()


@pytest.mark.parametrize(
    ("line", "offered"),
    [
        ("volume info ", "data"),
        ("volume set data performance.cache-si", "performance.cache-size"),
        ("volume status data det", "detail"),
        ("volume rebalance data start --w", "--wait"),
        ("user add ann volume d", "data"),
        ("peer detach ", "PEER"),
        ("apply -f poo", "file,poo"),
    ],
)
def test_tab_completes_names(pool: Pool, line: str, offered: str) -> None:
    asked = {"_GD2_COMPLETE": "bash_complete", "COMP_WORDS": f"gd2 {line}"}
    asked["COMP_CWORD"] = str(line.count(" ") + 1)
    done = subprocess.run(
        [BIN / "gd2"], env=os.environ | as_root(pool) | asked, capture_output=True, text=True
    )
    offered = offered.replace("PEER", pool[0].peers()[0]["name"])
    wanted = offered if "," in offered else f"plain,{offered}"
    assert (done.stdout.split(), done.stderr) == ([wanted], "")


def test_status_and_metrics_agree_with_df(make_pool: MakePool) -> None:
    pool = make_pool(1, "namespaces").start()
    peer = pool[0]
    disk = peer.brick_directory("disk")
    disk.mkdir()
    run_well(peer.machine, ["mount", "-t", "tmpfs", "-o", "size=200m", "none", disk])
    peer.gd2_done("volume", "create", "small", peer.brick("disk/a"), peer.brick("disk/b"), "force")
    for words in (("start", "small"), ("quota", "small", "enable"), ("profile", "small", "start")):
        peer.gd2_done("volume", *words)
    peer.gd2_done("volume", "quota", "small", "limit-usage", "/", "1GiB")
    peer.gd2_done("volume", "set", "small", "features.quota-deem-statfs", "off")
    peer.gd2_done("volume", "set", "small", "storage.reserve", "10")
    mount = pool.mount("small")
    (mount.path / "file").write_bytes(bytes(50 << 20))
    seen = os.statvfs(mount.path)
    mount.detach()
    assert seen.f_blocks * seen.f_frsize == 200 << 20

    def total(name: str) -> float:
        found = re.findall(
            rf'^gd2raft_{name}{{.*volume="small"}} (.+)', peer.text("/metrics"), re.M
        )
        return sum(map(float, found))

    until(lambda: total("quota_used_bytes") == 50 << 20, "the quota's usage is reported")
    assert (total("volume_size_bytes"), total("brick_online")) == (200 << 20, 2)
    assert (total("brick_written_bytes_total"), total("quota_limit_bytes")) == (50 << 20, 1 << 30)
    assert 70 << 20 <= total("volume_used_bytes") < 71 << 20
    assert abs(total("volume_free_bytes") - seen.f_bavail * seen.f_frsize) < 1 << 20
    shown = peer.gd2_done("status").out
    assert re.search(
        r"^small +serving +Distribute +2/2 +200.0 MiB +70.0 MiB +130.0 MiB +35%", shown, re.M
    ), shown
    disks = peer.get("/v1/capacity")["peers"][0]["disks"]
    assert [(d["bricks"], d["size"]["capacity"]) for d in disks if d["path"] == str(disk)] == [
        (2, 200 << 20)
    ]
    peer.gd2_done("volume", "stop", "small")
    assert re.search(r"^small +stopped .* 35%", peer.gd2_done("status").out, re.M)
    peer.gd2_done("volume", "set", "small", "features.shard", "on")
    assert "they stay set: features.shard" in peer.gd2_done("volume", "reset", "small").err


def test_wait_follows_a_heal_and_a_rebalance(pool: Pool) -> None:
    peer, mount = pool[0], pool.mount("data")
    peer.gd2_done("volume", "set", "data", "cluster.self-heal-daemon", "off")
    peer.kill_process(peer.get("/v1/volumes/data/bricks")[1]["pid"], 15)
    until(lambda: not peer.get("/v1/volumes/data/bricks")[1]["online"], "the brick is down")
    for number in range(20):
        (mount.path / f"file{number}").write_text("x")
    mount.detach()
    peer.gd2_done("volume", "start", "data", "force")
    assert "is disabled" in peer.gd2("volume", "heal", "data", "--wait").err
    peer.gd2_done("volume", "heal", "data", "enable")
    assert "fully healed" in peer.gd2_done("volume", "heal", "data", "--wait").out
    assert len(list(peer.brick_directory("data-1").glob("file*"))) == 20
    one = peer.gd2_done("volume", "status", "data", peer.brick("data-1"), "--json").json
    assert [brick["info"]["path"] for brick in one] == [str(peer.brick_directory("data-1"))]

    peer.gd2_done("volume", "add-brick", "data", peer.brick("b2"), peer.brick("b3"), "force")
    reader, terminal = pty.openpty()
    command = [BIN / "gd2", "--json", "volume", "rebalance", "data", "start", "force", "--wait"]
    done = subprocess.run(
        command, env=os.environ | as_root(pool), stdout=subprocess.PIPE, stderr=terminal, timeout=90
    )
    assert re.search(rb"\[[-#]{20}\] rebalance of data", os.read(reader, 4096))
    job = json.loads(done.stdout)
    assert (done.returncode, job["status"]) == (0, "completed")
    assert job["files"] == len(list(peer.brick_directory("b2").glob("file*"))) > 0


def test_a_support_bundle_has_the_logs_and_no_secret(pool: Pool, tmp_path: Path) -> None:
    peer = pool[0]
    user = peer.gd2_done("--json", "user", "add", "bundled", "role", "viewer").json["secret"]
    logs = "".join(path.read_text(errors="replace") for path in peer.directory.rglob("*.log"))
    passwords = set(re.findall(r"option \S*password (\S+)", logs))
    assert passwords, "GlusterFS logs the volumes' passwords"
    made = peer.gd2_done("support-bundle", "file", tmp_path / "bundle.tar.gz")
    assert made.err == ""
    with tarfile.open(tmp_path / "bundle.tar.gz") as archive:
        files = {entry.name: archive.extractfile(entry).read().decode() for entry in archive}
    for part in ("/health.json", "/events.json", "/system.json", "/logs/bricks/", "glustershd"):
        assert any(part in name for name in files), (part, list(files))
    everything = "".join(files.values())
    assert "USER_ADD" in everything and '"glusterfs": "1' in everything
    for secret in (*passwords, user, as_root(pool)["GD2_AUTH_SECRET"].strip()):
        assert secret not in everything
    unknown = peer.call("GET", f"/v1/peers/{peer.id}/logs/auth")
    assert unknown.status == 404 and "has no log named" in unknown.message
