"""Shell completion of a command's keywords and of the names of volumes, peers and other objects.

The placeholders of a command's grammar, such as VOLUME, say which names fit at each position. A
daemon that does not answer within TIMEOUT_S only means that no names are offered.
"""

import re
from collections.abc import Callable, Sequence
from typing import Any

from gd2cli import contexts
from gd2cli.problems import Problem
from gd2cli.settings import Settings
from gd2cli.transport.client import Client
from gd2cli.words import Grammar, WordError, words_of

TIMEOUT_S = 1.5
Get = Callable[..., Any]


def _listed(path: str, field: str = "name") -> Callable[[Get], list[str]]:
    return lambda get: [each[field] for each in get(path)]


def _bricks(get: Get, typed: Sequence[str]) -> list[str]:
    """Return the bricks of the volume that the first argument names."""
    sets = (
        s for volume in get("volumes") if volume["name"] in typed[:1] for s in volume["subvols"]
    )
    return [f"{brick['host']}:{brick['path']}" for each in sets for brick in each["bricks"]]


NAMES: dict[str, Callable[[Get], list[str]]] = {
    "VOLUME": _listed("volumes"),
    "PEER": _listed("peers"),
    "OLD": _listed("peers"),
    "ZONE": _listed("zones"),
    "KEY": _listed("options"),
    "SNAPSHOT": lambda get: [
        each["snapinfo"]["name"] for volume in get("snapshots") for each in volume["snaps"]
    ],
    "DEVICE": _listed("devices", "id"),
    "JOB": _listed("jobs", "id"),
    "USER": _listed("users"),
    "CONTEXT": lambda get: [contexts.LOCAL, *contexts.names()],
}


def candidates(
    grammar: Grammar, typed: Sequence[str], incomplete: str, settings: Callable[[], Settings]
) -> list[str]:
    """Return the words that begin with `incomplete` and can follow the arguments in `typed`."""
    if incomplete.startswith("-"):
        found = [f"--{word.name}" for word in grammar.words if f"--{word.name}" not in typed]
    else:
        placeholders, keywords = expected(grammar, typed)
        names = (name for each in placeholders for name in _names(each, typed, settings))
        found = [*keywords, *names]
    return [word for word in dict.fromkeys(found) if word.startswith(incomplete)]


def expects_file(grammar: Grammar, typed: Sequence[str]) -> bool:
    """Return whether the next argument is a local file, which the shell itself completes."""
    return expected(grammar, typed) == (["FILE"], [])


def expected(grammar: Grammar, typed: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return the placeholders and the keywords that fit after the arguments in `typed`.

    >>> grammar = Grammar("VOLUME KEY VALUE", names=("VOLUME",), rest="KEY VALUE")
    >>> [expected(grammar, typed)[0] for typed in ([], ["v"], ["v", "k"], ["v", "k", "1"])]
    [['VOLUME'], ['KEY'], ['VALUE'], ['KEY']]
    """
    if list(typed) == ["zone"] and "| zone ZONE" in grammar.usage:
        return ["ZONE"], []
    known = {name: word for word in grammar.words for name in (word.name, *word.aliases)}
    position, tokens = 0, iter(typed)
    for token in tokens:
        word = known.get(token.removeprefix("--"))
        if word is None or (position < len(grammar.names) and not token.startswith("--")):
            position += not token.startswith("--")
        elif word.takes in ("count", "text") and next(tokens, None) is None:
            spellings = "|".join(map(re.escape, (word.name, *word.aliases)))
            value = re.search(rf"(?<![\w-])(?:{spellings}) ([\w|-]+)", grammar.usage)
            return _alternatives(value[1] if value else "")
    if position < len(grammar.names):
        return _alternatives(grammar.names[position])
    names, rest = (*grammar.names, *grammar.optional), grammar.rest.split() or [""]
    here = names[position] if position < len(names) else rest[(position - len(names)) % len(rest)]
    keywords = [word for word in words_of(grammar.usage) if word not in typed]
    return _alternatives(here)[0], [] if here == "VALUE" else keywords


def _alternatives(text: str) -> tuple[list[str], list[str]]:
    return [each for each in text.split("|") if each.isupper()], words_of(text)


def _names(placeholder: str, typed: Sequence[str], settings: Callable[[], Settings]) -> list[str]:
    def get(path: str) -> Any:
        return Client(settings()._replace(timeout_s=TIMEOUT_S)).get(path).data

    sources = NAMES | dict.fromkeys(("BRICK", "SOURCE-BRICK"), lambda get: _bricks(get, typed))
    try:
        found = sources[placeholder](get) if placeholder in sources else []
        # The shell reads one name per line, and may insert it without quotes.
        return [name for name in found if re.fullmatch(r"[\w.:/@+-]+", name)]
    except Problem, WordError, LookupError, TypeError:
        return []
