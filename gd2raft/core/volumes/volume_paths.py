"""Paths of directories and files inside a volume."""

import re
from typing import Annotated

import msgspec

from gd2raft.core.plan import Refused

ROOT_GFID = "00000000-0000-0000-0000-000000000001"
SHARDS_GFID = "be318638-e8a0-4c6d-977d-7a937aa84806"
REMOVE_ME_GFID = "77dd5a45-dbf5-4592-b31b-b440382302e9"
"""The shard xlator gives these gfids to /.shard and to /.shard/.remove_me in every volume."""
PATH_BYTES_MAX = 4095

Gfid = Annotated[str, msgspec.Meta(pattern=r"^[0-9a-f-]{36}\Z")]
"""A gfid in a message. It cannot contain anything that would lead out of a brick's directory."""


def check_path(path: str) -> str:
    """Return a path within the volume without a trailing slash, or raise Refused.

    >>> check_path("/a/b/"), check_path("/")
    ('/a/b', '/')
    """
    parts = path.split("/")
    if not path.startswith("/") or "." in parts or ".." in parts or not path.isprintable():
        raise Refused(
            f"{path[:300]!r} is not an absolute path",
            hint="specify the path within the volume, where / is the volume's root",
            code="bad-path",
        )
    if len(path.encode()) > PATH_BYTES_MAX:
        raise Refused(
            f"the path has more than {PATH_BYTES_MAX} bytes; use a shorter path", code="bad-path"
        )
    return "/" + "/".join(part for part in parts if part)


def escaped(name: str) -> str:
    r"""Convert a name from the operating system to text. Bytes that are not UTF-8 become escapes.

    >>> escaped("/caf\udce9"), escaped("/café")
    ('/caf\\xe9', '/café')
    """
    return name.encode(errors="surrogateescape").decode(errors="backslashreplace")


def unescaped(path: str) -> str:
    r"""Reverse `escaped`.

    >>> unescaped(escaped("/\udce9\\x41")) == "/\udce9\\x41"
    True
    """
    return re.sub(r"\\x([89a-f][0-9a-f])", lambda match: chr(0xDC00 + int(match[1], 16)), path)
