"""Parse command arguments such as `replica 3`, `--replica 3`, `--replica=3` and `force`.

A Grammar lists the leading positional names, the keywords ("words") that may follow, and the
meaning of any remaining arguments. This accepts what users know from `gluster`, and a misspelt
keyword gets a suggestion instead of being taken for a brick.

This module performs no I/O and does not use click. It must not know what a command does, or what
the server accepts beyond keywords and numbers.
"""

import re
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import NamedTuple
lazy from difflib import get_close_matches

COUNT_DIGITS_MAX = 6
ALL = -1
"""The value of a keyword whose optional count was omitted."""
HARMS = ("loss", "open-files", "mounts", "split-brain", "power-cut", "exposure")
"""Every command takes the word accept-HARM for each of these."""
ACCEPT_WORDS = {f"accept-{harm}": harm for harm in HARMS}


class WordError(Exception):
    """A usage error in the command line. `hint` suggests a valid form."""

    def __init__(self, message: str, hint: str = "") -> None:
        super().__init__(message)
        self.message = message
        self.hint = hint


class Word(NamedTuple):
    """A keyword of a command.

    `takes` is "" for a flag, "count", "count?" (optional, defaulting to ALL) or "text". `after`
    names a keyword that must precede this one. With `flag_only`, only --NAME is accepted.
    `help` describes the keyword in --help.
    """

    name: str
    takes: str = ""
    after: str = ""
    aliases: tuple[str, ...] = ()
    flag_only: bool = False
    example: str = ""
    help: str = ""


def flags(described: Mapping[str, str], *, flag_only: bool = False) -> tuple[Word, ...]:
    """Return keywords that take no value, from their names and descriptions."""
    return tuple(Word(name, flag_only=flag_only, help=text) for name, text in described.items())


class Grammar(NamedTuple):
    """The syntax of a command: `names`, then `optional` names, then `words` mixed with `rest`.

    `name_check` and `rest_check` examine one argument and return an error message or "". With
    `takes_any_path`, the bytes of a path that are not UTF-8 become escapes such as \\xe9.
    """

    usage: str
    names: tuple[str, ...] = ()
    optional: tuple[str, ...] = ()
    words: tuple[Word, ...] = ()
    rest: str = ""
    rest_check: Callable[[str], str] = lambda text: ""
    name_check: Callable[[str], str] = lambda text: ""
    takes_any_path: bool = False


class Parsed(NamedTuple):
    names: tuple[str, ...]
    rest: tuple[str, ...]
    values: dict[str, int | str | bool]
    accepted: tuple[str, ...] = ()

    def flag(self, name: str) -> bool:
        return self.values.get(name) is True

    def given(self, name: str) -> dict[str, int | str | bool]:
        """Return a flag, a text or a count as a body field, or nothing if it was not typed.

        An older daemon refuses a field that it does not know, even an empty one.
        """
        return {name: self.values[name]} if name in self.values else {}

    def count(self, name: str) -> int:
        """Return a keyword's count, or 0 if the keyword was not given."""
        value = self.values.get(name, 0)
        return value if isinstance(value, int) else 0

    def text(self, name: str) -> str:
        value = self.values.get(name, "")
        return value if isinstance(value, str) else ""

    def name(self, index: int) -> str:
        """Return a positional argument, or "" if it is optional and was not given."""
        return self.names[index] if index < len(self.names) else ""


def parse(grammar: Grammar, line: Sequence[str]) -> Parsed:
    """Parse the arguments, or raise WordError. Nothing after `--` is a flag or a keyword.

    >>> parse(Grammar("", names=("VOLUME",), words=(Word("force"),)), ["v1", "force"])
    Parsed(names=('v1',), rest=(), values={'force': True}, accepted=())
    """
    return _Reader(grammar, line).read()


class _Reader:
    def __init__(self, grammar: Grammar, line: Sequence[str]) -> None:
        self.grammar = grammar
        self.tokens = list(line)
        self.at = 0
        self.names: list[str] = []
        self.rest: list[str] = []
        self.values: dict[str, int | str | bool] = {}
        self.accepted: list[str] = []
        self.known = {
            spelling: word for word in grammar.words for spelling in (word.name, *word.aliases)
        }

    def read(self) -> Parsed:
        plain = False
        while self.at < len(self.tokens):
            token = self.tokens[self.at]
            self.at += 1
            if self.grammar.takes_any_path and token.startswith("/"):
                token = token.encode(errors="surrogateescape").decode(errors="backslashreplace")
            if not encodable(token):
                raise WordError(f"{token!r} is not valid UTF-8")
            if not plain and self._accept(token):
                continue
            if token == "--" and not plain:
                plain = True
            elif token.startswith("--") and not plain:
                self._flag(token)
            else:
                self._plain(token, words=not plain)
        self._complete()
        return Parsed(tuple(self.names), tuple(self.rest), self.values, tuple(self.accepted))

    def _accept(self, token: str) -> bool:
        """Note a word that accepts a harm. Return True unless the command must see the token too."""
        name = token.removeprefix("--")
        is_name = token == name and len(self.names) < len(self.grammar.names)
        if name not in ACCEPT_WORDS or is_name:
            return False
        self.accepted.append(ACCEPT_WORDS[name])
        return name not in self.known

    def _flag(self, token: str) -> None:
        name, equals, value = token[2:].partition("=")
        word = self.known.get(name)
        if word is None:
            raise WordError(
                f"unknown option --{name}", suggestion(f"--{name}", [f"--{k}" for k in self.known])
            )
        if equals and not word.takes:
            raise WordError(f"--{name} takes no value")
        self._word(word, value if equals else None)

    def _plain(self, token: str, words: bool) -> None:
        if len(self.names) < len(self.grammar.names):
            if token and (wrong := self.grammar.name_check(token)):
                raise WordError(wrong)
            self._name(token)
            return
        word = self.known.get(token) if words else None
        if word is not None and not word.flag_only:
            self._word(word, None)
        elif len(self.names) < len(self.grammar.names) + len(self.grammar.optional):
            self._name(token)
        elif self.grammar.rest and not (wrong := self.grammar.rest_check(token)):
            self.rest.append(token)
        else:
            raise self._unknown(token, wrong if self.grammar.rest else "", words)

    def _name(self, token: str) -> None:
        # This is probably an unset shell variable. An omitted name would often mean "all".
        if not token:
            raise WordError(
                f"{(*self.grammar.names, *self.grammar.optional)[len(self.names)]} is empty"
            )
        self.names.append(token)

    def _unknown(self, token: str, wrong: str, words: bool) -> WordError:
        if token in self.known and not words:
            return WordError(
                f"{token!r} comes after --, where keywords are not recognised",
                f"leave out the --, or write --{token} before it",
            )
        hint = suggestion(token, [k for k, word in self.known.items() if not word.flag_only])
        return WordError(wrong or f"unexpected word {token!r}", hint)

    def _word(self, word: Word, value: str | None) -> None:
        if word.name in self.values:
            raise WordError(f"{word.name} is given twice")
        if word.after and word.after not in self.values:
            raise WordError(
                f"{word.name} must follow {word.after}",
                f"for example: {word.example}" if word.example else "",
            )
        self.values[word.name] = self._value(word, value)

    def _value(self, word: Word, value: str | None) -> int | str | bool:
        if not word.takes:
            return True
        if value is None and word.takes == "count?" and not self._next_is_number():
            return ALL
        if value is None:
            value = self._next(word)
        if not value:
            raise WordError(f"{word.name} is empty")
        return count(word.name, value) if word.takes.startswith("count") else value

    def _next(self, word: Word) -> str:
        if self.at == len(self.tokens):
            raise WordError(
                f"{word.name} needs a {'number' if word.takes == 'count' else 'value'} after it"
            )
        self.at += 1
        return self.tokens[self.at - 1]

    def _next_is_number(self) -> bool:
        return self.at < len(self.tokens) and self.tokens[self.at].lstrip("-").isdigit()

    def _complete(self) -> None:
        if len(self.names) < len(self.grammar.names):
            raise WordError(f"{self.grammar.names[len(self.names)]} is missing")


def count(name: str, text: str) -> int:
    """Parse a count of at least 1, or raise WordError.

    Zero is rejected because the server would treat it as "not given".
    """
    if not (text.isascii() and text.isdigit() and len(text) <= COUNT_DIGITS_MAX and int(text) > 0):
        raise WordError(f"{name} needs a number from 1 to {10**COUNT_DIGITS_MAX - 1}, not {text!r}")
    return int(text)


def one_of(text: str, possible: tuple[str, ...], what: str) -> str:
    if text not in possible:
        raise WordError(f"{what} {text!r} is not known", "use one of " + ", ".join(possible))
    return text


def check_word(word: str, possible: Collection[str], hint: str) -> str:
    if word not in possible:
        raise WordError(f"unexpected word {word!r}", hint)
    return word


def parse_tags(text: str) -> dict[str, str]:
    """Parse comma-separated NAME=VALUE pairs, or raise WordError.

    >>> parse_tags("tier=gold,arbiter=disabled")
    {'tier': 'gold', 'arbiter': 'disabled'}
    """
    found = {}
    for part in filter(None, text.split(",")):
        name, equals, value = part.partition("=")
        if not equals or not name:
            raise WordError(f"tag {part!r} is not NAME=VALUE", "for example tier=gold")
        found[name] = value
    return found


def number(text: str, what: str) -> int:
    if not (text.isascii() and text.isdigit() and len(text) <= 19):
        raise WordError(f"{text!r} is not {what}")
    return int(text)


def action(rest: Sequence[str], possible: Sequence[str]) -> tuple[str, list[str]]:
    """Split off the first argument, which must be one of `possible`, or raise WordError."""
    word, *more = rest or ("",)
    if word not in possible:
        what = f"unexpected word {word!r}" if word else "a word is missing"
        raise WordError(what, suggestion(word, possible))
    return word, more


def suggestion(text: str, known: Sequence[str]) -> str:
    """Return a hint with the closest known word, or with all of them, or "" if there are none."""
    if not known:
        return ""
    close = get_close_matches(text, known, n=1)
    return f"did you mean {close[0]!r}?" if close else "possible here: " + ", ".join(sorted(known))


def words_of(usage: str) -> list[str]:
    """Return the literal keywords of a usage string, in which placeholders are in capitals.

    >>> words_of("VOLUME [replica N [arbiter 1]] (on|off) BRICK... [force]")
    ['replica', 'arbiter', 'on', 'off', 'force']
    """
    return re.findall(r"(?<![\w-])[a-z][a-z-]+", usage)


def spelling(grammar: Grammar, word: Word) -> str:
    """Return a keyword with the placeholder of its value, as the usage line writes them.

    >>> spelling(Grammar("[--at HH:MM] [force]"), Word("at", "text"))
    '--at HH:MM'
    >>> spelling(Grammar("[address HOST[:PORT]] [force]"), Word("address", "text"))
    'address HOST[:PORT]'
    """
    names = "|".join(map(re.escape, (word.name, *word.aliases)))
    value = r" (?:\[[^\s\]]*\]|[^\s\]])+" if word.takes else ""
    if found := re.search(rf"(?<![\w-])(?:--)?(?:{names})(?![\w-]){value}", grammar.usage):
        return found[0]
    return ("--" if word.flag_only else "") + word.name + (" VALUE" if word.takes else "")


def encodable(text: str) -> bool:
    """Arguments that are not UTF-8 arrive with lone surrogates: no JSON can carry them."""
    return not any("\ud800" <= c <= "\udfff" for c in text)
