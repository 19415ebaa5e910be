"""Generate the peer RPC's documentation, CDDL, test vectors and C code in the directory OUT. The
default is `docs`, which must exist.

With --check, nothing is written and the differences are reported. That does not need zcbor, because
the digests of its input and output are recorded.

wire-schema.json in OUT describes the protocol that older peers know. A change that they would
misunderstand is refused before anything is written.
"""

import argparse
import sys
from pathlib import Path

import msgspec

from docs.rpc.codegen import c_tree, cddl, output, page, schema, vectors
from docs.rpc.codegen.compatible import broken
from docs.rpc.codegen.schema import Schema, SchemaError
from docs.rpc.codegen.zcbor_tool import ZcborError
from gd2raft.rpc.handshake import PROTOCOL_VERSION

SCHEMA = "wire-schema.json"
HERE = Path("docs")
DIFFERS, BROKEN, CANT = 1, 2, 3


def documents(found: Schema) -> dict[str, str]:
    """Return the text of every file that needs no zcbor, by its name within OUT."""
    return {
        SCHEMA: msgspec.json.format(msgspec.json.encode(found), indent=1).decode() + "\n",
        "wire.cddl": cddl.document(found),
        "wire-services.md": page.document(found),
        "wire-vectors.txt": vectors.document(found),
        **c_tree.ours(found),
    }


def known(directory: Path) -> Schema | None:
    """Return the schema that older peers know, or None if there is none. Raises SchemaError."""
    path = directory / SCHEMA
    try:
        return msgspec.json.decode(path.read_bytes(), type=Schema)
    except FileNotFoundError:
        return None
    except (msgspec.DecodeError, OSError) as error:
        raise SchemaError(f"{path} can't be read ({error}): restore it from git") from None


def main(words: list[str] | None = None) -> int:
    options = _options(words)
    if options.out == HERE and not HERE.is_dir():
        return _no(
            CANT,
            f"there is no directory {HERE} in {Path.cwd()}: "
            "run this in a checkout, or name the output directory",
        )
    try:
        found, _ = schema.read(schema.methods_of(options.methods), PROTOCOL_VERSION)
        before = known(options.out)
    except (SchemaError, TypeError, ValueError, ImportError) as error:
        return _no(CANT, str(error))
    breaks = broken(before, found) if before is not None else []
    if breaks and not options.break_the_wire:
        return _no(
            BROKEN,
            *breaks,
            "instead, append a field with a default or add a method (see docs/rpc.md)",
        )
    if options.check:
        differ = sorted(
            {*output.differing(options.out, documents(found)), *c_tree.stale(found, options.out)}
        )
        return _no(
            DIFFERS,
            *(f"{options.out / name} is out of date: run this without --check" for name in differ),
        )
    try:
        files = documents(found) | (
            c_tree.of_zcbor(found, options.tools)
            if options.zcbor or c_tree.stale(found, options.out)
            else {}
        )
    except ZcborError as error:
        return _no(CANT, str(error))
    for name in output.write(options.out, files):
        print(f"wrote {options.out / name}")
    return 0


def _options(words: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m docs.rpc.codegen", description=(__doc__ or "").split("\n\n")[0]
    )
    parser.add_argument(
        "out",
        type=Path,
        metavar="OUT",
        nargs="?",
        default=HERE,
        help="output directory (default: %(default)s)",
    )
    parser.add_argument(
        "--check", action="store_true", help="write nothing, and fail if a file is out of date"
    )
    parser.add_argument(
        "--methods",
        default="gd2raft.rpc.methods",
        metavar="MODULE",
        help="module that declares the methods (default: %(default)s)",
    )
    parser.add_argument(
        "--zcbor",
        action="store_true",
        help="run zcbor even if its output is up to date",
    )
    parser.add_argument(
        "--tools",
        type=Path,
        default=Path(".dev"),
        metavar="DIR",
        help="directory in which zcbor is found or installed (default: %(default)s)",
    )
    parser.add_argument(
        "--break-the-wire",
        action="store_true",
        help="write the files even if older peers would misunderstand the change",
    )
    return parser.parse_args(words)


def _no(code: int, *lines: str) -> int:
    """Print the error lines and return `code`, or return 0 if there are none."""
    for line in lines:
        print(f"docs.rpc.codegen: {line}", file=sys.stderr)
    return code if lines else 0


if __name__ == "__main__":
    sys.exit(main())
