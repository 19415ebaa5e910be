"""The entry point of `gd2`, with its global options and exit codes.

A full disk, a closed pipe or Ctrl-C must never cause a traceback. For a fast start, this module
imports only click and a few small modules until the command is known.
"""

import contextlib
import gc
import itertools
import os
import sys
from collections.abc import Sequence
from typing import Any
lazy import shlex
lazy from importlib.metadata import version

import click

from gd2cli.hoist import hoist
from gd2cli.output.terminal import fitting
from gd2cli.problems import BROKEN_PIPE, FAILED, INTERRUPTED, USAGE, Problem
from gd2cli.tree import LazyGroup
from gd2cli.words import WordError
lazy from gd2cli import contexts, settings
lazy from gd2cli.settings import Settings
lazy from gd2cli.transport.wire import BadEndpoint, Tls

TIMEOUT_S_MAX = 3600.0
SECRET_WORDS = ("--secret", "secret", "--token", "token")

HELP = """Manage a pool of GlusterFS peers through the REST API that every gd2raft daemon serves.

Commands take the same arguments as `gluster`. Keywords can also be written as flags: `replica 3` or
`--replica 3`, `force` or `--force`. Global options can appear anywhere on the command line.

A command that would lose data or end a mount is refused, also with -y, unless you confirm that at a
terminal or add the word that the refusal names, such as `accept-mounts`.

Exit codes: 0 success, 1 failure, 2 usage error, 4 not found, 5 conflict, 6 no quorum,
7 timed out with the outcome unknown."""

OPTIONS: list[click.Parameter] = [
    click.Option(
        ["--endpoints"],
        metavar="URL[,URL...]",
        envvar="GD2_ENDPOINTS",
        show_envvar=True,
        help="Peers to contact, tried in order. A plain HOST uses HTTPS if --cacert is given or "
        "when run on a peer. [the daemon's socket for root on a peer, otherwise 127.0.0.1:24007]",
    ),
    click.Option(
        ["--context"],
        metavar="NAME",
        envvar="GD2_CONTEXT",
        show_envvar=True,
        help="Use a context that `gd2 login` saved, instead of the current one.",
    ),
    click.Option(
        ["--user"],
        metavar="NAME",
        help="User to authenticate as: gd2, which uses the pool's secret, or a user created with "
        "`gd2 user add`. [gd2]",
    ),
    click.Option(
        ["--secret"],
        metavar="SECRET",
        help="The user's secret. Prefer --secret-file, because other users of this machine can "
        "see command lines. [env GD2_AUTH_SECRET]",
    ),
    click.Option(
        ["--secret-file"],
        metavar="FILE",
        help="File that contains the user's secret or an API token. [/var/lib/gd2raft/auth]",
    ),
    click.Option(
        ["--timeout"],
        metavar="SECONDS",
        type=click.FloatRange(0.1, TIMEOUT_S_MAX),
        help="How long to wait for an answer.",
    ),
    click.Option(
        ["-o", "--output"],
        type=click.Choice(["table", "json", "yaml"]),
        default="table",
        help="Output format. json prints the REST response body unchanged, and an error as one "
        "line of JSON on standard error.",
    ),
    click.Option(["--json", "as_json"], is_flag=True, help="Same as -o json."),
    click.Option(["--cacert"], metavar="FILE", help="CA certificates to trust for HTTPS."),
    click.Option(["--insecure"], is_flag=True, help="Do not check the server's certificate."),
    click.Option(
        ["-y", "--yes"], is_flag=True, help="Do not ask for confirmation. This accepts no harm."
    ),
    click.Option(
        ["--dry-run"],
        is_flag=True,
        help="Check a command and show its effects, but change nothing.",
    ),
    click.Option(
        ["--mode"],
        type=click.Choice(["script", "interactive"]),
        help="In script mode, do not ask for confirmation.",
    ),
    click.Option(
        ["--version"],
        is_flag=True,
        is_eager=True,
        expose_value=False,
        callback=lambda c, p, v: show_version(c) if v else None,
        help="Show the version.",
    ),
]


def show_version(context: click.Context) -> None:
    click.echo(f"gd2 {version('gd2raft')}")
    context.exit()


def with_context(given: dict[str, Any], local: bool) -> dict[str, Any]:
    """Complete the global options from a saved context. Raises Problem.

    The current context does not apply if endpoints are given, so that its credentials are never
    sent to another pool by accident.
    """
    implied = contexts.LOCAL if local or given["endpoints"] else contexts.current()
    if (name := given["context"] or implied) == contexts.LOCAL:
        return given | {"context": ""}
    context = contexts.load(name)
    saved: dict[str, Any] = {"context": name, "endpoints": ",".join(context.endpoints)}
    saved["insecure"] = context.insecure
    if context.ca_file.exists():
        saved["cacert"] = str(context.ca_file)
    if given["secret"] is None and given["secret_file"] is None and context.secret_file.exists():
        saved |= {"user": context.user, "secret_file": str(context.secret_file)}
    return given | {key: given[key] or value for key, value in saved.items()}


def settings_of(given: dict[str, Any]) -> Settings:
    """Build the settings from the global options. Raises Problem or click.UsageError."""
    if given["secret"] is not None and given["secret_file"] is not None:
        raise click.UsageError("give --secret or --secret-file, not both")
    if given["timeout"] != given["timeout"]:
        raise click.UsageError("--timeout is not a number; give the time in seconds")
    tls = Tls(given["cacert"] or "", given["insecure"], settings.pool_ca())
    tried = settings.schemes(tls)
    try:
        if given["endpoints"]:
            endpoints = settings.read_endpoints(given["endpoints"], tried)
        else:
            endpoints = settings.own_endpoints(tried)
    except BadEndpoint as error:
        raise click.UsageError(str(error)) from None
    secret, source = settings.find_secret(given["secret"], given["secret_file"], os.environ)
    # Anyone who names a peer, a CA or credentials expects them to be used.
    is_implicit = not os.environ.get("GD2_AUTH_SECRET") and not any(
        given[name] for name in ("endpoints", "cacert", "user", "secret", "secret_file")
    )
    return settings.Settings(
        endpoints=endpoints,
        user=given["user"] or "gd2",
        secret=secret,
        secret_source=source,
        timeout_s=given["timeout"] or 0.0,
        output="json" if given["as_json"] else given["output"],
        tls=tls,
        secret_file=source
        if source == settings.DEFAULT_SECRET_FILE
        else given["secret_file"] or "",
        script=given["yes"] or given["mode"] == "script" or given["dry_run"],
        dry_run=given["dry_run"],
        previews_dialog=given["dry_run"] and not given["yes"] and given["mode"] != "script",
        context=given["context"],
        socket=settings.own_socket() if is_implicit else "",
    )


def command() -> LazyGroup:
    return LazyGroup(
        "gd2",
        help=HELP,
        params=list(OPTIONS),
        context_settings={
            "help_option_names": ["-h", "--help"],
            "obj": lambda given, local: settings_of(with_context(given, local)),
        },
    )


def main(line: list[str] | None = None) -> int:
    """Run one command and return its exit code."""
    for stream in (sys.stdout, sys.stderr):
        if stream is not None and hasattr(stream, "reconfigure"):
            # Escape characters that the terminal's encoding cannot represent.
            stream.reconfigure(errors="backslashreplace")
    if line is None:
        line = sys.argv[1:]
        gc.freeze()  # Collections, including the one at exit, can skip what is loaded so far.
    try:
        with contextlib.nullcontext() if wants_json(line) else fitting("stderr"):
            code = run(line)
        if sys.stdout is not None:
            sys.stdout.flush()
    except BrokenPipeError:
        return silenced(BROKEN_PIPE)
    except KeyboardInterrupt:
        complain(formatted(Problem("interrupted", exit_code=INTERRUPTED), line))
        return INTERRUPTED
    except OSError as error:
        complain(formatted(Problem(f"cannot write the result: {error.strerror or error}"), line))
        return silenced(FAILED)
    return code


def run(line: list[str]) -> int:
    tree = command()
    try:
        code = tree.main(hoisted(line), prog_name="gd2", standalone_mode=False)
    except click.Abort:
        raise KeyboardInterrupt from None
    except click.ClickException as error:
        if wants_json(line):
            complain(Problem(error.format_message(), exit_code=error.exit_code).as_json())
        else:
            error.show()
        return error.exit_code
    except WordError as error:
        complain(formatted(Problem(error.message, exit_code=USAGE), line))
        return USAGE
    except Problem as problem:
        if problem.harms:
            problem.trail = (("to accept it", accepting(line, problem.harms)), *problem.trail)
        try:
            if sys.stdout is not None:
                sys.stdout.flush()
            complain(formatted(problem, line))
        except BrokenPipeError:  # The verdict matters even if nobody reads the rest.
            return silenced(problem.exit_code)
        return problem.exit_code
    return code if isinstance(code, int) else 0  # click turns Exit into a return value.


def formatted(problem: Problem, line: list[str]) -> str:
    return problem.as_json() if wants_json(line) else problem.text()


def wants_json(line: list[str]) -> bool:
    """Look for the option in the raw arguments, because the error may be that they do not parse.

    >>> [wants_json(line.split()) for line in ("status -o json", "--json x", "set -- --json")]
    [True, True, False]
    """
    words = line[: line.index("--")] if "--" in line else line
    pairs = itertools.pairwise(words)
    return not {"--json", "--output=json", "-ojson"}.isdisjoint(words) or any(
        pair in (("-o", "json"), ("--output", "json")) for pair in pairs
    )


def accepting(line: list[str], harms: Sequence[str]) -> str:
    """Return the command line with the words that accept these harms, and without its secrets.

    >>> accepting(["volume", "set", "--secret=s", "v", "--", "a b"], ["mounts"])
    "gd2 volume set --secret=SECRET v accept-mounts -- 'a b'"
    """
    shown = []
    for previous, token in zip(["", *line], line, strict=False):
        name, equals, _ = token.partition("=")
        if previous in SECRET_WORDS and token != "-":
            shown.append(previous.removeprefix("--").upper())
        elif equals and name in SECRET_WORDS:
            shown.append(f"{name}={name.removeprefix('--').upper()}")
        else:
            shown.append(token)
    end = shown.index("--") if "--" in shown else len(shown)
    return shlex.join(["gd2", *shown[:end], *(f"accept-{harm}" for harm in harms), *shown[end:]])


def hoisted(line: list[str]) -> list[str]:
    options = [o for o in OPTIONS if isinstance(o, click.Option)]
    return hoist(line, {name: not o.is_flag for o in options for name in o.opts})


def complain(text: str) -> None:
    if sys.stderr is not None:
        print(text, file=sys.stderr)


def silenced(code: int) -> int:
    """Discard all further output, so that Python's flush at exit cannot fail. Return `code`."""
    for stream in filter(None, (sys.stdout, sys.stderr)):
        nothing = os.open(os.devnull, os.O_WRONLY)
        os.dup2(nothing, stream.fileno())
        os.close(nothing)
    return code
