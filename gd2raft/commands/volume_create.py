"""volume create: create a volume from a list of bricks, a list of subvolumes or a size.

Subvolumes and size are GlusterD2's request forms. The brick list with counts is glusterd's.
"""

import re

import msgspec

from gd2raft.commands import brick_aliases, layout, option_checks, sizing, stale_copies
from gd2raft.commands.create_request import BrickRequest as BrickRequest
from gd2raft.commands.create_request import SubvolRequest as SubvolRequest
from gd2raft.commands.create_request import VolumeCreate as VolumeCreate
from gd2raft.commands.hooked import around
from gd2raft.commands.new_bricks import (
    Placed,
    check_bricks,
    check_flags,
    check_reachable,
    check_spread,
    chosen_host,
    claim,
    claims_with_facts,
    normalise,
    prepare_step,
    records,
    resolve,
)
from gd2raft.commands.peer_names import naming_peers
from gd2raft.commands.volume_set import check_group, group_options
from gd2raft.core import model, plan
from gd2raft.core.addresses import (
    only_ipv6,
)
from gd2raft.core.guards.consent import FORCED_BRICKS
from gd2raft.core.kv import VALUE_BYTES_MAX
from gd2raft.core.options import options, protections, root_owner
from gd2raft.core.options.ineffective_options import SHARD
from gd2raft.core.plan import Command, Conflict, Ids, Plan, Refused, Route, View
from gd2raft.core.pool import feature_levels
from gd2raft.core.storage.placement import Spot

NAME_MAX = 255
RESERVED = frozenset(
    [
        "volume",
        "type",
        "help",
        "subvolumes",
        "option",
        "end-volume",
        "all",
        "volume_not_in_ring",
        "description",
        "force",
        "snap-max-hard-limit",
        "snap-max-soft-limit",
        "auto-delete",
        "activate-on-create",
    ]
)
METADATA_BYTES_MAX = 4096
SHARDS_FOUND = f"{SHARD} is turned on, because the bricks hold sharded files"


def plan_create(view: View, request: VolumeCreate, ids: Ids) -> Plan:
    check_new(view, request.name)
    check_request(request)
    shape, spots = (
        sizing.placed(view, request, ids) if request.size else (layout.of_request(request), ())
    )
    bricks = [resolve(view, brick) for brick in shape.bricks]
    check_bricks(view, request.name, bricks)
    if not request.force:
        check_spread(shape.type, layout.in_sets([b.peer.id for b in bricks], shape.set_size))
    sizing.relied_on(view, spots)
    volume = build_volume(view, request, shape, bricks, ids, spots)
    check_size(volume)
    option_checks.check(volume, volume.options)
    check_group(request.group, volume, volume)
    prepare = tuple(
        prepare_step(volume, brick, request.force, request.flags) for brick in volume.bricks()
    )
    make = sizing.make(spots)
    facts = claims_with_facts(view, volume, volume.bricks(), len(make))
    reuses = not spots and (request.force or request.flags.get("reuse-bricks", False))
    reused = list(volume.bricks()) if reuses else []
    compare = stale_copies.comparisons(view, volume, reused, stale_copies.NEW_SET)
    made = Plan(
        locks=(f"volume/{request.name}",),
        claims=(
            *(claim(volume.name, brick) for brick in volume.bricks()),
            *sizing.claims(volume.name, spots),
        ),
        before=tuple(barrier for barrier in (make, prepare, compare) if barrier),
        changes=(plan.put(view, model.volume_key(volume.name), volume), *facts),
        result={"volume": volume.name},
        hook=around("create", volume),
        concerns=(SHARDS_FOUND,) if request.has_shards else (),
    )
    return naming_peers(view, made, volume.bricks())


def check_new(view: View, name: str) -> None:
    check_name(name)
    if view.volume(name) is not None:
        raise Conflict(
            f"volume {name} already exists",
            hint="choose another name, or delete that volume first",
            code="volume-exists",
        )


def check_name(name: str) -> None:
    """Raise Refused for a name that glusterd or GlusterD2 refuses."""
    if not re.fullmatch(r"[a-zA-Z0-9_-]+", name) or name.startswith("-"):
        raise Refused(
            f"invalid volume name {name[:64]!r}",
            hint="use only letters, digits, '_' and '-', and do not start with '-'",
            code="bad-name",
        )
    if len(name) > NAME_MAX:
        raise Refused(
            f"invalid volume name: it has {len(name)} characters, and the limit is {NAME_MAX}; "
            "choose a shorter name",
            code="bad-name",
        )
    if name in RESERVED:
        raise Refused(
            f"invalid volume name {name!r}: it is a reserved word",
            hint="choose another name",
            code="bad-name",
        )


def check_request(request: VolumeCreate) -> None:
    if request.transport != "tcp":
        raise Refused(
            f"transport {request.transport!r} is not supported",
            hint="use tcp",
            code="bad-transport",
        )
    check_metadata(request.metadata)
    check_flags(request.flags)


def check_metadata(metadata: dict[str, str]) -> None:
    for key in metadata:
        if key.startswith("_"):
            raise Refused(
                f"metadata key {key!r} is reserved",
                hint="use a key that does not start with '_'",
                code="bad-metadata",
            )
    size = sum(len(k.encode()) + len(v.encode()) for k, v in metadata.items())
    if size > METADATA_BYTES_MAX:
        raise Refused(
            f"metadata is too large: {size} bytes, and the limit is {METADATA_BYTES_MAX}; use "
            "fewer or shorter entries",
            code="bad-metadata",
        )


def build_volume(
    view: View,
    request: VolumeCreate,
    shape: layout.Layout,
    bricks: list[Placed],
    ids: Ids,
    spots: tuple[Spot, ...],
) -> model.Volume:
    """Build the volume's record. `spots` holds the placements of bricks placed by size."""
    made = [brick_aliases.for_new(view, brick) for brick in records(bricks, spots, ids)]
    if shape.thin_arbiter is not None:
        # As in glusterd, the thin arbiter takes the index after each pair of bricks.
        made = [msgspec.structs.replace(b, index=b.index + b.index // 2) for b in made]
    return model.Volume(
        id=request.identity or ids.uuid(),
        name=request.name,
        state=model.VolumeState.CREATED,
        username=ids.uuid(),
        password=ids.uuid(),
        subvols=layout.subvolumes(shape, made, thin_arbiter(view, shape)),
        options=options_of(view, request, shape, bricks),
        metadata=request.metadata,
        capacity=request.size,
        sizing=sizing.sizing_of(view, request) if spots else None,
        safe_defaults=feature_levels.enabled(view, protections.FEATURE),
    )


def check_size(volume: model.Volume) -> None:
    if (size := len(model.dump(volume))) > VALUE_BYTES_MAX:
        raise Refused(
            f"the record of volume {volume.name} is too large: {size} bytes, and the limit is "
            f"{VALUE_BYTES_MAX}",
            hint="use fewer bricks, or shorter paths",
            code="bad-layout",
        )


def thin_arbiter(view: View, shape: layout.Layout) -> model.ThinArbiter | None:
    """Return the thin arbiter's record, or None if the layout has none.

    Its host does not have to be a peer, because a thin arbiter runs from its own static volfile.
    """
    if shape.thin_arbiter is None:
        return None
    path = normalise(shape.thin_arbiter.path)
    layout.check_host(shape.thin_arbiter.peer)
    peer = view.find_peer(shape.thin_arbiter.peer)
    if peer is not None and any(
        normalise(b.path) == path and view.find_peer(b.peer) == peer for b in shape.bricks
    ):
        raise Refused(
            f"duplicate brick entry {peer.hostname}:{path}: a brick cannot also be the thin "
            "arbiter",
            hint="name each brick once",
            code="bad-brick",
        )
    check_reachable(shape.thin_arbiter, [peer] if peer is not None else [])
    return model.ThinArbiter(
        host=shape.thin_arbiter.peer
        if peer is None
        else chosen_host(peer, shape.thin_arbiter.peer) or peer.hostname,
        path=path,
        peer_id="" if peer is None else peer.id,
    )


def options_of(
    view: View, request: VolumeCreate, shape: layout.Layout, bricks: list[Placed]
) -> dict[str, str]:
    """Return the defaults for a new volume, updated with the request's validated options."""
    stored = options.glusterd_defaults(shape.type.value)
    option_checks.check_one_family(b.host or b.peer.hostname for b in bricks)
    if any(only_ipv6(b.peer, b.host or b.peer.hostname, view.resolved) for b in bricks):
        stored[options.ADDRESS_FAMILY] = "inet6"  # The bricks then also listen on IPv4.
    wanted = {**group_options(view, request.group), **request.options}
    wanted |= root_owner.options_of(request.owner, request.options)
    if request.has_shards:
        wanted[SHARD] = "on"
    found = option_checks.with_options(
        view, stored, wanted, shape.type.value, replicas=shape.set_size
    )
    if found[options.ADDRESS_FAMILY] != stored[options.ADDRESS_FAMILY]:
        option_checks.check_family(found, (brick.peer for brick in bricks))
    return found


COMMAND = Command(
    name="volume-create",
    request=VolumeCreate,
    role="operator",
    plan=plan_create,
    route=Route("POST", "/v1/volumes", 201, "volume", internal=("identity", "gid", "has_shards")),
    summary="Create a volume from bricks.",
    audited=("owner", "allow"),
    force_accepts=(FORCED_BRICKS,),
)
