"""`gd2raft`: reads the configuration, starts the daemon, says in one line why it can't."""

from __future__ import annotations

import gc
import sys

from gd2raft.config import ConfigError, load

SWITCH_S = 0.001
"""A thread whose fsync has ended waits at most so long for a busy event loop (Python's default is 5
ms, and a commit waits with it).
"""


def main(arguments: list[str] | None = None) -> int:
    """`gd2raft offline ...` works on a stopped one (recovery/cli.py), `gd2raft takeover ...` on a peer
    of glusterd (takeover/cli.py).

    Exit status: 0 stopped, 1 could not start or the disk failed, 2 usage or configuration.
    """
    arguments = sys.argv[1:] if arguments is None else arguments
    if arguments[:1] == ["offline"]:
        from gd2raft.recovery.cli import main as offline

        return offline(arguments[1:])
    if arguments[:1] == ["takeover"]:
        from gd2raft.takeover.cli import main as takeover

        return takeover(arguments[1:])
    try:
        config, warnings = load(arguments)
    except ConfigError as error:
        print(f"gd2raft: {error}", file=sys.stderr)
        return 2
    # until the daemon is up: nearly all that is made before stays, and looking through it for
    # garbage takes a tenth of a start
    gc.disable()
    import gd2raft.daemon.lean_imports  # noqa: F401, I001  (before the others: it keeps their imports small)

    import structlog

    from gd2raft.daemon import event_loop
    from gd2raft.daemon.daemon import Daemon
    from gd2raft.daemon.logs import set_up
    from gd2raft.daemon.start import CantStart
    from gd2raft.takeover.first_start import refusal

    if why := refusal(config):
        print(f"gd2raft: {why}", file=sys.stderr)
        return 2
    set_up(config.logdir, config.logfile, config.loglevel)
    log = structlog.get_logger("gd2raft")
    for warning in warnings:
        log.warning("a setting of the configuration needs attention", warning=warning)
    sys.setswitchinterval(SWITCH_S)
    try:
        event_loop.run(Daemon(config).run())
    except CantStart as error:
        log.error("the daemon exits with an error", why=str(error))
        print(f"gd2raft: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
