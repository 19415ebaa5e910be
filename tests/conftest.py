"""Configures every test run: the process, the order of the tests, and the tests marked `real`.

A `real` test is skipped on a machine that cannot run it. In CI (CI=true) it fails instead, because
a skip would hide that the main job was never tested. The tiers are defined in tiers.py. Other
fixtures belong beside the tests that use them.
"""

import contextlib
import fcntl
import gc
import logging
import os
import random
import shutil
import signal
import sys
from collections.abc import Generator, Iterator
from pathlib import Path

import durations
import hypothesis
import psutil
import pytest
import recording
import structlog
import tiers
from _pytest.nodes import coerce_node_id
lazy from kit import daemon_logs  # pytest must first be told to rewrite the kit's assertions.

from bench import debian
from bench.rig import namespaces
from gd2raft.daemon import safe_decoding

pytest.register_assert_rewrite(
    "kit", *(kit.stem for kit in Path(__file__).parent.glob("*/*_kit.py"))
)

# Debian keeps glusterfsd and mount.glusterfs where a plain user's PATH does not look.
SYSTEM_PATH = "/usr/local/sbin:/usr/sbin:/sbin"
SLOW_GROUP_S = 30.0


def lacking_for_real() -> list[str]:
    """Return what this machine lacks for bricks and mounts, apart from root."""
    path = f"{os.environ.get('PATH', '')}:{SYSTEM_PATH}"
    lacks = []
    if not Path("/dev/fuse").exists():
        lacks.append("/dev/fuse")
    if shutil.which("glusterfsd", path=path) is None:
        lacks.append("glusterfsd (Debian: glusterfs-server)")
    return lacks


def pytest_addoption(parser: pytest.Parser, pluginmanager: pytest.PytestPluginManager) -> None:
    pluginmanager.register(tiers)
    pluginmanager.register(recording)
    pluginmanager.register(durations)
    parser.addoption(
        "--debian", type=int, choices=(12, 13), help="use that release's GlusterFS (10.3 or 11.1)"
    )


@pytest.hookimpl(tryfirst=True)
def pytest_cmdline_main(config: pytest.Config) -> None:
    """Start again in the Debian release that was asked for, before any worker exists."""
    release = config.getoption("debian")
    if release in (None, debian.running()):
        return
    # pytest has redirected the standard streams, which the new process would inherit.
    config.pluginmanager.getplugin("capturemanager").stop_global_capturing()
    os.environ["PATH"] = f"{os.environ.get('PATH', '')}:{SYSTEM_PATH}"
    try:
        debian.restart_in(release, [sys.executable, "-m", "pytest", *config.invocation_params.args])
    except debian.DebianError as error:
        raise pytest.UsageError(str(error)) from error


def pytest_configure(config: pytest.Config) -> None:
    # A context that the developer saved with `gd2 login` must never send a test to a real pool.
    os.environ["GD2_CONTEXT"] = "local"
    # Many containers set this variable. Every worker would then compile all tests, and every
    # program its imports.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    sys.dont_write_bytecode = False
    namespaces.BEFORE_REMOVAL[:] = [daemon_logs.check_rig]
    gc.set_threshold(50_000)
    safe_decoding.install()  # Tests run parts of the daemon, with their threads, in this process.
    # Linux shares the CPU among sessions (autogroup, sched(7)), and every daemon and brick is a
    # session. All workers together would get only as much as a single brick.
    if hasattr(config, "workerinput"):
        os.setsid()
    # The real glusterd runs this Python program dozens of times at each start: bench/rig/namespaces.py.
    os.environ.setdefault("GD2_WITHOUT_GSYNCD", "1")
    hypothesis.settings.register_profile(
        "shared cores",
        deadline=None,
        suppress_health_check=[hypothesis.HealthCheck.too_slow],
        derandomize=not os.environ.get("GD2_LONG"),
    )
    hypothesis.settings.load_profile("shared cores")
    os.environ["PATH"] = f"{os.environ.get('PATH', '')}:{SYSTEM_PATH}"
    # A shell's `&` ignores SIGINT, and children would inherit that.
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    plain = structlog.dev.ConsoleRenderer(
        colors=False, exception_formatter=structlog.dev.plain_traceback
    )
    structlog.configure(
        [*structlog.get_config()["processors"][:-1], plain]
    )  # Rich tracebacks block an event loop for seconds.


@pytest.hookimpl(tryfirst=True)
def pytest_sessionfinish(session: pytest.Session, exitstatus: int) -> None:
    """Pass Ctrl-C on to the workers' sessions, so that they stop what they have started."""
    if exitstatus == pytest.ExitCode.INTERRUPTED and session.config.pluginmanager.has_plugin(
        "dsession"
    ):
        for worker in psutil.Process().children():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(worker.pid, signal.SIGINT)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector) -> Generator[None, object, object]:
    """Let one worker at a time import a test file, so that only the first has to compile it."""
    if not isinstance(collector, pytest.Module):
        return (yield)
    with collector.path.open() as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        return (yield)


def pytest_collection_finish() -> None:
    gc.freeze()  # modules and tests stay: no collection needs to look through them


@pytest.hookimpl(tryfirst=True)  # before pytest-xdist reads the groups
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    tiers.select(config, items)
    if config.getoption("loadgroup", False):
        order_for_workers(items, durations.read(config.rootpath))


def order_for_workers(items: list[pytest.Item], stored: dict[str, float]) -> None:
    """Group and order the tests for `--dist=loadgroup`, where a free worker takes the next group.

    A group is a file, so that its fixtures are built once, or one real test that shares nothing.
    Each kind of group runs from its slowest to its fastest, so that no worker is left alone at the
    end. Slow groups are spread among the others, because their daemons would starve together.
    """
    groups: dict[str, list[pytest.Item]] = {}
    for item in items:
        name = _shared_group(item)
        if name:
            # as the mark xdist_group would: pytest-xdist 3.8 writes where pytest 9.2 doesn't read
            item._id = coerce_node_id(f"{item.nodeid}@{name}")
            assert item.nodeid.endswith(f"@{name}"), "pytest keeps a test's id elsewhere now"
        groups.setdefault(name or item.nodeid, []).append(item)

    def expected_s(group: list[pytest.Item]) -> float:
        return sum(durations.expected_s(item, stored) for item in group)

    shuffled = random.Random(0).sample(list(groups.values()), len(groups))
    slow, other, fast = [], [], []
    for group in sorted(shuffled, key=expected_s, reverse=True):
        if expected_s(group) > SLOW_GROUP_S:
            slow.append(group)
        elif all(item.get_closest_marker("fast") for item in group):
            fast.append(group)
        else:
            other.append(group)
    places = [
        (begin + (end - begin) * number / len(kind), group)
        for kind, begin, end in ((slow, 0.0, 0.55), (other, 0.0, 0.8), (fast, 0.7, 1.0))
        for number, group in enumerate(kind)
    ]
    items[:] = [item for _, group in sorted(places, key=lambda place: place[0]) for item in group]


def _shared_group(item: pytest.Item) -> str:
    """Return the name of the test's group, or "" if it is alone.

    The busy tests form one group, because several guests at once starve the daemons of other tests.
    """
    if item.get_closest_marker("busy") and item.get_closest_marker("long"):
        return "busy"
    if item.get_closest_marker("real") is None or _shares_a_fixture(item):
        return f"{item.path.parent.name}.{item.path.stem}"
    return ""


def _shares_a_fixture(item: pytest.Item) -> bool:
    """Return whether the test uses a shared fixture of ours. pytest's own have no `baseid`."""
    fixtures = item._fixtureinfo.name2fixturedefs.values()  # type: ignore[attr-defined]
    return any(found[-1].scope != "function" and found[-1].baseid for found in fixtures)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call() -> Generator[None]:
    """Fail a test whose daemons have logged an internal error, also if it has failed already."""
    try:
        return (yield)
    finally:
        daemon_logs.check()


@pytest.fixture(autouse=True)
def restore_logging() -> Iterator[None]:
    """Undo a test's changes to logging, which the main functions of our programs configure."""
    root, config = logging.getLogger(), structlog.get_config()
    level, handlers = root.level, list(root.handlers)
    yield
    structlog.configure(**config)
    root.setLevel(level)
    root.handlers[:] = handlers


def pytest_runtest_setup(item: pytest.Item) -> None:
    real = item.get_closest_marker("real")
    if (real or item.get_closest_marker("root")) and os.geteuid() != 0:
        reason = "they need root"
    elif real and (lacks := lacking_for_real()):
        reason = f"real bricks and mounts need {' and '.join(lacks)}"
    else:
        return
    if os.environ.get("CI", "").lower() in ("true", "1"):
        pytest.fail(f"{reason} (CI may not skip it)", pytrace=False)
    pytest.skip(reason)
