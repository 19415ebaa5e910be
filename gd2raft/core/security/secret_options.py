"""Hides the values of secret volume options, in mappings of options and in text.

Only volfiles, hook scripts, glusterd's files and a request for the option by name get such a value.
"""

import re
from collections.abc import Mapping

from gd2raft.core.security.option_reach import SECRET_OPTIONS

HIDDEN = "[hidden]"
"""What is shown in place of a secret. It is never stored as the value of a secret option."""

_SHORT_NAMES = sorted(name.partition(".")[2] for name in SECRET_OPTIONS)
_NAMES = "|".join(map(re.escape, _SHORT_NAMES))
_IN_PAIRS = re.compile(rf'((?:{_NAMES})=)[^\s"\\]+')
_IN_WORDS = re.compile(rf"((?:{_NAMES}) +)(?!reset\b)\S+")


def is_secret(name: object) -> bool:
    """Return whether this is the full or the short name of a secret option."""
    return name in SECRET_OPTIONS or name in _SHORT_NAMES


def shown_value(name: str, value: str) -> str:
    return HIDDEN if value and is_secret(name) else value


def shown_options(options: Mapping[str, str]) -> dict[str, str]:
    return {name: shown_value(name, value) for name, value in options.items()}


def hide_in_pairs(text: str) -> str:
    """Hide the secrets in NAME=VALUE pairs, which events and the arguments of hooks contain.

    >>> hide_in_pairs("features.s3plugin-seckey=abc nfs.disable=on")
    'features.s3plugin-seckey=[hidden] nfs.disable=on'
    """
    return _IN_PAIRS.sub(rf"\1{HIDDEN}", text)


def hide_in_text(text: str) -> str:
    """Hide the secrets in a command line, a volfile or a log.

    >>> hide_in_text("volume set v s3plugin-seckey abc nfs.disable on")
    'volume set v s3plugin-seckey [hidden] nfs.disable on'
    """
    return _IN_WORDS.sub(rf"\1{HIDDEN}", hide_in_pairs(text))
