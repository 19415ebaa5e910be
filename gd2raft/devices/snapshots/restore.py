"""Replaces the contents of a stopped brick with those of a copy, at the same path.

The new contents are prepared beside the brick, and two renames put them in its place. Nothing is
deleted here. Until the command is committed, `undo` can bring the old contents back from any point
of interruption, because the names that exist show how far the exchange got.

A brick that has its subvolume, image or logical volume to itself is exchanged as a whole, which
takes no time. Otherwise only its directory is, and its files are copied, so that everything else in
its file system stays as it is. An image or a logical volume that was enlarged since the copy keeps
its size.
"""

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator
from pathlib import Path
from weakref import WeakValueDictionary

import msgspec

from gd2raft.core.storage.disk_copies import DiskCopy, Location
from gd2raft.devices import command_lines, mounts
from gd2raft.devices.run_command import DeviceAway, ProvisionFailed, ProvisionRefused, run
from gd2raft.devices.snapshots import backends, directories, mounting, room
from gd2raft.devices.snapshots.backend import Unsuitable, room_in
from gd2raft.durable_files import sync_directory
from gd2raft.mount_table import Mount, is_mounted
from gd2raft.process import mount_commands
from gd2raft.process.disk_calls import DISKS

GROW_S = 1800.0
_ONE_COPY: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
"""The bricks of a disk are copied in turn, so that each check of the space sees the earlier ones."""


class Exchange(msgspec.Struct, frozen=True):
    """Everything that `undo` needs. The caller stores it durably before it calls `apply`.

    `live` is the brick's own storage. It is renamed to `old`, and `fresh` takes its name. `mounts`
    show `live`. `reader` is a temporary mount of the copy, for an exchange of directories.
    """

    live: Location
    fresh: Location
    old: Location
    mounts: tuple[Mount, ...] = ()
    reader: DiskCopy | None = None


async def prepare(
    path: str, parent: DiskCopy, name: str, scratch: Path, is_clone: bool
) -> Exchange:
    """Decide how to restore the brick, without changing anything. `name` is for the replaced data.

    The file system of a clone's brick may contain copies of other files, but nobody uses them.
    """
    try:
        site = await backends.detect(path)
        site = msgspec.structs.replace(site, is_alone=site.is_alone or is_clone)
    except Unsuitable:
        site = None  # The brick has been moved to another kind of disk since it was copied.
    try:
        await backends.check_in_one_piece(path, site.location if site else None)
    except Unsuitable as error:
        message = f"brick {path} cannot be restored, because {error}"
        raise ProvisionFailed(message, hint=error.hint) from error
    if site is not None and backends.can_exchange(site, backends.location_of(parent)):
        live, backend = site.location, backends.of(site.location)
        fresh, old = backend.beside(live, f"{name}_new"), backend.beside(live, name)
        return Exchange(live, fresh, old, site.mounts)
    real = await DISKS.run(path, os.path.realpath, path)
    if not await DISKS.run(path, os.path.isdir, real) or is_mounted(real):
        why = "is a mount point" if is_mounted(real) else "does not exist"
        raise ProvisionRefused(
            f"brick {path} cannot be restored in place, because its directory {why}",
            hint=f"check that its disk is mounted, or make a clone of {parent.owner} instead",
        )
    aside = f"{os.path.dirname(real)}/.{name}"
    reader = msgspec.structs.replace(
        parent, mount=f"{scratch}/{name}", path=f"{scratch}/{name}/brick", mark=""
    )
    live, fresh, old = (
        Location(backend="directory", name=n) for n in (real, f"{aside}_new", aside)
    )
    return Exchange(live, fresh, old, reader=reader)


async def check_room(exchange: Exchange, timeout_s: float) -> None:
    """Raise ProvisionFailed if `apply` would lack space. It measures for `timeout_s` at most."""
    if (reader := exchange.reader) is not None:
        async with _mounted(reader):
            await room.check(reader.path, exchange.live.name, timeout_s)


async def apply(exchange: Exchange, parent: DiskCopy) -> None:
    source, sizes = backends.location_of(parent), await _sizes(exchange)
    if (reader := exchange.reader) is not None:
        async with _ONE_COPY.setdefault(source.disk, asyncio.Lock()), _mounted(reader):
            await room.check(reader.path, exchange.live.name)
            await directories.copy(reader.path, exchange.fresh.name)
    else:
        await backends.of(source).duplicate(source, exchange.fresh, "", live=True)
        await backends.of(source).settle(exchange.fresh)
    if exchange.live.backend == "lvm":
        await backends.THIN.extend(exchange.fresh, like=exchange.live)
    elif exchange.live.backend == "loop":
        await backends.IMAGES.extend(exchange.fresh, like=exchange.live)
    await _unmount(exchange)
    await _rename(exchange.live, exchange.old)
    await _rename(exchange.fresh, exchange.live)
    await _mount(exchange)
    for mount, size in (await _sizes(exchange)).items():
        words = command_lines.grow(mount.fstype, mount.source, mount.point)
        if words and size < sizes[mount]:
            await run(words, GROW_S)


@contextlib.asynccontextmanager
async def _mounted(reader: DiskCopy) -> AsyncIterator[None]:
    location = backends.location_of(reader)
    try:
        await mounting.mount(reader, location)
        yield
    finally:
        await mounting.unmount(reader, location, detach=not reader.mounted)


async def _sizes(exchange: Exchange) -> dict[Mount, int]:
    """Return the size of an image's or a logical volume's file system, with a mount that shows all of it."""
    whole = next((each for each in exchange.mounts if not each.root), None)
    if whole is None or exchange.live.backend not in ("lvm", "loop"):
        return {}
    return {whole: (await DISKS.run(whole.point, room_in, "", whole.point)).size}


async def undo(exchange: Exchange) -> None:
    if (reader := exchange.reader) is not None:
        await mounting.unmount(reader, backends.location_of(reader), detach=not reader.mounted)
    if await _exists(exchange.old):
        await _unmount(exchange)
        if await _exists(exchange.live):
            await _rename(exchange.live, exchange.fresh)
        await _rename(exchange.old, exchange.live)
    elif not await _exists(exchange.live):
        raise DeviceAway(f"{exchange.live.name} is missing", hint="check that its disk is mounted")
    await _mount(exchange)
    await backends.remove(exchange.fresh)


async def _exists(location: Location) -> bool:
    if location.backend == "directory":
        return await DISKS.run(location.name, os.path.lexists, location.name)
    return await backends.of(location).exists(location)


async def _rename(location: Location, target: Location) -> None:
    if location.backend == "directory":
        await DISKS.run(location.name, os.rename, location.name, target.name)
        await DISKS.run(location.name, sync_directory, Path(target.name).parent)
    else:
        await backends.of(location).rename(location, target)


async def _unmount(exchange: Exchange) -> None:
    for each in reversed(exchange.mounts):
        try:
            if is_mounted(each.point):
                await run(command_lines.umount(each.point), mounts.UMOUNT_S)
        except ProvisionFailed as error:
            error.hint = f"stop the programs that `fuser -vm {each.point}` lists, and try again"
            raise


async def _mount(exchange: Exchange) -> None:
    whole = next((each.point for each in exchange.mounts if not each.root), "")
    for each in sorted(exchange.mounts, key=lambda each: each.point != whole):
        if is_mounted(each.point):
            continue
        if each.point == whole:
            words = await backends.of(exchange.live).attach(exchange.live)
        else:
            words = mount_commands.of_directory(f"{whole}/{each.root}")
        await mounts.mount((*words, each.point), each.point)
