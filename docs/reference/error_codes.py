"""Finds the symbolic error codes in the daemon's source, with the messages that use them."""

import ast
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

PACKAGE = Path(__file__).parents[2] / "gd2raft"
SYMBOL = re.compile(r"[a-z][a-z0-9]*(-[a-z0-9]+)*")
GAP = "…"
MEANINGS = {
    "already-so": "The state is already as requested, so there is nothing to do.",
    "bad-setting": "No snapshot setting was given, or one for the whole pool was given for a volume.",
    "bricks-down": "A snapshot needs bricks that are offline or not yet healed.",
    "conflict": "The request does not fit the current state, and no more specific code applies.",
    "copies-first": "Going from one copy to three or more in one step would break the open files of a mounted volume.",
    "does-not-fit": "The files would not fit on the bricks that are to receive them.",
    "method-not-allowed": "The path exists, but does not accept this HTTP method.",
    "no-certificate": "The daemon could not issue a client's certificate.",
    "not-mounted": "The daemon could not mount the secondary volume to check that it is empty.",
    "not-recoverable": "The pool cannot be recovered on this peer. The message says why, and nothing was changed.",
    "open-files": "The command would harm files that programs have open.",
    "open-files-protected": "The command would harm open files of a volume with `user.protect-open-files on`.",
    "option-not-found": "No volume option has this name.",
    "peer-not-ready": "A peer could not do its part of setting up geo-replication.",
    "read-only": "heketi's endpoints are in read-only mode.",
    "secondary-refused": "The secondary site answered with an error.",
    "secondary-unreachable": "The secondary site cannot be reached over ssh, or did not accept the login.",
    "too-often": "Too many logins to the dashboard have failed from this address.",
    "too-slow": "The request's body did not arrive in time.",
    "wrong-media-type": "The request's body is not uncompressed JSON in UTF-8.",
}
"""What the codes mean whose messages are not written out beside them in the source."""


def current() -> dict[str, str]:
    """Map each code to one of its messages, or else to its meaning."""
    found = find(path.read_text() for path in sorted(PACKAGE.rglob("*.py")))
    return {code: message or MEANINGS.get(code, "") for code, message in found.items()}


def find(sources: Iterable[str]) -> dict[str, str]:
    """Map each code to one of its messages, or to "" if none is written out beside the code."""
    found: dict[str, str] = {}
    for source in filter(re.compile(r"\bcode ?=").search, sources):
        for code, message in _uses(ast.parse(source)):
            if SYMBOL.fullmatch(code):
                found[code] = found.get(code) or message
    return dict(sorted(found.items()))


def _uses(tree: ast.Module) -> Iterator[tuple[str, str]]:
    """Yield the values of `code=` in calls and of `code` in classes."""
    constants = dict(_assignments(tree.body))
    for node in ast.walk(tree):
        if isinstance(node, ast.Call):
            message = _text(node.args[0]) if node.args else ""
            for keyword in node.keywords:
                if keyword.arg == "code":
                    yield from ((code, message) for code in _values(keyword.value, constants))
        elif isinstance(node, ast.ClassDef) and (
            value := dict(_assignments(node.body)).get("code")
        ):
            summary = (ast.get_docstring(node) or "").partition("\n\n")[0]
            yield from ((code, summary) for code in _values(value, constants))


def _assignments(body: list[ast.stmt]) -> Iterator[tuple[str, ast.expr]]:
    for node in body:
        if isinstance(node, ast.Assign) and isinstance(target := node.targets[0], ast.Name):
            yield target.id, node.value


def _values(node: ast.expr, constants: dict[str, ast.expr]) -> list[str]:
    if isinstance(node, ast.IfExp):
        return [*_values(node.body, constants), *_values(node.orelse, constants)]
    if isinstance(node, ast.Name) and node.id in constants:
        return _values(constants[node.id], {})
    return [node.value] if isinstance(node, ast.Constant) and isinstance(node.value, str) else []


def _text(node: ast.expr) -> str:
    """Return a literal message, with GAP for each value that is filled in."""
    parts = node.values if isinstance(node, ast.JoinedStr) else [node]
    text = "".join(str(part.value) if isinstance(part, ast.Constant) else GAP for part in parts)
    return text if re.search("[a-z]", text) else ""
