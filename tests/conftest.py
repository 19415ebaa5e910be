"""The one rule for tests marked `real`: they run when this machine can run them, and say why when
it can't.

On a developer's machine that is a skip with the reason. In CI (CI=true) it is a failure: there, a
skip would hide that the main job was never tried. Fixtures belong beside the tests that use them,
not here.
"""

from __future__ import annotations

import gc
import os
import shutil
import signal
import sys
from pathlib import Path

import hypothesis
import pytest
import structlog
from _pytest.runner import runtestprotocol

# Debian keeps glusterfsd and mount.glusterfs where a plain user's PATH does not look.
SYSTEM_PATH = "/usr/local/sbin:/usr/sbin:/sbin"


def lacking_for_real() -> list[str]:
    """What a test with daemons, bricks and mounts needs and this machine lacks, in words."""
    path = f"{os.environ.get('PATH', '')}:{SYSTEM_PATH}"
    lacks = []
    if os.geteuid() != 0:
        lacks.append("root (trusted.* attributes and mounts)")
    if not Path("/dev/fuse").exists():
        lacks.append("/dev/fuse")
    if shutil.which("glusterfsd", path=path) is None:
        lacks.append("glusterfsd (Debian: glusterfs-server)")
    return lacks


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--every-order",
        action="store_true",
        help="upgrade pools of three and five peers in every order (tests/e2e/test_e2e_upgrade.py)",
    )


def pytest_configure(config: pytest.Config) -> None:
    # Many containers set this. Every run would compile all tests, and every program its imports.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    sys.dont_write_bytecode = False
    gc.set_threshold(50_000)
    # The real glusterd runs this Python program dozens of times at each start: bench/namespaces.py.
    os.environ.setdefault("GD2_WITHOUT_GSYNCD", "1")
    hypothesis.settings.register_profile(
        "shared cores", deadline=None, suppress_health_check=[hypothesis.HealthCheck.too_slow]
    )
    hypothesis.settings.load_profile("shared cores")
    os.environ["PATH"] = f"{os.environ.get('PATH', '')}:{SYSTEM_PATH}"
    # from a shell script with `&`: what the tests start would ignore it too
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    plain = structlog.dev.ConsoleRenderer(
        colors=False, exception_formatter=structlog.dev.plain_traceback
    )
    structlog.configure(
        [*structlog.get_config()["processors"][:-1], plain]
    )  # rich ones, with every variable, hold up an event loop for seconds


def pytest_collection_finish() -> None:
    gc.freeze()  # modules and tests stay: no collection needs to look through them


def pytest_runtest_setup(item: pytest.Item) -> None:
    if item.get_closest_marker("real") is None:
        return
    lacks = lacking_for_real()
    if not lacks:
        return
    reason = f"a real test, and this machine lacks: {', '.join(lacks)}"
    if os.environ.get("CI", "").lower() in ("true", "1"):
        pytest.fail(f"{reason} (CI may not skip it)", pytrace=False)
    pytest.skip(reason)


def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> bool | None:
    """In CI a real test that fails is run once more: it shares two cores, ports and daemons with
    others. What failed twice fails; what failed once is named in the summary, because it has to be
    looked at too."""
    if (
        os.environ.get("CI", "").lower() not in ("true", "1")
        or item.get_closest_marker("real") is None
    ):
        return None
    item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    reports = runtestprotocol(item, nextitem=nextitem, log=False)
    if any(report.failed for report in reports) and not lacking_for_real():
        first = next(report.longreprtext for report in reports if report.failed)
        item._initrequest()  # type: ignore[attr-defined]
        reports = runtestprotocol(item, nextitem=nextitem, log=False)
        for report in reports:
            report.user_properties.append(("failed once", first[-1500:]))
    for report in reports:
        item.ihook.pytest_runtest_logreport(report=report)
    item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    return True


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    for report in terminalreporter.stats.get("passed", []):
        for name, text in report.user_properties if report.when == "call" else ():
            if name == "failed once":
                terminalreporter.write_line(f"FAILED ONCE, then passed: {report.nodeid}")
                terminalreporter.write_line("    " + str(text).strip().replace("\n", "\n    "))
