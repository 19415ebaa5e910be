"""The example package of the porting guide, installed beside real daemons."""

import contextlib
import http.client
import os
import shutil
import signal
import sys
import threading
from importlib import resources
from pathlib import Path

import pytest
from kit.peer import Peer
from kit.pool import Pool, open_pool
from porting_kit import label_of, run, with_package
from searches import long_only

from bench.rig.waiting import until


@pytest.fixture
def pool(tmp_path_factory: pytest.TempPathFactory) -> Pool:
    with open_pool(2, tmp_path_factory.mktemp("pool")) as made:
        yield made


def test_the_packages_own_tests_pass_where_it_is_installed(
    source: Path, installed: Path, tmp_path: Path
) -> None:
    # A directory of its own: in the usual one pytest would first remove what earlier runs left, which
    # can take minutes.
    words = [
        "-q",
        "-p",
        "no:cacheprovider",
        "-c",
        os.devnull,
        "--rootdir",
        str(source),
        "--basetemp",
        str(tmp_path / "its"),
    ]
    environment = {"PYTHONPATH": str(installed), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", "pytest", *words, "test_label.py"]
    done = run(*command, cwd=source, env=os.environ | environment)
    assert " passed" in done.stdout
    assert "failed" not in done.stdout


@pytest.mark.parametrize("package", ["gd2raft", "gd2cli", "gd2volgen"])
def test_our_packages_offer_their_types(package: str) -> None:
    assert (resources.files(package) / "py.typed").is_file()


@long_only
def test_mypy_checks_a_package_against_our_types(source: Path, tmp_path: Path) -> None:
    """From outside of the tree. Inside of it `./dev check` does so."""
    words = [
        "--strict",
        "--config-file",
        os.devnull,
        "--cache-dir",
        str(tmp_path),
        "--python-executable",
        sys.executable,
    ]
    run(sys.executable, "-m", "mypy", *words, "gd2_label", cwd=source)


@pytest.mark.real
def test_another_packages_command_is_refused_until_every_concerned_peer_has_its_step_then_it_works_or_is_undone(
    pool: Pool, installed: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    first, second = pool.peers
    second.start().ready()
    with monkeypatch.context() as environment:  # this one is executed, and discovers the package
        environment.setenv("PYTHONPATH", str(installed))
        first.start().ready()
    pool.form()
    pool.made("v1", started=False, replica=2)
    a_peer_without_the_step_is_named(first, second)
    second.kill()
    with_package(second, installed).ready()
    monkeypatch.setenv("PYTHONPATH", str(installed))
    the_words_are_known(first)
    until(
        lambda: second.answers() and first.gd2_done("volume", "label", "v1", "one"),
        "the pool has heard that the second peer has the step now",
    )
    assert [label_of(p, "v1") for p in pool.peers] == [b"one", b"one"]
    assert listed(second) == "v1: one"
    a_failure_is_undone(first, second)
    assert "/v1/volumes/{volume}/label" in first.get("/openapi.json")["paths"]


def label(peer: Peer, text: str) -> int:
    return peer.call("POST", "/v1/volumes/v1/label", {"label": text}).status


def listed(peer: Peer) -> str:
    return peer.gluster("system::", "execute", "labels").out.strip()


def label_without_an_answer(peer: Peer, text: str) -> None:
    with contextlib.suppress(OSError, http.client.HTTPException):
        label(peer, text)


def the_words_are_known(peer: Peer) -> None:
    assert "Write a label on every brick" in peer.gd2_done("volume", "--help").out
    assert "VOLUME TEXT" in peer.gd2_done("volume", "label", "--help").out
    too_long = peer.call("POST", "/v1/volumes/v1/label", {"label": "x" * 300})
    assert (too_long.status, too_long.code) == (400, "bad-label")


def a_peer_without_the_step_is_named(first: Peer, second: Peer) -> None:
    refused = first.call("POST", "/v1/volumes/v1/label", {"label": "one"})
    assert (refused.status, refused.code) == (400, "old-peer"), refused.message
    assert second.address in refused.message
    assert label_of(first, "v1") == b"", "a refused command has begun"


def a_failure_is_undone(first: Peer, second: Peer) -> None:
    shutil.rmtree(second.brick_directory("v1"))
    failed = first.call("POST", "/v1/volumes/v1/label", {"label": "two"})
    assert failed.status == 500
    assert "is not a brick of this volume" in failed.message
    assert failed.body["errors"][0]["fields"]["peer-id"] == second.id
    assert label_of(first, "v1") == b"one", "the finished step was not undone"
    assert listed(first) == "v1: one"
    assert first.get("/v1/transactions") == []


@pytest.mark.real
def test_a_label_is_undone_everywhere_when_the_daemon_that_was_asked_and_a_peer_are_killed_in_the_middle(
    tmp_path_factory: pytest.TempPathFactory, installed: Path
) -> None:
    with open_pool(3, tmp_path_factory.mktemp("pool")) as pool:
        for peer in pool.peers:
            with_package(peer, installed).ready()
        pool.form()
        pool.made("v1", started=False, replica=3)
        first, second, third = pool.peers
        assert label(first, "one") == 200
        asked = threading.Thread(target=label_without_an_answer, args=(first, "two"), daemon=True)
        assert third.process is not None
        third.process.send_signal(signal.SIGSTOP)  # its step can't end, so nothing can be committed
        asked.start()
        until(
            lambda: [label_of(p, "v1") for p in (first, second)] == [b"two"] * 2,
            "the peers that run have done their step",
        )
        third.kill()
        first.kill()
        asked.join(30)
        for peer in (first, third):
            peer.start().ready()
        until(
            lambda: [label_of(p, "v1") for p in pool.peers] == [b"one"] * 3,
            "every brick has its old label again",
        )
        until(lambda: first.get("/v1/transactions") == [], "the command has ended")
        assert listed(first) == "v1: one"


@pytest.fixture(params=["", "import sys; sys.exit(0)"], ids=["absent", "exits"])
def broken(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    """A directory with an installed package whose module isn't there, or ends whoever imports it."""
    info = tmp_path / "site" / "gd2_broken-1.0.dist-info"
    info.mkdir(parents=True)
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: gd2-broken\nVersion: 1.0\n")
    groups = {"gd2raft.commands": "broken", "gd2cli.commands": "volume.broken"}
    (info / "entry_points.txt").write_text(
        "".join(f"[{group}]\n{name} = gd2_broken:THING\n" for group, name in groups.items())
    )
    if request.param:
        (info.parent / "gd2_broken.py").write_text(request.param)
    return info.parent


@pytest.mark.real
def test_a_broken_package_stops_the_daemon_with_a_line_that_names_it_and_gd2_goes_on_without_it(
    pool: Pool, broken: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    first, second = pool.peers
    second.start().ready()
    assert with_package(first, broken).ended() == 1
    last = first.log_tail().strip().splitlines()[-1]
    assert "gd2-broken" in last
    assert "gd2_broken:THING" in last
    assert "Traceback" not in first.log_tail()
    monkeypatch.setenv("PYTHONPATH", str(broken))
    assert "broken" in second.gd2_done("volume", "--help").out
    refused = second.gd2("volume", "broken", "v1")
    assert (refused.code, "Traceback" in refused.err) == (1, False)
    assert "is broken" in refused.err
    second.gd2_done("volume", "list")
