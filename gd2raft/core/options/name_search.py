"""Decides when clients must search all sets for a name that is not on the set of its hash.

With LOOKUP_OPTIMIZE, a client trusts the layout of any directory that has the volume's commit hash.
If a file lies elsewhere, the client misses it, and creates or renames a second file under the same
name. The value `auto` of LOOKUP_UNHASHED has the same effect. A file can lie elsewhere in three cases:

* The volume has had a job. A client learns the new commit hash only when it looks up the root, which
  it may never do.
* A pattern for temporary names has changed, and with it the hashes of the names that it matches.
* A peer has had the old hash of ARM (brick/name_hash.py).

Each cause is remembered for ever, because the files stay where they are when it has gone.
"""

from msgspec.structs import replace

from gd2raft.core import model

LOOKUP_OPTIMIZE = "cluster.lookup-optimize"
LOOKUP_UNHASHED = "cluster.lookup-unhashed"
HASH_PATTERNS = ("cluster.extra-hash-regex", "cluster.rsync-hash-regex")


def for_clients(view: model.View, volume: model.Volume) -> model.Volume:
    """Turn LOOKUP_OPTIMIZE off if files can lie elsewhere, even if it was set explicitly."""
    if not (volume.job or has_other_hashes(view, volume)):
        return volume
    options = {**volume.options, LOOKUP_OPTIMIZE: "off"}
    if LOOKUP_UNHASHED in options:
        options[LOOKUP_UNHASHED] = "on"
    return replace(volume, options=options)


def noted(before: model.Volume, after: model.Volume) -> model.Volume:
    """Return `after` with the record that its options change the hashes of existing names."""
    if before.state is model.VolumeState.CREATED or not _has_several_sets(before):
        return after
    if any(before.options.get(name) != after.options.get(name) for name in HASH_PATTERNS):
        return replace(after, rehashed=True)
    return after


def has_other_hashes(view: model.View, volume: model.Volume) -> bool:
    """Return whether some files may have been placed by another hash than a client computes."""
    cluster = view.cluster()
    had_old_hash = cluster is not None and cluster.had_old_hash
    return (volume.rehashed or had_old_hash) and _has_several_sets(volume)


def _has_several_sets(volume: model.Volume) -> bool:
    return volume.set_size < len(list(volume.bricks()))
