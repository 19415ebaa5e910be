"""The `gd2raft` command: reads the configuration and runs the daemon, or explains why it cannot."""

import contextlib
import gc
import sys
from collections.abc import Callable
from pathlib import Path

lazy import structlog

from gd2raft.config import Config, ConfigError, load
lazy from gd2raft.daemon import container, event_loop, missing_extensions
lazy from gd2raft.daemon.daemon import Daemon
lazy from gd2raft.daemon.logs import DRAIN_S, set_up
lazy from gd2raft.daemon.start import CantStart
lazy from gd2raft.gluster.glusterd_files.removal import main as remove_glusterd_files
lazy from gd2raft.process.stop_all import main as stop_processes
lazy from gd2raft.recovery.cli import main as offline
lazy from gd2raft.takeover import in_place
lazy from gd2raft.takeover.cli import main as takeover
lazy from gd2raft.takeover.first_start import refusal
lazy from gd2raft.takeover.in_place import upgrade_guard
lazy from gd2raft.takeover.removal import main as prepare_removal

SWITCH_S = 0.0001
"""Python's thread switch interval, which is 5 ms by default.

A thread that has finished an fsync waits up to this long for a busy event loop, and so does the
commit. The loop waits this long after each system call while a thread computes a large read or a
log snapshot, and one round of the loop can have hundreds of such calls.
"""


def main(arguments: list[str] | None = None) -> int:
    """Run the daemon, or delegate a subcommand such as `offline` to its module.

    The exit status is 0 after a normal stop, 1 if the start or the disk failed, and 2 for a usage
    or configuration error.
    """
    arguments = sys.argv[1:] if arguments is None else arguments
    if arguments[:1] == ["offline"]:
        return offline(arguments[1:])
    if arguments[:1] == ["takeover"]:
        return takeover(arguments[1:])
    if arguments[:1] == ["stop-processes"]:
        return stop_processes(arguments[1:])
    if arguments[:1] == ["remove-glusterd-files"]:
        return remove_glusterd_files(arguments[1:])
    if arguments[:1] == ["prepare-removal"]:
        return prepare_removal(arguments[1:])
    if arguments[:1] == ["upgrade-guard"]:
        return upgrade_guard(arguments[1:])
    if arguments[:1] == ["check-extensions"]:
        return missing_extensions.main(arguments[1:])
    in_container = arguments[:1] == ["container"]
    try:
        config, warnings = load(arguments[1:] if in_container else arguments)
    except ConfigError as error:
        print(f"gd2raft: {error}", file=sys.stderr)
        return 2
    if in_container:
        return container.run(config.state, lambda on_ready: serve(config, warnings, on_ready))
    return serve(config, warnings)


def serve(
    config: Config,
    warnings: list[str],
    on_ready: Callable[[], None] = lambda: None,
    pid_file: Path | None = None,
) -> int:
    """Run the daemon until it stops, and return the exit status."""
    # Disable garbage collection until the daemon is up. Nearly everything created before then is
    # permanent, and scanning it would take a tenth of the startup time.
    gc.disable()
    import gd2raft.daemon.lean_imports  # noqa: F401  (before the others: it keeps their imports small)

    if why := refusal(config) or missing_extensions.refusal():
        print(f"gd2raft: {why}", file=sys.stderr)
        return 2
    log_stream = set_up(config.logdir, config.logfile, config.loglevel)
    log = structlog.get_logger("gd2raft")
    for warning in warnings:
        log.warning(
            "a configuration setting needs attention; see the `warning` field", warning=warning
        )
    sys.setswitchinterval(SWITCH_S)
    until_exit = contextlib.ExitStack()
    take_glusterds_place = in_place.take  # This imports it before the event loop runs.

    def ready() -> None:
        take_glusterds_place(config, pid_file, until_exit, daemon.pool)
        on_ready()

    try:
        with until_exit:
            daemon = Daemon(config, ready)
            event_loop.run(daemon.run())
    except CantStart as error:
        log.error(
            "the daemon is exiting with an error; fix the cause in the `why` field, and start it "
            "again",
            why=str(error),
        )
        log_stream.drain(DRAIN_S)  # The reason is the last line of stderr.
        print(f"gd2raft: {error}", file=sys.stderr)
        return 1
    finally:
        log_stream.drain(DRAIN_S)
    return 0


if __name__ == "__main__":
    sys.exit(main())
