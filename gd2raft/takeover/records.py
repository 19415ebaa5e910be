"""Converts glusterd's configuration into the records of gd2raft's state, without I/O.

Ids, names, credentials, brick numbers and options are preserved. glusterd's other data, such as
op-versions and unknown keys, stays in its directory for a later undo.
"""

import uuid
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence

from gd2raft.commands.layout import Layout, subvolumes
from gd2raft.config import Config, join_address
from gd2raft.core import model
from gd2raft.core.glusterd import takeover, workdir
from gd2raft.core.kv import Commit, KeyValueState, Operation, Put
from gd2raft.core.pool.feature_levels import FEATURE_LEVEL
from gd2raft.gluster.glusterd_directory import GlusterdDirectory, GlusterdVolume, Values
from gd2raft.takeover import rebalances

TYPES = {str(number): kind for kind, number in workdir.TYPES.items()}
STATES = {str(number): state for state, number in workdir.STATES.items()}
OPTIONS_VERSION = "global-option-version"


def records(
    directory: GlusterdDirectory, pool_id: str, own_names: Sequence[str], config: Config
) -> dict[str, model.Record]:
    """Return the records by key, without guard keys. All peers get the ports of `config`."""
    others = tuple(peer["uuid"] for peer in directory.peers.values())
    found: dict[str, model.Record] = {
        model.CLUSTER: model.Cluster(
            id=pool_id, op_version=directory.op_version, feature_level=FEATURE_LEVEL
        ),
        takeover.KEY: takeover.Takeover(glusterds=others, unchanged=bool(others)),
    }
    for peer in peers(directory, own_names, config):
        found[model.peer_key(peer.id)] = peer
    if options := {k: v for k, v in directory.options.items() if k != OPTIONS_VERSION}:
        found[model.GLOBAL_OPTIONS] = model.GlobalOptions(options=options)
    for old in directory.volumes:
        volume = volume_of(old)
        found[model.volume_key(volume.name)] = volume
        found |= rebalances.records(old, volume)
        for brick, values in zip(volume.bricks(), old.listed_bricks(), strict=True):
            found[model.brick_key(brick.peer_id, brick.path)] = model.BrickClaim(
                volume=volume.name,
                brick=brick.id,
                fsid=int(values.get("brick-fsid", "0")),
                mount_dir=values.get("mount_dir", ""),
            )
    return found


def state_of(found: Mapping[str, model.Record], order: Sequence[str] = ()) -> KeyValueState:
    """Build a state that contains these records. `order` lists the peer ids, oldest first."""
    puts = {key: model.dump(record) for key, record in found.items()}
    puts |= {guard: b"1" for key in found if (guard := model.guard_of(key)) is not None}
    first = [(Put(key, puts.pop(key)),) for key in map(model.peer_key, order) if key in puts]
    state = KeyValueState()
    for put in (*first, tuple(Put(key, value) for key, value in sorted(puts.items()))):
        state.apply(Operation(commit=Commit(put=put)))
    return state


def peers(
    directory: GlusterdDirectory, own_names: Sequence[str], config: Config
) -> Iterator[model.Peer]:
    """Yield the peers, this one first, each under the name that it was probed by.

    Bricks keep their own host names.
    """
    named = names_in_bricks(directory)
    others = {values["uuid"]: probed_names(values) for values in directory.peers.values()}
    for peer_id, probed in {directory.own["UUID"]: own_names, **others}.items():
        name, *more = dict.fromkeys([*probed, *named.get(peer_id, ())])
        yield model.Peer(
            id=peer_id,
            name=name,
            hostname=name,
            addresses=(join_address(name, config.peer_port),),
            client_addresses=(join_address(name, config.client_port),),
            other_names=tuple(more),
            op_version_min=model.OP_VERSION_MIN,
            op_version_max=max(directory.op_version, directory.op_version_max),
        )


def probed_names(peer: Values) -> list[str]:
    return [value for key, value in peer.items() if key.startswith("hostname")]


def names_in_bricks(directory: GlusterdDirectory) -> Mapping[str, Iterable[str]]:
    """Map each peer id to the host names that its bricks use, most frequent first."""
    counts: dict[str, Counter[str]] = {}
    for volume in directory.volumes:
        for brick in volume.listed_bricks():
            counts.setdefault(brick["uuid"], Counter())[brick["hostname"]] += 1
    return {peer: [name for name, _ in names.most_common()] for peer, names in counts.items()}


def _thin_arbiter(old: GlusterdVolume) -> model.ThinArbiter | None:
    if old.info.get("thin_arbiter_count", "0") == "0":
        return None
    values = old.bricks[old.info["ta-brick-0"]]
    return model.ThinArbiter(host=values["hostname"], path=values["path"])


def volume_of(old: GlusterdVolume) -> model.Volume:
    info = old.info
    return model.Volume(
        id=info["volume-id"],
        name=old.name,
        state=STATES[info["status"]],
        username=info["username"],
        password=info["password"],
        subvols=subvolumes(layout_of(info), list(_bricks(old)), _thin_arbiter(old)),
        options={key: value for key, value in info.items() if is_option(key)},
        quota_version=int(info.get("quota-version", "0")),
        option_order=tuple(filter(is_option, info)),
        job=rebalances.id_of(old),
    )


def is_option(key: str) -> bool:
    """Return whether a key of a volume's info file is an option. Only options contain a dot.

    >>> is_option("auth.allow"), is_option("volume-id"), is_option("brick-0")
    (True, False, False)
    """
    return "." in key


def layout_of(info: Values) -> Layout:
    """Return the layout that groups the volume's bricks into subvolumes."""
    return Layout(
        type=TYPES[info["type"]],
        set_size=max(1, int(info["sub_count"])),
        bricks=(),
        arbiter=int(info.get("arbiter_count", "0")),
        redundancy=int(info.get("redundancy_count", "0")),
    )


def _bricks(old: GlusterdVolume) -> Iterator[model.Brick]:
    layout = layout_of(old.info)
    for number, values in enumerate(old.listed_bricks()):
        arbiter = layout.arbiter and number % layout.set_size == layout.set_size - 1
        yield model.Brick(
            id=brick_id(old.info["volume-id"], values),
            peer_id=values["uuid"],
            path=values["path"],
            index=int(values["brick-id"].rpartition("-")[2]),
            host=values["hostname"],
            type=model.BrickType.ARBITER if arbiter else model.BrickType.BRICK,
        )


def brick_id(volume_id: str, brick: Values) -> str:
    """Derive a stable id for a brick, because glusterd does not have one."""
    return str(uuid.uuid5(uuid.UUID(volume_id), f"{brick['uuid']}:{brick['path']}"))
