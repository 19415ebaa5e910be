"""What the command lines of all benchmarks have in common: their output, seeds, and numbers that
are checked. It must not know what is measured.
"""

from __future__ import annotations

import argparse
import os
from collections.abc import Callable, Collection, Iterable
from pathlib import Path


def output(
    parser: argparse.ArgumentParser, docs: str = "write the section of bench/RESULTS.md"
) -> None:
    """--json and --write-docs, whose help is `docs` ("" for a benchmark without)."""
    parser.add_argument("--json", action="store_true", help="the last line is one JSON object")
    if docs:
        parser.add_argument("--write-docs", action="store_true", help=docs)


def seed(parser: argparse.ArgumentParser, of: str) -> None:
    """--seed, a new one each time; `of`: what it decides."""
    parser.add_argument(
        "--seed",
        type=int,
        default=int.from_bytes(os.urandom(4), "big"),
        help=f"{of} (default: a new one each time)",
    )


def positive(text: str) -> float:
    """A finite number above 0. Raises what argparse shows."""
    if not 0 < (number := float(text)) < float("inf"):
        raise argparse.ArgumentTypeError("more than 0")
    return number


def count(text: str) -> int:
    """A whole number from 1 on. Raises what argparse shows."""
    if (number := int(text)) < 1:
        raise argparse.ArgumentTypeError("1 or more")
    return number


def folder(text: str) -> Path:
    """One that exists. Raises what argparse shows."""
    if not Path(text).is_dir():
        raise argparse.ArgumentTypeError(f"there is no folder {text}")
    return Path(text)


def some_of(names: Iterable[str]) -> Callable[[str], str]:
    """For names with commas between, or none. What it returns raises what argparse shows."""
    known = list(names)

    def checked(text: str) -> str:
        if unknown := [name for name in text.split(",") if text and name not in known]:
            raise argparse.ArgumentTypeError(f"{unknown[0]!r} is none of {', '.join(known)}")
        return text

    return checked


def chosen(
    names: Collection[str], only: str | None, skip: str | None, always: Collection[str] = ()
) -> list[str]:
    """Those that were asked for by lists with commas, or None: all; and `always`.

    >>> names = ["form", "rest", "volumes"]
    >>> chosen(names, None, "volumes"), chosen(names, "volumes", None), chosen(names, "rest,volumes", "rest", ["form"])
    (['form', 'rest'], ['volumes'], ['form', 'volumes'])
    """
    wanted = names if only is None else only.split(",")
    left_out = (skip or "").split(",")
    return [name for name in names if name in always or (name in wanted and name not in left_out)]
