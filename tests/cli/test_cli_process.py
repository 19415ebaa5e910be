"""gd2 as a process: what it imports, closed pipes, full disks, terminals, Ctrl-C."""

import os
import pty
import signal
import subprocess
import sys
import threading
from itertools import cycle

import pytest
from cli_kit import (
    DEADLINE_S,
    ENTRY,
    PEER_1,
    ROOT,
    SECRET,
    Peer,
    error,
    gd2_process,
    peer_info,
    volume_info,
)

from gd2cli.main import main

HEAVY = {
    "rich",
    "yaml",
    "aiohttp",
    "jwt",
    "cryptography",
    "asyncio",
    "msgspec",
    "gd2raft",
    "httptools",
    "ssl",
    "importlib.metadata",
}


def modules_after(*lines: str) -> set[str]:
    calls = "; ".join(f"main({line.split()!r})" for line in lines)
    source = f"import sys; from gd2cli.main import main; {calls}; print('modules:', *sys.modules)"
    run = subprocess.run(
        [sys.executable, "-c", source],
        capture_output=True,
        text=True,
        timeout=DEADLINE_S,
        cwd=ROOT,
        stdin=subprocess.DEVNULL,
    )
    return set(run.stdout.rpartition("modules:")[2].split())


def test_help_imports_nothing_heavy():
    loaded = modules_after(
        "--help", "volume --help", "volume create --help", "peer list --help", "health --help"
    )
    assert "click" in loaded
    assert loaded & HEAVY == set()


def test_a_request_imports_nothing_heavy():
    loaded = modules_after("--endpoints http://127.17.0.9:1 --secret x volume list")
    assert "httptools" in loaded
    assert (
        loaded & {"rich", "yaml", "aiohttp", "jwt", "cryptography", "asyncio", "msgspec"} == set()
    )
    assert {name for name in loaded if name.startswith("gd2raft.")} == set()


def test_the_version_is_that_of_the_package():
    from importlib.metadata import version

    with gd2_process("--version") as process:
        assert process.communicate(timeout=DEADLINE_S) == (f"gd2 {version('gd2raft')}\n", "")
        assert process.returncode == 0


def test_gd2_exits_quietly_when_its_reader_closes_the_pipe(peer):
    peer.answers["GET /v1/peers"] = (200, [peer_info(f"id-{i}", f"node{i}") for i in range(5000)])
    with gd2_process("--endpoints", peer.url, "peer", "list") as process:
        assert process.stdout is not None and process.stderr is not None
        process.stdout.readline()
        process.stdout.close()
        assert process.wait(DEADLINE_S) == 141
        assert process.stderr.read() == ""


def test_a_full_disk_under_stdout_is_a_failure(peer):
    peer.answers["GET /v1/peers"] = (200, [peer_info()])
    with (
        open("/dev/full", "w") as full,
        gd2_process("--endpoints", peer.url, "peer", "list", stdout=full) as process,
    ):
        assert (
            process.communicate(timeout=DEADLINE_S)[1]
            == "gd2: cannot write the result: No space left on device\n"
        )
        assert process.returncode == 1


def test_closed_output_breaks_nothing(peer):
    peer.answers["GET /v1/peers"] = (200, [peer_info()])
    command = f"exec {sys.executable} -c 'from gd2cli.main import main; raise SystemExit(main())' --endpoints {peer.url} --secret {SECRET} peer list >&- 2>&-"
    assert (
        subprocess.run(
            ["sh", "-c", command], timeout=DEADLINE_S, cwd=ROOT, stdin=subprocess.DEVNULL
        ).returncode
        == 0
    )


def test_characters_that_the_terminal_cannot_show_break_nothing(peer):
    peer.answers["GET /v1/peers"] = (200, [peer_info(name="nöde")])
    environment = {"PYTHONIOENCODING": "ascii", "PYTHONUTF8": "0"}
    with gd2_process("--endpoints", peer.url, "peer", "list", env=environment) as process:
        out, err = process.communicate(timeout=DEADLINE_S)
    assert (process.returncode, err) == (0, "")
    assert "n\\xf6de" in out


@pytest.mark.parametrize(
    ("line", "expected"),
    [("volume start v1", "it may still be executed"), ("volume list", "interrupted")],
)
def test_ctrl_c_exits_with_130_and_says_whether_something_may_have_been_done(peer, line, expected):
    arrived = threading.Event()

    def hang(seen: object) -> object:
        arrived.set()
        return peer.hang(seen)

    peer.answers["POST /v1/volumes/v1/start"] = peer.answers["GET /v1/volumes"] = hang
    with gd2_process("--endpoints", peer.url, *line.split()) as process:
        assert arrived.wait(DEADLINE_S)
        process.send_signal(signal.SIGINT)
        _, err = process.communicate(timeout=DEADLINE_S)
    assert process.returncode == 130
    assert expected in err
    assert "Traceback" not in err


def on_terminal(
    peer: Peer, *words: str, keys: bytes = b"", env: dict[str, str] | None = None, sign: bytes = b""
) -> tuple[int, str]:
    """Run gd2 on its own terminal and return (exit code, output).

    When `sign` appears in the output, the peer's hanging responses are released.
    """
    ours, theirs = pty.openpty()
    options = {
        "stdin": theirs,
        "stdout": theirs,
        "stderr": theirs,
        "start_new_session": True,
        "env": {"TERM": "xterm", **(env or {})},
    }
    with gd2_process("--endpoints", peer.url, *words, **options) as process:
        os.close(theirs)
        os.write(ours, keys)
        seen = b""
        while part := read_terminal(ours):
            seen += part
            if sign and sign in seen:
                peer.released.set()
        code = process.wait(DEADLINE_S)
    os.close(ours)
    return code, seen.decode()


def read_terminal(fd: int) -> bytes:
    try:
        return os.read(fd, 65536)
    except OSError:  # EIO: the other side is closed
        return b""


DESTRUCTIVE = {
    "volume stop v1": ("POST /v1/volumes/v1/stop", (200, volume_info())),
    "volume delete v1": ("DELETE /v1/volumes/v1", (204, None)),
    "volume reset v1": ("DELETE /v1/volumes/v1/options", (200, volume_info())),
    "peer detach node2": ("DELETE /v1/peers/node2", (204, None)),
}
NO_INPUT = ("</dev/null", "<&-", "< <(:)")


def changes(peer: Peer) -> list[str]:
    return [seen.target for seen in peer.seen if "dry-run=true" not in seen.target]


@pytest.mark.parametrize("line", DESTRUCTIVE)
def test_a_command_that_would_be_refused_does_not_ask_first(
    peer: Peer, line: str, capsys: pytest.CaptureFixture[str]
):
    peer.answers[DESTRUCTIVE[line][0]] = (400, error("volume v1 is started"))
    assert main(["--endpoints", peer.url, "--secret", SECRET, *line.split()]) == 1
    shown = capsys.readouterr().err
    assert "volume v1 is started" in shown and "(y/n)" not in shown
    assert changes(peer) == []


def test_a_prompt_is_shown_and_answered_on_a_terminal(peer: Peer):
    request, reply = DESTRUCTIVE["volume stop v1"]
    peer.answers[request] = reply
    code, seen = on_terminal(peer, "volume", "stop", "v1", keys=b"y\n")
    assert (code, len(changes(peer))) == (0, 1), seen
    assert "(y/n)" in seen


@pytest.mark.parametrize("line", DESTRUCTIVE)
def test_a_destructive_command_asks_for_confirmation_on_a_terminal(
    peer: Peer, line: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
):
    def typed(*more: str, keys: bytes = b"n\n") -> tuple[int, str]:
        ours, theirs = pty.openpty()
        with open(ours, "wb", buffering=0) as keyboard, open(theirs) as terminal:
            monkeypatch.setattr(sys, "stdin", terminal)
            keyboard.write(keys)
            code = main(["--endpoints", peer.url, "--secret", SECRET, *line.split(), *more])
        return code, "".join(capsys.readouterr())

    request, reply = DESTRUCTIVE[line]
    peer.answers[request] = reply
    code, seen = typed()
    assert (code, changes(peer)) == (1, [])
    assert "(y/n)" in seen and "nothing was done" in seen
    code, seen = typed(keys=b"y\n")
    assert (code, len(changes(peer))) == (0, 1), seen
    for quiet in ("-y", "--mode=script"):
        code, seen = typed(quiet)
        assert code == 0 and "(y/n)" not in seen


@pytest.mark.parametrize(
    ("line", "stdin"),
    list(zip([*DESTRUCTIVE, "volume quota v1 disable", "transaction abort t1"], cycle(NO_INPUT))),
)
def test_empty_or_closed_input_does_not_confirm(peer: Peer, line: str, stdin: str):
    peer.answers |= dict(DESTRUCTIVE.values()) | {"DELETE /v1/quota/v1": (200, {})}
    command = f'exec "$@" {line} {stdin}'
    words = [sys.executable, "-c", ENTRY, "--endpoints", peer.url, "--secret", SECRET]
    done = subprocess.run(
        ["bash", "-c", command, "gd2", *words],
        timeout=DEADLINE_S,
        cwd=ROOT,
        capture_output=True,
        text=True,
    )
    assert (done.returncode, changes(peer)) == (1, []), done.stderr
    assert "nothing was done" in done.stderr and "-y (or --mode=script)" in done.stderr


def test_colour_is_used_on_terminals_and_on_request(peer, gd2):
    peer.answers["GET /v1/peers"] = (200, [peer_info(PEER_1, online=False)])
    assert "\x1b[31mOffline\x1b[0m" in on_terminal(peer, "peer", "list")[1]
    assert "\x1b" not in on_terminal(peer, "peer", "list", env={"NO_COLOR": "1"})[1]
    assert "\x1b" not in gd2("peer", "list", peers=peer).out


def test_long_work_shows_progress_on_a_terminal(peer):
    def slow(seen: object) -> tuple[int, object]:
        peer.released.wait(DEADLINE_S)
        return 200, volume_info()

    peer.answers["POST /v1/volumes/v1/start"] = slow
    code, seen = on_terminal(peer, "volume", "start", "v1", sign=b"s ...")
    assert code == 0
    assert "\rvolume start: " in seen
