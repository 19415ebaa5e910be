"""Command-line arguments that all benchmarks share: output, seeds and validated numbers.

This file must not know what is measured.
"""

import argparse
import os
from collections.abc import Callable, Collection, Iterable
from pathlib import Path

from bench.common import report


def output(
    parser: argparse.ArgumentParser, docs: str = "write the section of bench/RESULTS.md"
) -> None:
    """Add --json, and --write-docs with the help text `docs` unless that is empty."""
    parser.add_argument("--json", action="store_true", help="the last line is one JSON object")
    if docs:
        parser.add_argument("--write-docs", action="store_true", help=docs)


def seed(parser: argparse.ArgumentParser, of: str) -> None:
    """Add --seed, which defaults to a new seed. `of` says what the seed determines."""

    def number(text: str) -> int:
        report.draft.seed = int(text)
        return report.draft.seed

    parser.add_argument(
        "--seed",
        type=number,
        default=str(int.from_bytes(os.urandom(4), "big")),  # As text, it is parsed too.
        help=f"{of} (default: a new one each time)",
    )


def positive(text: str) -> float:
    """Parse a finite number above 0, as an argparse type."""
    if not 0 < (number := float(text)) < float("inf"):
        raise argparse.ArgumentTypeError("more than 0")
    return number


def count(text: str) -> int:
    """Parse a whole number of at least 1, as an argparse type."""
    if (number := int(text)) < 1:
        raise argparse.ArgumentTypeError("1 or more")
    return number


def directory(text: str) -> Path:
    """Parse the path of an existing directory, as an argparse type."""
    if not Path(text).is_dir():
        raise argparse.ArgumentTypeError(f"there is no directory {text}")
    return Path(text)


def some_of(names: Iterable[str]) -> Callable[[str], str]:
    """Return an argparse type for a comma-separated list of these names, which may be empty."""
    known = list(names)

    def checked(text: str) -> str:
        if unknown := [name for name in text.split(",") if text and name not in known]:
            raise argparse.ArgumentTypeError(f"{unknown[0]!r} is none of {', '.join(known)}")
        return text

    return checked


def chosen(
    names: Collection[str], only: str | None, skip: str | None, always: Collection[str] = ()
) -> list[str]:
    """Select names by comma-separated lists, where None means all, and add `always`.

    >>> names = ["form", "rest", "volumes"]
    >>> chosen(names, None, "volumes"), chosen(names, "volumes", None), chosen(names, "rest,volumes", "rest", ["form"])
    (['form', 'rest'], ['volumes'], ['form', 'volumes'])
    """
    wanted = names if only is None else only.split(",")
    left_out = (skip or "").split(",")
    return [name for name in names if name in always or (name in wanted and name not in left_out)]
