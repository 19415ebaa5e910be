"""The benchmark of many peers, run with a few real daemons that are forked from one process."""

import argparse
import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

import pytest
from searches import LONG, long_only

from bench.common import arguments, kernel, report
from bench.crowd import crowd, traces
from bench.crowd.board import REMEMBERED, Board
from bench.peers import against, peers_report, rivals, run, wide_sizes
from bench.peers.sizes import combined
from bench.rig import namespaces, theirs
from bench.rig.waiting import NotDone, wait_for
from devtools import needs

ROOT = Path(__file__).resolve().parents[2]


@pytest.mark.fast
def test_the_board_records_when_each_peer_reached_each_revision(tmp_path: Path) -> None:
    board = Board.make(tmp_path / "board", 3)
    board.reached(1, 5, 10.0)
    Board(tmp_path / "board").reached(1, 7, 11.0)
    assert (board.revision(1), board.revision(0)) == (7, 0)
    assert [board.time_of(1, revision) for revision in (5, 6, 7, 8)] == [10.0, 11.0, 11.0, None]
    board.reached(1, 7 + REMEMBERED, 12.0)
    assert board.time_of(1, 7) is None, (
        "too long ago, and another's time must not be taken for its own"
    )
    board.forget(1)
    assert board.revision(1) == 0


@pytest.mark.fast
def test_relays_are_identified_by_the_connections_that_their_followers_opened() -> None:
    with socket.create_server(("127.0.0.9", 0)) as server:
        port = server.getsockname()[1]
        assert kernel.accepted(port) == {}
        with (
            socket.create_connection(server.getsockname()),
            socket.create_connection(server.getsockname()),
        ):
            assert kernel.accepted(port) == {"127.0.0.9": 2}


@pytest.mark.fast
def test_a_connection_that_the_kernel_lists_twice_counts_once() -> None:
    """The kernel does this while other connections open and close."""
    row = "0900007F:1F90 0100007F:A0F2 01"
    table = [
        "  sl  local_address rem_address   st",
        f"  0: {row}",
        f"  1: {row}",
        "  2: 0900007F:1F90 0100007F:A0F3 01",
    ]
    assert kernel.own_ends("\n".join(table), kernel.ESTABLISHED) == [("127.0.0.9", 8080)] * 2


@pytest.mark.fast
def test_only_and_skip_both_apply() -> None:
    names = ["form", "rest", "volumes"]
    assert arguments.chosen(names, None, None) == names
    assert arguments.chosen(names, None, "volumes") == ["form", "rest"]
    assert arguments.chosen(names, "volumes", None) == ["volumes"]
    assert arguments.chosen(names, "rest,volumes", "rest", ["form"]) == ["form", "volumes"]
    assert arguments.chosen(names, "", None, ["form"]) == ["form"]


@pytest.mark.fast
def test_progress_is_a_bar_on_a_terminal_and_lines_elsewhere() -> None:
    program = "from bench.common.findings import Findings\nfor name in Findings().one_by_one(['form', 'fast']): pass"
    lines = subprocess.run(
        [sys.executable, "-c", program], cwd=ROOT, stderr=subprocess.PIPE, text=True, timeout=60
    ).stderr
    assert [line.split()[-1] for line in lines.splitlines()] == ["form", "fast"]
    ours, its = os.openpty()
    process = subprocess.Popen(
        [sys.executable, "-c", program],
        cwd=ROOT,
        stderr=its,
        env=os.environ | {"TERM": "xterm", "COLUMNS": "100"},
    )
    os.close(its)
    shown = b""
    try:
        while data := os.read(ours, 65536):
            shown += data
    except OSError:  # The program has exited and closed the terminal.
        pass
    os.close(ours)
    assert process.wait(60) == 0
    assert b"experiment: fast" in shown and b"2/2" in shown


@pytest.mark.root
@pytest.mark.system  # It needs the tools of the rig.
def test_more_peers_than_the_machine_can_hold_are_refused_before_anything_is_started(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    assert "GiB" in (crowd.why_not(10_000_000) or "")
    monkeypatch.setattr(crowd, "PEER_MIB", 0.0)
    monkeypatch.setattr(crowd, "EACH_OTHER_MIB", 0.0)
    assert "process ids" in (crowd.why_not(1_000_000) or "")
    assert crowd.why_not(1) is None


@pytest.mark.fast
@long_only
def test_settling_a_process_leaves_no_small_holes_in_its_memory() -> None:
    program = """
from bench.crowd import holes
kept = [bytes(100) for _ in range(20000)]
del kept[::2]
before = max(size * free for size, free in holes.free_blocks().items())
holes.settle()
print(before, max(size * free for size, free in holes.free_blocks().items()))
"""
    done = subprocess.run(
        [sys.executable, "-c", program], cwd=ROOT, capture_output=True, text=True, timeout=60
    )
    before, after = map(int, done.stdout.split())
    # Each size can keep the rest of one pool of 16 KiB, which was just started.
    assert before > 1_000_000 and after < 16 * 1024, done.stderr


@pytest.mark.real
@long_only
def test_objects_from_before_a_fork_are_not_reference_counted() -> None:
    """This keeps a child from writing to them."""
    program = """
import json, sys
from bench.crowd import immortal

class Thing:
    def double(self):
        return f"{2 * 21.5}"

before = [Thing(), "text " * 2, 10.0**3, Thing.double.__code__, Thing]
print(immortal.make_all_immortal())
counts = [*map(sys.getrefcount, before)]
more = before * 1000
after = Thing()
count = sys.getrefcount(after)
several = [after] * 10
print(counts == [*map(sys.getrefcount, before)], sys.getrefcount(after) - count, before[0].double(), json.dumps({"a": [1, None]}))
"""
    done = subprocess.run(
        [sys.executable, "-c", program], cwd=ROOT, capture_output=True, text=True, timeout=60
    )
    count, output = done.stdout.splitlines()
    assert int(count) > 10_000 and output == 'True 10 43.0 {"a": [1, null]}', done.stderr


@pytest.mark.fast
def test_a_kernel_limit_is_restored_when_the_last_benchmark_that_needs_it_exits(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    limit = tmp_path / "limit"
    limit.write_text("128\n")
    board = tmp_path / "gd2raft-bench-1"
    monkeypatch.setattr(traces, "board_file", lambda: board)
    one, other = traces.noted(tmp_path, {limit: 188}), traces.noted(tmp_path, {limit: 428})
    one.__enter__()
    assert limit.read_text() == "188"
    board = tmp_path / "gd2raft-bench-2"
    other.__enter__()
    one.__exit__(None, None, None)
    assert limit.read_text() == "428"
    other.__exit__(None, None, None)
    assert limit.read_text() == "128"
    assert not list(tmp_path.glob("*.json"))


@pytest.fixture
def published(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Create a manual with a whole run of 30 peers, and partial runs of 30 and 2,000."""
    monkeypatch.setattr(report, "DOCS", tmp_path)
    monkeypatch.setattr(report, "PAGE", tmp_path / "RESULTS.md")
    monkeypatch.setattr(report, "RESULTS", tmp_path)
    peers_report.result_path("peers", 30).write_text("{}")
    left_out = ["fast", "thirty"]
    for size in (30, 2000):
        path = peers_report.result_path("peers", size, left_out)
        path.write_text(json.dumps({"left_out": left_out}))


@pytest.mark.fast
@pytest.mark.usefixtures("published")
@pytest.mark.parametrize(
    ("peers", "skip", "loses"),
    [(2000, "thirty,fast", False), (2000, "fast", False), (2000, "rest", True), (5, "rest", False)],
)
def test_a_partial_run_may_replace_only_a_run_with_no_more_experiments(peers, skip, loses) -> None:
    options = argparse.Namespace(peers=peers, only=None, skip=skip, glusterd=False)
    assert run.would_lose_results(options) == loses


@pytest.mark.fast
@pytest.mark.usefixtures("published")
@pytest.mark.parametrize(
    ("words", "why"),
    [
        (["--only", "rest", "--skip", "rest"], "leaves nothing"),
        (["--only", "rest", "--write-docs"], "whole runs"),
        (["--all", "--skip", "rest"], "other experiments"),
        (["--unstarted"], "needs --wide"),
        (["--wide", "--only", "rest"], "another run"),
        (["--wide", "--write-docs"], "two sizes"),
        (["--skip", "storm", "--write-docs"], "whole runs"),
    ],
)
def test_arguments_that_would_measure_nothing_or_lose_results_are_refused(
    words: list[str], why: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit):
        run.main(words)
    assert why in capsys.readouterr().err


@pytest.mark.fast
def test_concurrent_crowds_have_different_addresses_and_their_number_is_limited(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(crowd, "NETWORKS", ("127.31", "127.32"))
    with crowd.claimed_network() as one:
        with crowd.claimed_network() as other:
            assert {one, other} == {"127.31", "127.32"}
            with pytest.raises(NotDone, match="2 crowds"), crowd.claimed_network():
                pass
        with crowd.claimed_network() as again:
            assert again == other


@pytest.mark.fast
def test_a_process_is_not_idle_while_its_grandchild_works() -> None:
    """A hook script of the previous command must not run during the next timed one."""
    script = "sh -c 'echo $$; while :; do :; done'; exec sleep 600"
    with subprocess.Popen(["sh", "-c", script], stdout=subprocess.PIPE, text=True) as parent:
        assert parent.stdout
        worker = int(parent.stdout.readline())
        try:
            assert worker in kernel.with_descendants([os.getpid()])
            wait_for("work is seen", lambda: not kernel.are_idle([parent.pid], 0.05, 0.001), 60)
            os.kill(worker, signal.SIGKILL)
            wait_for("the rest is seen", lambda: kernel.are_idle([parent.pid], 0.05, 0.001), 60)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.kill(worker, signal.SIGKILL)
            parent.kill()


@pytest.mark.fast
def test_the_benchmark_installs_only_what_its_options_use() -> None:
    assert needs.of_benchmark(["peers", "--peers", "10,100"]) == (needs.GLUSTERFS, "test", ())
    assert "nft" in needs.of_benchmark(["peers", "--glusterd"]).programs
    assert "git" in needs.of_benchmark(["peers", "--against=1.2.0"]).programs
    assert needs.of_benchmark(["peers", "--write-docs"]).extra == "dev"
    assert needs.of_benchmark(["integrity"]) is needs.EVERYTHING


@pytest.mark.system  # It needs nft.
def test_more_glusterds_than_the_machine_can_hold_are_refused_before_anything_is_started(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    for module in (namespaces, theirs):
        monkeypatch.setattr(module, "why_not", lambda: None)
    assert "glusterds need about" in (rivals.why_not(10_000_000) or "")
    assert rivals.why_not(3) is None


@pytest.mark.fast
def test_the_report_takes_each_figure_from_the_series_with_the_most_sizes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(report, "RESULTS", tmp_path)
    same = {"commit": "c", "machine": "m", "date": "d", "version": "10.3", "per_process": 1}
    series = [
        ("peers", (10, 1000), [], {"create_ms": 7.0, "catch_up_s": 2.0}),
        ("peers", (10, 100, 1000), ["behind"], {"create_ms": 20.0}),
        ("glusterd", (3, 32), [], {"create_ms": 400.0}),
    ]
    for name, sizes, left_out, figures in series:
        for size in sizes:
            found = same | figures | {"name": name, "peers": size, "left_out": left_out}
            peers_report.result_path(name, size, left_out).write_text(json.dumps(found))
    lines = peers_report.section().splitlines()
    assert [line for line in lines if line.startswith(("| create", "| catching"))] == [
        "| create, ms | 20 | 20 | 20 |",
        "| catching up on 10,000 missed changes, s | 2 | 2 |",
        "| create, ms | 400 | 400 |",
    ]
    assert any("--peers 10,100,1000 --skip behind --write-docs" in line for line in lines)


@pytest.mark.real
@pytest.mark.timeout(120)
@long_only
def test_a_run_stopped_by_a_signal_reports_its_results_and_cleans_up(tmp_path: Path) -> None:
    words = ["peers", "--peers", "3", "--only", "rest", "--json", "--folder", str(tmp_path)]
    process = subprocess.Popen(
        [sys.executable, "-m", "bench", *words],
        cwd=ROOT,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    assert process.stderr
    try:
        output = "".join(iter_until(process.stderr, "experiment: rest"))
        process.send_signal(signal.SIGTERM)
        out, err = process.communicate(timeout=60)
    finally:
        process.kill()
    assert process.returncode == 1, output + err
    found = json.loads(out.splitlines()[-1])
    assert "SIGTERM" in found["failed"] and found["form_s"] > 0 and "idle_cores" not in found
    assert not os.listdir(tmp_path)
    assert not left_of(tmp_path)


@pytest.mark.real
@long_only
def test_a_run_stopped_before_its_daemons_are_forked_leaves_nothing_behind(tmp_path: Path) -> None:
    """Leftovers would block the next run, which uses the same addresses."""
    command = [
        sys.executable,
        "-m",
        "bench",
        "peers",
        "--peers",
        "3",
        "--only",
        "lists",
        "--folder",
        str(tmp_path),
    ]
    process = subprocess.Popen(
        command, cwd=ROOT, stderr=subprocess.PIPE, text=True, stdin=subprocess.DEVNULL
    )
    try:
        wait_for("the first process warms up", lambda: list(tmp_path.glob("*/p/warm/*")), 60, 0.01)
        process.send_signal(signal.SIGINT)
        _, err = process.communicate(timeout=60)
    finally:
        process.kill()
    assert process.returncode == 1 and "SIGINT" in err and "experiment" not in err
    assert not os.listdir(tmp_path) and not left_of(tmp_path)
    assert not Path(f"/dev/shm/gd2raft-bench-{process.pid}").exists()


@pytest.mark.real
@pytest.mark.timeout(900)
@long_only
def test_a_peer_of_a_wider_volume_needs_no_more_connections_or_threads(tmp_path: Path) -> None:
    words = ["peers", "--wide", "--peers", "6,12", "--rest-seconds", "5", "--json"]
    command = [sys.executable, "-m", "bench", *words, "--folder", str(tmp_path)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=850)
    assert done.returncode == 0, done.stderr[-3000:]
    ratios = json.loads(done.stdout.splitlines()[-1])["large_over_small"]
    assert ratios.keys() == wide_sizes.RATIOS.keys()
    assert ratios["connections"] < 1.3 and ratios["threads"] < 1.3
    assert not os.listdir(tmp_path) and not left_of(tmp_path)


def test_unknown_experiment_names_are_refused(
    capsys: pytest.CaptureFixture[str],
) -> None:
    with pytest.raises(SystemExit):
        run.main(["--skip", "rest,strom"])
    assert "'strom' is none of start, form, memory" in capsys.readouterr().err


@pytest.mark.real
@pytest.mark.timeout(300)
def test_a_small_pool_goes_through_the_experiments_and_nothing_is_left_behind(
    tmp_path: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    scripts = tmp_path_factory.mktemp("hooks")
    (scripts / "1/delete/pre").mkdir(parents=True)
    (scripts / "1/delete/pre/S10nothing").write_text("#!/bin/sh\n")
    (scripts / "1/delete/pre/S10nothing").chmod(0o755)
    size, experiments = 4, "memory,commands,hosting"
    figures = ["form_s", "memory_gib", "create_ms", "start_ms", "delete_ms"]
    if LONG:
        size, experiments = 7, f"{experiments},leader,tenth,storm"
        figures += ["leader_kill_s", "restart_all_s"]
    command = [
        *bench_with("peers.experiments", None if LONG else scripts, COMMANDS=3 if LONG else 1),
        "peers",
        "--peers",
        str(size),
        "--only",
        experiments,
        "--json",
        "--folder",
        str(tmp_path),
    ]
    done = subprocess.run(
        command, cwd=ROOT, capture_output=True, text=True, timeout=280, stdin=subprocess.DEVNULL
    )
    assert done.returncode == 0, done.stderr[-2000:]
    found = json.loads(done.stdout.splitlines()[-1])
    assert (found["name"], found["peers"]) == ("peers", size)
    assert all(found[name] > 0 for name in figures)
    assert found["load"]["create"]["hosts_cpu_ms"] > 0 and "unplanned_elections" in found
    # Four of the messages ask the two other peers what their bricks hold, because of `force`.
    assert found["messages_per_create"] <= 16, "only the peers of the bricks are asked"
    on_leader = [
        found[f"messages_per_{what}_on_leader"] for what in ("create", "start", "set", "delete")
    ]
    # The option changes the clients' graph, so the hosts are first asked for open files.
    # After a create, they are asked for the mount options of the bricks.
    assert on_leader == [16, 12, 8, 8], (
        "as among three peers: the leader talks to the two other hosts"
    )
    for name in ("messages_per_join", "bytes_per_join", "messages_per_delete", "bytes_per_delete"):
        assert sum(found[f"{name}_by_peer"]) == pytest.approx(found[name], rel=0.02), name
    assert not os.listdir(tmp_path)
    assert not left_of(tmp_path)


@pytest.mark.fast
def test_two_sizes_give_the_ratios_that_both_measured_and_hide_no_failure() -> None:
    small = {"join_ms": 10, "unplanned_elections": 1, "failed": "why"}
    found = combined([small, {"join_ms": 25, "set_ms": 3, "unplanned_elections": 2}])
    assert found["large_over_small"] == {"join": 2.5}
    assert (found["unplanned_elections"], found["failed"]) == (3, "why")


@pytest.mark.fast
def test_an_unknown_commit_is_refused_before_anything_is_measured(capsys) -> None:
    assert against.compare(argparse.Namespace(against="no-such-commit")) == 1
    assert "cannot read commit no-such-commit" in capsys.readouterr().err


@pytest.mark.real
@pytest.mark.timeout(600)
@long_only
def test_a_small_pool_is_compared_with_an_earlier_commit() -> None:
    command = [
        sys.executable,
        "-m",
        "bench",
        "peers",
        "--against",
        "HEAD",
        "--peers",
        "8",
        "--json",
    ]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True)
    found = json.loads(done.stdout.splitlines()[-1])
    ratios = {name: found[name] / found["theirs"][name] for name in against.ROWS}
    assert found["ours_over_theirs"] == ratios and min(ratios.values()) > 0


@pytest.mark.real
@pytest.mark.timeout(300)
@long_only
def test_three_real_glusterds_are_measured_by_the_same_bench_and_nothing_is_left_behind(
    tmp_path: Path,
) -> None:
    before = [(rivals.NEIGHBOURS / name).read_text() for name in rivals.THRESHOLDS]
    words = [
        "peers",
        "--glusterd",
        "--peers",
        "3",
        "--only",
        "memory,commands,lists",
        "--json",
        "--folder",
        str(tmp_path),
    ]
    done = subprocess.run(
        [*bench_with("peers.rivals", COMMANDS=1, REST_S=2.0, AFTER_S=0.5), *words],
        cwd=ROOT,
        capture_output=True,
        text=True,
        timeout=280,
        stdin=subprocess.DEVNULL,
    )
    assert done.returncode == 0, done.stderr[-2000:]
    found = json.loads(done.stdout.splitlines()[-1])
    assert (found["name"], found["peers"], found["heal_daemons"]) == ("glusterd", 3, 3)
    commands = [
        f"{kind}_{what}"
        for kind in ("packets_per", "bytes_per", "cpu_ms_per")
        for what in ("create", "start", "set", "stop", "delete")
    ]
    assert all(
        found[name] > 0
        for name in (
            "form_s",
            "memory_gib",
            "join_ms",
            "packets_per_join",
            "peer_list_ms",
            "create_ms",
            *commands,
        )
    )
    assert found["join_everywhere_ms"] >= found["join_ms"] and found["stop_ms"] > 1000, (
        "glusterd sleeps in a stop"
    )
    assert before == [(rivals.NEIGHBOURS / name).read_text() for name in rivals.THRESHOLDS]
    assert not os.listdir(tmp_path)
    assert not left_of(tmp_path)


def measured(*command: str) -> dict:
    done = subprocess.run(
        [*command, "--json"], cwd=ROOT, capture_output=True, text=True, timeout=280
    )
    assert done.returncode == 0, done.stderr[-2000:]
    return json.loads(done.stdout.splitlines()[-1])


@pytest.mark.real
@pytest.mark.timeout(300)
@long_only
def test_the_pages_of_many_volumes_are_checked_and_timed(tmp_path: Path) -> None:
    short = bench_with(
        "resources.many_volumes",
        ROUNDS=1,
        ASKED=2,
        PAGE=2,
        SETTLED_S=0,
        FEW=1,
        COMMANDS=1,
        IDLE_S=1,
    )
    found = measured(*short, "volumes", "--volumes", "5", "--folder", str(tmp_path))
    assert min(found["volume info V, ms"]) > 0 and max(found["memory after it (RSS), MB"]) < 150
    many, few = found["create, CPU ms"]
    assert found["many_over_few"]["create"] == many / few


@pytest.mark.real
@pytest.mark.timeout(300)
@long_only
def test_commands_and_idle_daemons_are_measured_among_started_volumes(tmp_path: Path) -> None:
    short = bench_with("resources.many_volumes", FEW_STARTED=1, LIVES=1, REST_S=0, HEALTH_CHECK_S=1)
    found = measured(*short, "volumes", "--started", "--volumes", "2", "--folder", str(tmp_path))
    assert min(found["idle_percent"], *found["stop, CPU ms"], *found["volume start, ms"]) > 0


def bench_with(module: str, scripts: Path | None = None, **constants: float) -> list[str]:
    """Return a `python -m bench` command with fewer rounds and shorter pauses.

    `scripts` replaces the machine's hook scripts, which cost more than the commands.
    """
    altered = f"import runpy, bench.{module} as m; vars(m).update({constants})"
    if scripts:
        altered += f"; from bench.crowd import crowd; crowd.SCRIPTS = crowd.Path({str(scripts)!r})"
    return [sys.executable, "-c", f"{altered}; runpy.run_module('bench', run_name='__main__')"]


def iter_until(lines: Iterable[str], word: str) -> Iterator[str]:
    """Read lines up to the first that contains the word, or to the end."""
    for line in lines:
        yield line
        if word in line:
            return


def left_of(directory: Path) -> list[Path]:
    """List the processes that have the directory in their command line."""
    found = []
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):  # The process may have exited meanwhile.
            if str(directory).encode() in path.read_bytes():
                found.append(path)
    return found
