"""What programs may rely on, as a sorted list of lines: routes and fields of REST, commands and
words of `gd2`, exit codes, configuration keys, the imports of the porting guide, and what peers
send each other: messages, requests of commands, arguments of steps.

Each line is one promise. A release keeps its list; a later one may have more lines, none less.
"""

import asyncio
import json
import re
import runpy
from collections.abc import Iterator
from pathlib import Path
from typing import Any, cast

import click
import msgspec

from gd2cli import main as cli
from gd2cli import problems
from gd2raft import config

ROOT = Path(__file__).parents[2]
PREVIEW = {"$ref": "#/components/schemas/Preview"}
Json = dict[str, Any]


def promises() -> set[str]:
    """Of the sources as they are."""
    guide = (ROOT / "docs" / "porting-guide.md").read_text()
    wire = json.loads((ROOT / "docs" / "wire-schema.json").read_text())
    between_peers = {*messages(wire), *requests(), *steps()}
    return {*rest(described()), *commands(), *daemon(), *imports(guide), *between_peers}


def error_codes() -> list[str]:
    """Return the symbolic codes of the daemon's errors."""
    return list(runpy.run_path(str(ROOT / "docs/reference/error_codes.py"))["current"]())


def described() -> Json:
    """REST as OpenAPI, of a server that nobody asks."""
    from gd2raft.daemon.registry import registry
    from gd2raft.rest.openapi import openapi
    from gd2raft.rest.server import RestServer

    async def endpoints() -> Any:
        server = RestServer(cast(Any, None), registry().endpoints)
        await server.start()
        return server.endpoints

    found: Json = json.loads(json.dumps(openapi(asyncio.run(endpoints()), "")))
    return found


# REST


def rest(document: Json) -> Iterator[str]:
    schemas = document["components"]["schemas"]
    takes: set[str] = set()
    gives: set[str] = set()
    for path, methods in document["paths"].items():
        for method, operation in methods.items():
            route = f"REST {method.upper()} {path}"
            yield route
            for parameter in operation.get("parameters", ()):
                yield f"{route}: takes {parameter['in']} {parameter['name']}"
            for body in _bodies(operation.get("requestBody", {})):
                yield f"{route}: takes {_type(body)}"
                yield from _taken(f"{method.upper()} {path}", body)
                takes |= _schemas_in(body, schemas)
            for status, answer in operation["responses"].items():
                if int(status) < 400:
                    yield f"{route}: answers {status}"
                    for body in _bodies(answer):
                        yield f"{route}: gives {_type(body)}"
                        yield from _given(f"{method.upper()} {path}", body)
                        gives |= _schemas_in(body, schemas)
    for name in takes:
        yield from _taken(name, schemas[name])
    for name in gives:
        yield from _given(name, schemas[name])


def _bodies(part: Json) -> Iterator[Json]:
    """Yield each schema. A dry run's answer is a separate one, because it comes only on request."""
    for content in part.get("content", {}).values():
        if "schema" in content:
            options = content["schema"].get("anyOf", ())
            yield from options if len(options) == 2 and PREVIEW in options else [content["schema"]]


def _schemas_in(part: Any, schemas: Json) -> set[str]:
    """Names of all that it refers to, also through others."""
    found: set[str] = set()
    left = [part]
    while left:
        for name in re.findall(r'"#/components/schemas/([^"]+)"', json.dumps(left.pop())):
            if name not in found:
                found.add(name)
                left.append(schemas[name])
    return found


def _type(schema: Json) -> str:
    """In words, without limits and defaults."""
    if "$ref" in schema:
        return str(schema["$ref"]).rpartition("/")[2]
    if options := schema.get("anyOf") or schema.get("oneOf"):
        return " or ".join(sorted(map(_type, options)))
    if "enum" in schema:
        return "one of some words"
    if schema.get("type") == "array":
        return f"list of {_type(schema.get('items', {}))}"
    if schema.get("type") == "object" and isinstance(schema.get("additionalProperties"), dict):
        return f"map of {_type(schema['additionalProperties'])}"
    return str(schema.get("type", "anything"))


def _taken(name: str, schema: Json) -> Iterator[str]:
    """A field that may be left out must stay so."""
    yield from (f"REST takes {name}: {value!r}" for value in schema.get("enum", ()))
    for field, what in schema.get("properties", {}).items():
        yield f"REST takes {name}.{field}: {_type(what)}"
        yield from (f"REST takes {name}.{field}: {value!r}" for value in what.get("enum", ()))
        if field not in schema.get("required", ()):
            yield f"REST takes {name} without {field}"


def _given(name: str, schema: Json) -> Iterator[str]:
    for field, what in schema.get("properties", {}).items():
        yield f"REST gives {name}.{field}: {_type(what)}"


# programs


def commands() -> Iterator[str]:
    """Of `gd2`, with the words that each understands."""
    root = cli.command()
    yield from (f"gd2 {option}" for option in _options(root))
    yield from _below(root, "gd2")
    codes = {**vars(problems)}
    names = ("FAILED", "USAGE", "NOT_FOUND", "CONFLICT", "NO_QUORUM", "OUTCOME_UNKNOWN")
    yield from (f"gd2 exits with {codes[name]}: {name}" for name in names)
    yield from (f"gd2 exits with {code} after {http}" for http, code in problems.CODES.items())


def _below(group: Any, words: str) -> Iterator[str]:
    for name in group.choices():
        command = group.load(name)
        yield f"{words} {name}"
        if isinstance(command, click.Group):
            yield from _below(command, f"{words} {name}")
            continue
        grammar = command.spec.grammar
        for word in grammar.words:
            for spelt in (word.name, *word.aliases):
                yield f"{words} {name}: {spelt} {word.takes}".rstrip()
    yield from (f"{words} {alias}" for alias in group.aliases())


def _options(command: click.Command) -> Iterator[str]:
    for parameter in command.params:
        yield from parameter.opts


def daemon() -> Iterator[str]:
    yield from (f"gd2raft --{key}, and {key} in its file" for key in config.HELP)
    yield from (f"gd2raft --{key}, passed over" for key in config.MEANINGLESS)


def imports(guide: str) -> Iterator[str]:
    """What other packages import of ours, as the porting guide shows it."""
    for module, names in re.findall(r"^from (gd2(?:raft|cli|volgen)\S*) import (.+)$", guide, re.M):
        yield from (f"from {module} import {name.strip()}" for name in names.split(","))


# between peers


def messages(schema: Json) -> Iterator[str]:
    """Fields are told apart by their place: they are appended, never moved."""
    for service in schema["services"]:
        yield (
            f"peers: {service['number']} {service['name']}({service['request']}) {service['reply']}"
        )
    for record in [*schema["records"], *schema["frames"]]:
        for place, field in enumerate(record["fields"]):
            kind = field["type"].get("record", field["type"]["kind"])
            yield f"peers: {record['name']}[{place}] {field['name']}: {kind}"


def requests() -> Iterator[str]:
    """What travels to the leader: a later daemon may send it to this one. The order of the fields
    counts for the digest of an Idempotency-Key.
    """
    from gd2raft.daemon.registry import commands

    found = commands()
    types = [command.request for command in found.values()]
    _, schemas = msgspec.json.schema_components(types)
    yield from (f"peers: command {name}({found[name].request.__name__})" for name in found)
    for name, schema in schemas.items():
        for place, field in enumerate(schema.get("properties", ())):
            yield f"peers: request {name}[{place}] {field}"


def steps() -> Iterator[str]:
    """What the leader has its peers do."""
    from gd2raft.daemon.registry import steps

    for name, step in steps().items():
        yield f"peers: step {name}"
        for field in msgspec.structs.fields(step.kind.arguments):
            yield f"peers: step {name} takes {field.encode_name}"
