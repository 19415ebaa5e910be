"""Reads a pool file, and remembers the line of every key for error messages.

Scalars are kept as the text that the file contains, because YAML would turn `on` into a boolean and
`010` into 8. The daemon converts each value to the type that its key expects.
"""

import codecs
import os
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import yaml

from gd2cli.problems import Problem

Location = tuple[str | int, ...]

BYTES_MAX = 1 << 20
VALUES_MAX, DEPTH_MAX, CHARS_MAX = 200_000, 20, 8 << 20
"""Aliases can make a small file expand to any size, or contain itself."""
STANDARD_TAG = "tag:yaml.org,2002:"
MERGE, NULL = f"{STANDARD_TAG}merge", f"{STANDARD_TAG}null"
SYNTAX_HINT = "check the indentation, and put quotes around values that contain special characters"


class PoolFile:
    """`name` is a path, or - for standard input. Raises Problem."""

    def __init__(self, name: str) -> None:
        self.name = "standard input" if name == "-" else name
        self._directory = Path(name).parent
        self._lines: dict[Location, int] = {}
        self._values = self._chars = 0
        root = self._compose(self._decode(self._read(name)))
        if not isinstance(root, yaml.MappingNode):
            raise Problem(
                f"{self.name} does not describe a pool",
                hint="the file needs keys such as `peers:` and `volumes:`; `gd2 spec` prints an example",
            )
        self.data: dict[str, Any] = self._mapping(root, ())

    def where(self, at: Sequence[str | int]) -> str:
        """Return FILE:LINE: KEY for a value, with the line of the nearest key that the file has."""
        known = (tuple(at[:length]) for length in range(len(at), 0, -1))
        line = next((self._lines[each] for each in known if each in self._lines), 1)
        key = "".join(f"[{part}]" if isinstance(part, int) else f".{part}" for part in at)
        return f"{self.name}:{line}: {key[1:]}" if key else f"{self.name}:{line}"

    def _read(self, name: str) -> bytes:
        try:
            with open(
                sys.stdin.fileno() if name == "-" else name, "rb", closefd=name != "-"
            ) as file:
                data = file.read(BYTES_MAX + 1)
        except OSError as error:
            raise Problem(
                f"cannot read {self.name}: {error.strerror}; check the path and its permissions"
            ) from None
        if len(data) > BYTES_MAX:
            hint = "split it into several files, and apply them one after the other"
            raise Problem(
                f"{self.name} is larger than 1 MiB, which is the limit for a pool file", hint=hint
            )
        return data

    def _decode(self, data: bytes) -> str:
        wide = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
        try:
            return data.decode("utf-16" if wide else "utf-8-sig")
        except UnicodeDecodeError as error:
            line = data.count(b"\n", 0, error.start) + 1
            message = f"{self.name}:{line}: the text is not valid UTF-8"
            raise Problem(message, hint="save the file as UTF-8") from None

    def _compose(self, text: str) -> yaml.Node | None:
        try:
            documents = [n for n in yaml.compose_all(text, yaml.SafeLoader) if n.tag != NULL]
        except yaml.MarkedYAMLError as error:
            raise self._syntax_error(error, text) from None
        except yaml.reader.ReaderError as error:
            line = text.count("\n", 0, error.position) + 1
            message = f"{self.name}:{line}: the text contains a control character"
            raise Problem(message, hint="remove it, and save the file as UTF-8") from None
        except RecursionError:
            raise Problem(f"{self.name} is nested too deeply", hint=SYNTAX_HINT) from None
        if len(documents) > 1:
            raise Problem(
                f"{self.name}:{documents[1].start_mark.line + 1}: a second YAML document starts here",
                hint="merge the documents, or save them as separate files",
            )
        return documents[0] if documents else None

    def _syntax_error(self, error: yaml.MarkedYAMLError, source: str) -> Problem:
        line = error.problem_mark.line + 1 if error.problem_mark else 1
        text = str(error.problem)
        if error.context and error.context_mark:
            text += f" ({error.context} that starts in line {error.context_mark.line + 1})"
        hint = "indent with spaces instead of tabs" if "'\\t'" in text else SYNTAX_HINT
        if "\xa0" in source:
            first = source.count("\n", 0, source.index("\xa0")) + 1
            hint = f"replace the non-breaking space in line {first} with an ordinary space"
        return Problem(f"{self.name}:{line}: invalid YAML: {text}", hint=hint)

    def _value(self, node: yaml.Node, at: Location) -> Any:
        self._values += 1
        if self._values > VALUES_MAX or len(at) > DEPTH_MAX:
            hint = "check for an alias that refers to itself"
            raise self._invalid(at[:3], "the file expands to too many values", hint)
        if isinstance(node, yaml.MappingNode):
            return self._mapping(node, at)
        if isinstance(node, yaml.SequenceNode):
            self._lines |= {(*at, i): each.start_mark.line + 1 for i, each in enumerate(node.value)}
            return [self._value(each, (*at, index)) for index, each in enumerate(node.value)]
        if node.tag == NULL:
            return None
        text = node.value if node.tag.startswith(STANDARD_TAG) else self._included(node, at)
        return self._counted(text, at)

    def _counted(self, text: str, at: Location) -> str:
        self._chars += len(text)
        if self._chars > CHARS_MAX:
            message = f"the file expands to more than {CHARS_MAX >> 20} MiB of text"
            raise self._invalid(at[:3], message, "check for an alias that repeats a long value")
        return text

    def _mapping(self, node: yaml.MappingNode, at: Location) -> dict[str, Any]:
        found: dict[str, Any] = {}
        for key, value in self._pairs(node, at).values():
            self._lines[(*at, key.value)] = key.start_mark.line + 1
            found[self._counted(key.value, at)] = self._value(value, (*at, key.value))
        return found

    def _pairs(
        self, node: yaml.Node, at: Location, depth: int = 0
    ) -> dict[str, tuple[yaml.Node, yaml.Node]]:
        """Return the key and value nodes of a mapping, including those that `<<` merges into it."""
        if not isinstance(node, yaml.MappingNode) or depth > DEPTH_MAX:
            raise self._invalid(
                at,
                "the YAML merge key << must be followed by a mapping, such as *defaults",
                SYNTAX_HINT,
            )
        self._values += 1 + (len(node.value) if depth else 0)  # Each merge reads all keys again.
        if self._values > VALUES_MAX:
            hint = "check for a merge key << that repeats a large mapping"
            raise self._invalid(at[:3], "the file expands to too many values", hint)
        sources: list[dict[str, tuple[yaml.Node, yaml.Node]]] = []
        own: dict[str, tuple[yaml.Node, yaml.Node]] = {}
        for key, value in node.value:
            if not isinstance(key, yaml.ScalarNode):
                raise self._invalid(
                    at, "a YAML key must be a single value, not a list or a mapping", SYNTAX_HINT
                )
            if key.tag == MERGE:
                for source in value.value if isinstance(value, yaml.SequenceNode) else [value]:
                    sources.append(self._pairs(source, at, depth + 1))
            elif own.setdefault(key.value, (key, value))[0] is not key:
                self._lines[(*at, key.value)] = key.start_mark.line + 1
                message = f"the key is also given in line {own[key.value][0].start_mark.line + 1}"
                raise self._invalid((*at, key.value), message, "remove one of the two")
        merged: dict[str, tuple[yaml.Node, yaml.Node]] = {}
        for pairs in (*reversed(sources), own):  # The first source has precedence.
            merged.update(pairs)
        return merged

    def _included(self, node: yaml.Node, at: Location) -> str:
        """Return the value of `!env NAME` or `!file PATH`. A path is relative to the pool file."""
        if node.tag == "!env":
            if not (value := os.environ.get(node.value)):
                message = f"the environment variable {node.value} is not set"
                raise self._invalid(at, message, "export it before you run gd2")
            return value
        if node.tag != "!file":
            hint = "use !file or !env, or put quotes around a value that starts with !"
            raise self._invalid(at, f"unknown tag {node.tag}", hint)
        try:
            return self._decode(self._read(str(self._directory / node.value))).strip()
        except Problem, ValueError:
            hint = "check that it exists, is readable and contains UTF-8 text"
            raise self._invalid(at, f"cannot read {self._directory / node.value}", hint) from None

    def _invalid(self, at: Location, message: str, hint: str) -> Problem:
        return Problem(f"{self.where(at)}: {message}", hint=hint)
