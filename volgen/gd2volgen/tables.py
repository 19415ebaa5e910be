"""Load and validate the TOML tables of options, graphs and option groups.

graph.py interprets the tables.
"""

import tomllib
from functools import cache
from importlib import resources
from typing import NamedTuple

import msgspec

from gd2raft.core.options.options import Option, OptionTable, with_defaults_of_11
from gd2raft.core.volumes.gluster_versions import GLUSTERFS_11

GRAPHS = ("brick", "client", "rebalance", "shd", "quotad", "snapd", "bitd", "scrub", "quota-client")
GRAPHS_BY_DEFAULT = ("brick", "client", "rebalance", "shd", "quotad")


class Layer(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One block of a stack. A `leaf` is placed beside the stack instead of on top of it.

    With an `alias`, the block gets the options for that name instead of those for its type.
    """

    type: str
    name: str
    when: tuple[str, ...] = ()
    leaf: bool = False
    alias: str = ""


class Rule(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Options for blocks of certain types. With `after`, they override the option table."""

    types: tuple[str, ...]
    set: dict[str, str]
    in_: tuple[str, ...] = msgspec.field(name="in", default=())
    when: tuple[str, ...] = ()
    after: bool = False


class Insert(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """An xlator that is inserted above the xlator that the option names."""

    option: str
    type: str
    name: str


class GraphTable(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    stack: dict[str, tuple[Layer, ...]]
    rule: tuple[Rule, ...]
    insert: tuple[Insert, ...]


class Target(NamedTuple):
    """The xlator option that receives a volume option's value."""

    key: str
    option: str
    value: str | None


def _read(name: str) -> dict[str, object]:
    return tomllib.loads(resources.files("gd2volgen").joinpath(name).read_text())


@cache
def option_table() -> OptionTable:
    """Return all volume and pool options of GlusterFS 10.3 and 11.1."""
    rows = msgspec.convert(_read("options.toml"), dict[str, dict[str, object]])
    return OptionTable(
        {name: msgspec.convert({"name": name} | row, Option) for name, row in rows.items()},
        option_groups(),
    )


@cache
def option_table_of(op_version: int) -> OptionTable:
    """Return the option table with the defaults of the GlusterFS that has this op-version."""
    return with_defaults_of_11(option_table()) if op_version >= GLUSTERFS_11 else option_table()


@cache
def graph_table() -> GraphTable:
    table = msgspec.convert(_read("graphs.toml"), GraphTable)
    unknown = {graph for rule in table.rule for graph in rule.in_} - set(GRAPHS)
    assert not unknown, f"graphs.toml has rules for unknown graphs: {unknown}"
    return table


@cache
def rules() -> dict[tuple[str, str, bool], tuple[Rule, ...]]:
    """Return the rules for each (graph, xlator type, `after`), in the order of the table."""
    found: dict[tuple[str, str, bool], list[Rule]] = {}
    for rule in graph_table().rule:
        for graph in rule.in_ or GRAPHS:
            for xlator in rule.types:
                found.setdefault((graph, xlator, rule.after), []).append(rule)
    return {place: tuple(entries) for place, entries in found.items()}


@cache
def option_groups() -> dict[str, dict[str, str]]:
    """Return the groups of `volume set V group NAME`, each with its options in order."""
    return msgspec.convert(_read("groups.toml"), dict[str, dict[str, str]])


@cache
def targets() -> dict[tuple[str, str], tuple[Target, ...]]:
    """Return the options for each (graph, xlator type), in the order in which they are applied."""
    found: dict[tuple[str, str], list[Target]] = {}
    for option in option_table().options.values():
        for text in option.targets:
            xlator, name, *rest = text.split()
            for graph in rest[0].removeprefix("@").split(",") if rest else GRAPHS_BY_DEFAULT:
                assert graph in GRAPHS, (
                    f"options.toml: {option.name} goes to an unknown graph {graph}"
                )
                found.setdefault((graph, xlator), []).append(
                    Target(option.name, name, option.value)
                )
    return {place: tuple(entries) for place, entries in found.items()}
