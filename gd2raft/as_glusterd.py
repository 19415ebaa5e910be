"""The `gd2raft-glusterd` command, which starts the daemon with glusterd's command line.

It is for init scripts and containers. Like glusterd, it reads glusterd.vol, moves to the
background, returns when the daemon serves requests, and writes a pid file.
"""

import argparse
import contextlib
import fcntl
import os
import sys
import time
from collections.abc import Callable, Mapping
from pathlib import Path

from gd2raft import __version__
from gd2raft.config import SERVICE_CONFIG, Config, ConfigError, default_of, load
from gd2raft.core.glusterd.workdir import LOGDIR, WORKDIR
from gd2raft.daemon import process_name
from gd2raft.gluster.glusterd_directory import DirectoryError
from gd2raft.main import serve
from gd2raft.takeover import settings
from gd2raft.takeover.in_place import PID_FILE
from gd2raft.takeover.services import VOLFILE

RUN_OPTION, LOG_OPTION = "run-directory", "logging-directory"
LEVELS = {"CRITICAL": "ERROR", "NONE": "ERROR"}
PREDECESSOR_S, POLL_S = 5.0, 0.05
"""Scripts start glusterd right after they signal the previous one, which needs a moment to exit."""
READY = "\0"


def main(arguments: list[str] | None = None) -> int:
    """Return 0 when the daemon is ready, 1 if it cannot start, and 2 for a usage error."""
    asked, ignored = parser().parse_known_args(arguments)
    try:
        options = settings.read(asked.volfile)
        config, warnings = configuration(asked, options)
    except (ConfigError, DirectoryError, OSError) as error:
        print(f"gd2raft-glusterd: {error}", file=sys.stderr)
        return 2
    if ignored:
        warnings.append(f"these arguments have no effect in gd2raft: {' '.join(ignored)}")
    process_name.become_glusterd()
    if asked.no_daemon or asked.debug:
        return _run(config, warnings, asked, lambda: None)
    return _in_background(lambda ready: _run(config, warnings, asked, ready))


def parser() -> argparse.ArgumentParser:
    made = argparse.ArgumentParser(
        prog="gd2raft-glusterd",
        description="Start gd2raft with glusterd's command line.",
        epilog="glusterd's other options are accepted, and the log lists them as having no effect.",
        allow_abbrev=False,
    )
    add = made.add_argument
    add("-V", "--version", action="version", version=f"gd2raft {__version__}")
    add("-N", "--no-daemon", action="store_true", help="stay in the foreground")
    add("--debug", action="store_true", help="stay in the foreground and log everything to stderr")
    add("-p", "--pid-file", type=_absolute, default=PID_FILE, help=f"pid file [{PID_FILE}]")
    add("-f", "--volfile", type=_absolute, default=VOLFILE, help=f"glusterd's settings [{VOLFILE}]")
    add("-l", "--log-file", help="log file; '-' means stderr")
    add("-L", "--log-level", type=str.upper, help="DEBUG, INFO, WARNING or ERROR [INFO]")
    add("--global-threading", action="store_true", help="run services with a global thread pool")
    add(
        "--xlator-option",
        type=_option,
        action="append",
        default=[],
        metavar="management.OPTION=VALUE",
        help="override an option of the volfile",
    )
    return made


def _absolute(text: str) -> Path:
    return Path(os.path.abspath(text))


def _option(text: str) -> tuple[str, str]:
    name, equals, value = text.partition("=")
    if not equals or "." not in name:
        raise argparse.ArgumentTypeError(f"{text!r} must have the form management.OPTION=VALUE")
    return name.partition(".")[2], value


def configuration(
    asked: argparse.Namespace, in_volfile: Mapping[str, str]
) -> tuple[Config, list[str]]:
    """Return the configuration and its warnings. Raises ConfigError or DirectoryError.

    The command line overrides the service's configuration file, which overrides the volfile.
    """
    options = {**in_volfile, **dict(asked.xlator_option)}
    if "upgrade" in options:
        raise ConfigError(
            "the option `upgrade` is not needed, because gd2raft generates volfiles on request; "
            "start the daemon without it"
        )
    before = settings.keys(in_volfile)
    flags = {
        key: value for key, value in settings.keys(options).items() if before.get(key) != value
    }
    flags |= _directories(options)
    if level := "DEBUG" if asked.debug else asked.log_level:
        flags["loglevel"] = LEVELS.get(level, level)
    if file := "-" if asked.debug else asked.log_file:
        flags["logfile"] = file if file == "-" else os.path.abspath(file)
    if asked.global_threading:
        flags["globalthreading"] = "true"
    config, warnings = load([f"--{key}={value}" for key, value in flags.items()])
    return settings.applied(config, options), warnings


def _directories(options: Mapping[str, str]) -> dict[str, str]:
    """Return the keys that place the daemon's files.

    Where gd2raft's service is installed, this is the same daemon as the service. Otherwise, its
    state and logs are in glusterd's directories, which are the ones that a container preserves.
    """
    workdir = os.path.abspath(settings.workdir(options))
    logdir = os.path.abspath(options.get(LOG_OPTION, LOGDIR))
    usual_state = Path(default_of("localstatedir"))
    found = {"glusterdworkdir": workdir, "glusterdlogdir": logdir}
    if RUN_OPTION in options:
        found["glusterdrundir"] = os.path.abspath(options[RUN_OPTION])
    if workdir == WORKDIR and os.path.exists(SERVICE_CONFIG):
        return found | {"config": SERVICE_CONFIG}
    if workdir == WORKDIR and usual_state.is_dir() and not usual_state.is_symlink():
        return found | {"localstatedir": str(usual_state)}
    found |= {"localstatedir": f"{workdir}/gd2raft", "logdir": logdir, "logfile": "glusterd.log"}
    if workdir != WORKDIR:  # The machine may have several daemons.
        found["rundir"] = f"{workdir}/gd2raft-run"
    return found


def _run(
    config: Config, warnings: list[str], asked: argparse.Namespace, ready: Callable[[], None]
) -> int:
    def on_ready() -> None:
        if config.localstatedir == f"{WORKDIR}/gd2raft":
            with contextlib.suppress(OSError):  # `gd2` looks for its secret in the usual place.
                Path(default_of("localstatedir")).symlink_to(config.localstatedir)
        ready()

    _await_predecessor(config.state / "lock")
    return serve(config, warnings, on_ready, asked.pid_file)


def _await_predecessor(lock: Path) -> None:
    deadline = time.monotonic() + PREDECESSOR_S
    with contextlib.suppress(OSError), open(lock, "rb") as file:
        while time.monotonic() < deadline:
            with contextlib.suppress(BlockingIOError):
                return fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            time.sleep(POLL_S)
    return None


def _in_background(run: Callable[[Callable[[], None]], int]) -> int:
    """Run the daemon in a new session. Its messages reach our stderr until it is ready."""
    reading, writing = os.pipe()
    if child := os.fork():
        os.close(writing)
        with open(reading, errors="replace") as messages:
            text = messages.read()
        sys.stderr.write(text.removesuffix(READY))
        if text.endswith(READY):
            return 0
        return max(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), 1)
    os.close(reading)
    os.setsid()
    os.chdir("/")
    nowhere = os.open(os.devnull, os.O_RDWR)
    for descriptor in (0, 1, 2):
        os.dup2(nowhere, descriptor)
    os.close(nowhere)
    usual, sys.stderr = sys.stderr, open(writing, "w", errors="backslashreplace")  # noqa: SIM115

    def ready() -> None:
        pipe, sys.stderr = sys.stderr, usual
        with contextlib.suppress(OSError), pipe:  # The caller may have stopped waiting.
            pipe.write(READY)

    return run(ready)


if __name__ == "__main__":
    sys.exit(main())
