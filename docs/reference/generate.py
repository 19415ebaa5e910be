"""Writes the pages of docs/reference/ from what they are about: the tree of commands, the daemon's
keys, the codes of health, the table of options and the routes of REST.

`./dev docs` writes them, `--check` fails when one differs. It must not know a single command, key,
option or route: what is there is asked.
"""

import argparse
import asyncio
import json
import re
import runpy
import sys
import tomllib
from collections.abc import Container, Iterator, Sequence
from pathlib import Path
from typing import Any, cast

import click

from gd2cli import main as cli
from gd2cli.tree import WordsCommand
from gd2raft import config
from gd2raft.core.findings import Code, catalog
from gd2raft.core.guards.harms import MEANINGS
from gd2raft.core.options.options import Option
from gd2raft.core.options.own_options import OWN_OPTIONS
from gd2raft.daemon.registry import registry
from gd2raft.pool_file.document import Document
from gd2raft.pool_file.schema import json_schema
from gd2raft.rest.openapi import openapi
from gd2raft.rest.routes import Endpoint
from gd2raft.rest.server import RestServer
from gd2raft.rest.v1.permissions import is_open_to_restricted
from gd2volgen.tables import option_table

HERE = Path(__file__).parent
MADE = "<!-- Written by ./dev docs: do not edit. -->\n"


def pages() -> dict[str, str]:
    """{file: its text}."""
    made = {
        "command-hooks.md": command_hooks(),
        "commands.md": commands(),
        "configuration.md": configuration(),
        "errors.md": errors(),
        "glusterfs-faults.md": glusterfs_faults(),
        "harms.md": harms(),
        "health.md": health(),
        **{f"health/{code.name}.md": health_code(code) for code in codes()},
        "options.md": options(),
        "rest.md": rest(),
    }
    schema = json.dumps(json_schema(Document(registry().sections).type), indent=2)
    texts = {name: MADE + text.strip() + "\n" for name, text in made.items()}
    return {**texts, "pool-file.schema.json": schema + "\n"}


def commands() -> str:
    tree = cli.command()
    globally = [record for parameter in tree.params if (record := _help(tree, parameter))]
    lines = [
        "# Commands: `gd2`",
        (tree.help or "").strip(),
        "Options that every command takes:",
        _table(("option", "meaning"), [(f"`{name}`", what) for name, what in globally]),
    ]
    for words, command in _leaves(tree, "gd2"):
        usage = " ".join(command.collect_usage_pieces(click.Context(command)))
        lines += [f"## `{words}`", f"```\n{words} {usage}\n```", _paragraphs(command.help or "")]
        assert isinstance(command, WordsCommand)
        if options := command.options():
            lines.append(_table(("option", "meaning"), [(f"`{o}`", what) for o, what in options]))
        lines.append("\n".join(["```console", *(f"# {e}" for e in command.spec.examples), "```"]))
    return "\n\n".join(lines)


def _leaves(group: click.Group, words: str) -> Iterator[tuple[str, click.Command]]:
    context = click.Context(group, info_name=words)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        if isinstance(command, click.Group):
            yield from _leaves(command, f"{words} {name}")
        elif command is not None:
            yield f"{words} {name}", command


def _help(command: click.Command, parameter: click.Parameter) -> tuple[str, str] | None:
    return parameter.get_help_record(click.Context(command))


def command_hooks() -> str:
    hooks = runpy.run_path(str(HERE / "command_hooks.py"))
    parts = [
        "# Rules and the parts of each command",
        "This page is for contributors. Paths are below `gd2raft/`.",
        "## Rules by effect",
        "A [rule](../porting-guide.md#rules) applies to every plan that has its"
        " [effect](../../gd2raft/core/guards/effects.py), whoever runs the command.",
    ]
    for effect, rules in hooks["rules_by_effect"]().items():
        rows = [(summary, f"[{file}](../../gd2raft/{file})") for summary, file in rules]
        meaning = effect.__doc__.splitlines()[0]
        parts += [f"### `{effect.__name__}`", meaning, _table(("rule", "file"), rows)]
    parts += [
        "## Parts by command",
        "These files attach a check or a change to single commands. The plan, its amendments and"
        " added commands run on the leader. The other parts are"
        " [admission hooks](../../gd2raft/extension/admission.py), which run on the peer that"
        " received the request.",
    ]
    for name, stages in hooks["files_by_command"]().items():
        rows = []
        for stage, files in stages.items():
            if files:
                rows.append((stage, ", ".join(f"[{f}](../../gd2raft/{f})" for f in files)))
        parts += [f"### `{name}`", _table(("part", "files"), rows)]
    return "\n\n".join(parts)


def configuration() -> str:
    rows = [(f"`{key}`", text, _shown(config.default_of(key))) for key, text in config.HELP.items()]
    return "\n\n".join(
        (
            "# Configuration of the daemon",
            "`gd2raft --config FILE` reads a TOML file. Every key is also a flag (`--loglevel DEBUG`),"
            " and a flag overrides the file. An unknown key causes a warning in the log.",
            _table(("key", "meaning", "default"), rows),
        )
    )


def errors() -> str:
    found = runpy.run_path(str(HERE / "error_codes.py"))["current"]()
    return "\n\n".join(
        (
            "# Error codes",
            "An error of the [REST API](../rest.md) has a symbolic code in `fields.code`. Codes are stable, so"
            " programs should branch on them and not on messages, which may change. One code can have"
            " several messages. The table shows one of them, with … for names and numbers, or a"
            " sentence that explains the code.",
            _table(
                ("code", "example or meaning"),
                [(f"`{code}`", text) for code, text in found.items()],
            ),
        )
    )


def harms() -> str:
    rows = [
        (f"`{kind}`", meaning, f"`accept-{kind}`", "yes" if kind.can_stand else "no")
        for kind, meaning in MEANINGS.items()
    ]
    return "\n\n".join(
        (
            "# Harms",
            "A command that would cause one of these harms is refused until you accept it. The manual"
            " explains [how to do that](../operate/consent.md).",
            _table(("harm", "meaning", "word of `gd2`", "can be a standing consent"), rows),
        )
    )


def codes() -> list[Code]:
    """Return all health codes. Building the registry adds those of the features."""
    registry()
    return list(catalog().values())


def health() -> str:
    rows = [
        (f"[{code.name}](health/{code.name}.md)", code.severity.value, code.means)
        for code in codes()
    ]
    return "\n\n".join(
        (
            "# Codes of `gd2 health`",
            "`gd2 health` and `GET /v1/health` report what is wrong, since when, and what to do. The codes"
            " are stable, so scripts can use them with `gd2 --json health`. The command exits with 0"
            " whenever the pool answers. With `--check`, it exits with 1 if the pool is not healthy.",
            "An **error** means that clients cannot use a volume, or that the configuration cannot be"
            " changed. A **warning** means that this could happen next.",
            "`gd2 health mute CODE for 2h` makes the verdict ignore a code for a while, and `gd2 health unmute"
            f" CODE` ends that. {', '.join(sorted(c.name for c in codes() if c.always_counts))} always affect the verdict, because `healthy` means"
            " that clients can use every started volume.",
            _table(("code", "severity", "meaning"), rows),
        )
    )


def health_code(code: Code) -> str:
    command = code.command.format(name="NAME", peer="PEER", volume="VOLUME")
    metric = f'`gd2raft_health_findings{{code="{code.name}"}}`'
    counts = ". The pool is still reported as unhealthy." if code.always_counts else ""
    rows = [
        ("severity", code.severity.value),
        ("meaning", code.means.replace("](../", "](../../")),
        ("what to do", code.do),
        ("first command", command and f"`{command}`"),
        ("events", ", then ".join(f"`{name}`" for name in code.events or ())),
        ("listed under", ", ".join(f"[{name}]({name}.md)" for name in code.caused_by)),
        (
            "metric",
            "None. This condition is checked only when health is requested."
            if code.on_request
            else metric,
        ),
        ("mute it", f"`gd2 health mute {code.name} for 2h`{counts}"),
    ]
    table = _table(("", ""), [row for row in rows if row[1]])
    return f"# {code.name}\n\nOne of the [codes of `gd2 health`](../health.md).\n\n{table}"


def options() -> str:
    table = option_table()
    scopes = {
        "of a volume": [o for o in table.options.values() if o.scope != "pool"],
        "of a volume that only gd2raft has": list(OWN_OPTIONS.values()),
        "of the whole pool (`gd2 volume set all KEY VALUE`)": [
            o for o in table.options.values() if o.scope == "pool"
        ],
    }
    lines = [
        "# Options",
        "Most names, values and defaults are those of GlusterFS. `gd2 volume get VOLUME all` shows the"
        " current values. The manual explains [how to set options](../operate/options.md).",
    ]
    for title, found in scopes.items():
        rows = [(f"`{o.name}`", _values(o), _shown(o.default), o.help) for o in found]
        rows = [row for row, o in zip(rows, found, strict=True) if o.documented]
        lines += [f"## Options {title}", _table(("option", "values", "default", ""), rows)]
    return "\n\n".join(lines)


def _values(option: Option) -> str:
    """
    >>> _values(option_table().options["cluster.rebal-throttle"])
    'lazy, normal, aggressive, or a number from 1'
    """
    words = ", ".join(option.values or ())
    if option.type in ("bool", "str") and words:
        return "on, off" if option.type == "bool" else words
    limits = " ".join(
        f"{word} {value:.15g}"
        for word, value in (("from", option.min), ("to", option.max))
        if value is not None
    )
    kind = {"str-or-int": "a number", "int": "a number", "bool": "on, off"}.get(
        option.type, option.type.replace("-", " ")
    )
    plain = f"{kind} {limits}".strip()
    return f"{words}, or {plain}" if words else plain


def rest() -> str:
    endpoints = asyncio.run(_endpoints())
    bodies = runpy.run_path(str(HERE / "request_bodies.py"))["fields"](openapi(endpoints, ""))
    routes = sorted(bodies, key=lambda route: route.split()[1])
    rows = [
        (
            _route_cell(f"{each.method} {each.path}", bodies),
            "anyone" if each.public else each.least_role,
            "yes" if each.public or is_open_to_restricted(each) else "no",
            each.summary,
        )
        for each in sorted(endpoints, key=lambda each: each.path)
    ]
    return "\n\n".join(
        (
            "# REST",
            "Every peer serves these routes on port 24007. `GET /openapi.json` (`gd2 cluster openapi`)"
            " describes their fields, errors and headers. The manual explains"
            " [how to call the API](../rest.md). The table gives the least"
            " [role](../security.md#users-and-roles), and whether a user who is restricted to one"
            " volume can call the route for that volume. A route that takes a body links to its"
            " fields.",
            _table(("route", "role", "restricted user", ""), rows),
            "## Request bodies",
            "A body is JSON. `a[].b` is the field `b` of each item of the list `a`. A field that is"
            " not required has the default that is shown, or else is empty or absent.",
            *(
                f"### `{route}`\n\n{_table(('field', 'type', 'default'), bodies[route])}"
                for route in routes
            ),
        )
    )


def _route_cell(route: str, with_body: Container[str]) -> str:
    anchor = re.sub(r"[^\w\- ]", "", route.lower()).replace(" ", "-")
    return f"[`{route}`](#{anchor})" if route in with_body else f"`{route}`"


async def _endpoints() -> tuple[Endpoint, ...]:
    """Return the endpoints of a server that is never started and receives no request."""
    server = RestServer(cast(Any, None), registry().endpoints)
    await server.start()
    return server.endpoints


def _paragraphs(text: str) -> str:
    return "\n\n".join(" ".join(part.split()) for part in text.strip().split("\n\n"))


def _shown(value: Any) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    return f"`{value}`" if value not in ("", None, "(null)") else ""


def glusterfs_faults() -> str:
    def link(path: str) -> str:
        return f"[{Path(path).name}](../../{path})"

    rows = [
        (
            f"[{fault['id']}]({fault['upstream']})" if "upstream" in fault else fault["id"],
            fault["symptom"],
            ", ".join(fault["seen"]) or "not recorded",
            fault.get("fixed", "no fix known"),
            ", ".join(map(link, fault["code"])) or "none",
            f"[yes](../../{fault['test'].partition('::')[0]})" if "test" in fault else "no",
        )
        for fault in tomllib.loads((HERE / "glusterfs-faults.toml").read_text())["fault"]
    ]
    parts = (
        "# Faults of GlusterFS and their workarounds",
        "The fixes were read in GlusterFS's source as of January 2027, when 11.2 was its latest "
        "release. A fix that is only in a branch is in no release yet.",
        "Review this list for each new version of GlusterFS, which can make a workaround "
        "unnecessary or harmful. A test shows its fault without the workaround, so it fails once "
        "GlusterFS is fixed. Add new entries to `docs/reference/glusterfs-faults.toml`.",
        _table(("fault", "symptom", "seen in", "fixed in", "workaround", "test"), rows),
    )
    return "\n\n".join(parts)


def _table(head: tuple[str, ...], rows: Sequence[tuple[str, ...]]) -> str:
    lines = [head, tuple("---" for _ in head), *rows]
    return "\n".join(f"| {' | '.join(_cell(cell) for cell in line)} |" for line in lines)


def _cell(text: str) -> str:
    return " ".join(str(text).split()).replace("|", "\\|")


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(
        prog="./dev docs", description=(__doc__ or "").split("\n\n")[0]
    )
    parser.add_argument("--check", action="store_true", help="write nothing, fail when one differs")
    check = parser.parse_args(arguments).check
    files = (*HERE.rglob("*.md"), *HERE.glob("*.json"))
    old = {str(path.relative_to(HERE)): path.read_text() for path in files}
    changed = {name: text for name, text in pages().items() if old.get(name) != text}
    for name, text in changed.items():
        print(f"docs/reference/{name} {'differs: run ./dev docs' if check else 'written'}")
        if not check:
            (HERE / name).write_text(text)
    return int(check and bool(changed))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
