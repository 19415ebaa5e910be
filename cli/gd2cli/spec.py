"""The definition of a `gd2` command: its grammar, its help text and the function that runs it.

Each command module lists its Specs in a table named COMMANDS.
"""

from collections.abc import Callable
from typing import NamedTuple

from gd2cli.words import Grammar, Parsed
lazy from gd2cli.session import Session

# A NamedTuple evaluates its annotations, which would import the session for `--help` too.
type Run = Callable[[Session, Parsed], None]


class Spec(NamedTuple):
    """A command. `run` receives the parsed arguments.

    It raises Problem on failure, or WordError for a usage error that the grammar cannot detect.
    `examples` are complete command lines, which --help shows. A `local` command concerns this
    machine, so it ignores the context that `gd2 login` has made current.
    """

    grammar: Grammar
    help: str
    run: Run
    examples: tuple[str, ...] = ()
    local: bool = False
