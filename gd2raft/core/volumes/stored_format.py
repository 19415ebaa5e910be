"""Lists the settings that decide how a brick's contents are read, and compares them with a brick.

The rules that need several bricks are in reused_bricks.py. This module performs no I/O.
"""

from collections import Counter
from collections.abc import Mapping
from typing import NamedTuple

import msgspec

from gd2raft.core import model
from gd2raft.core.options.ineffective_options import SHARD, UNSHARDED
from gd2raft.core.options.name_search import HASH_PATTERNS
from gd2raft.core.options.option_conflicts import ORDERED
from gd2raft.core.options.option_values import truth

"""The health code for a brick that is served under settings that do not fit its files."""
LAYOUT_NAME = "cluster.dht-xattr-name"
PLACEMENT = (LAYOUT_NAME, *HASH_PATTERNS)
"""These options decide in which set clients look for a name. The bricks do not show them."""
CLOUDSYNC = "features.cloudsync"
_COMPANIONS = {
    SHARD: (SHARD, ORDERED),
    CLOUDSYNC: (CLOUDSYNC, "features.s3plugin-"),
}
"""The switches that stored files depend on, each with the prefixes of the options that it needs."""

Encoding = tuple[int, int]
"""The numbers of bricks and of redundant bricks of a dispersed file, or zeros for a whole one."""


class Format(NamedTuple):
    """How a volume reads its bricks."""

    sharded: bool
    encoding: Encoding


class StoredFile(msgspec.Struct, frozen=True, array_like=True):
    """`state` has a fragment's versions, and `sums` the parity sums of its first bytes."""

    size: int
    encoding: Encoding = (0, 0)
    state: str = ""
    sums: str = ""


class Traces(msgspec.Struct, frozen=True, kw_only=True):
    """What a brick shows of the settings under which its files were written.

    has_names: Clients would see something in its root.
    sharded: It has shards, or a file whose length only the shard xlator knows.
    files: A sample by gfid. `unsampled` means that no file was found in time.
    hashes: The range of names that belong into its root, if it has one.
    accused: The client names of the replicas that it has marked for self-heal.
    """

    has_names: bool = False
    sharded: bool = False
    files: dict[str, StoredFile] = {}
    unsampled: bool = False
    hashes: tuple[int, int] | None = None
    accused: tuple[str, ...] = ()


def is_on(options: Mapping[str, str], name: str) -> bool:
    return bool(truth(options.get(name, "off")))


def format_of(volume: model.Volume) -> Format:
    first = volume.subvols[0]
    return Format(is_on(volume.options, SHARD), (first.disperse_count, first.redundancy_count))


def kept_by_reset(options: Mapping[str, str]) -> set[str]:
    """Return the options that a reset of all options leaves alone."""
    used = (prefixes for switch, prefixes in _COMPANIONS.items() if is_on(options, switch))
    kept = (*PLACEMENT, *(prefix for prefixes in used for prefix in prefixes))
    return {name for name in options if name.startswith(kept)}


def former_encoding(traces: Traces, encoding: Encoding) -> str:
    """Describe the volume that wrote most of the files, or return "" if it had this encoding."""
    found = Counter(file.encoding for file in traces.files.values() if file.size)
    if not found or found[encoding] == max(found.values()):
        return ""
    bricks, redundancy = found.most_common(1)[0][0]
    if not bricks:
        return "whole files of a volume that was not dispersed"
    return f"fragments of a volume with disperse {bricks} redundancy {redundancy}"


def misfit(traces: Traces, served: Format) -> tuple[str, str]:
    """Return the setting that does not fit a brick and an explanation, or two empty strings."""
    if former := former_encoding(traces, served.encoding):
        return "encoding", f"it holds {former}"
    if traces.sharded and not served.sharded:
        return SHARD, f"{SHARD} is off, so its {UNSHARDED}"
    return "", ""


def unverifiable_changes(before: model.Volume, after: model.Volume) -> list[str]:
    """Warn about changed options whose effect on the stored files the bricks do not show."""
    name, old, new = before.name, before.options, after.options
    found = []
    has_several_sets = before.set_size < sum(1 for _ in before.bricks())
    if has_several_sets and old.get(LAYOUT_NAME) != new.get(LAYOUT_NAME):
        found.append(
            f"{LAYOUT_NAME} decides where clients look for a name, so existing files can seem to be "
            f"missing; restore its former value ({old.get(LAYOUT_NAME, 'not set')}), or run "
            f"`gd2 volume rebalance {name} start force`"
        )
    if is_on(old, CLOUDSYNC) and not is_on(new, CLOUDSYNC):
        found.append(f"without {CLOUDSYNC}, files that were archived cannot be read")
    if is_on(old, SHARD) and not is_on(new, SHARD):
        found.append(
            f"no shards were found, but files that were created with {SHARD} on keep a recorded "
            "length. Sparse ones can appear cut off now, and those that grow appear cut off if you "
            "turn it on again"
        )
    return found
