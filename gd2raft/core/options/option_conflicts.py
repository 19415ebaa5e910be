"""Finds option values that are individually valid but still make a volume unusable.

glusterd accepts them. `./dev bench options use` discovers them with real bricks and a client.
"""

from collections.abc import Iterator, Mapping

from gd2raft.core.options.ineffective_options import SHARD
from gd2raft.core.options.option_values import ValueRefused, size_bytes, truth
from gd2raft.core.volumes.gluster_versions import GLUSTERFS_11

ALLOW_INSECURE, BIND_INSECURE = "server.allow-insecure", "client.bind-insecure"
AIO = "storage.linux-aio"
COMPRESSION, ORDERED = "network.compression", "performance.strict-write-ordering"
WRITE_BEHIND = "performance.write-behind"
AGGREGATE, WINDOW = "performance.aggregate-size", "performance.write-behind-window-size"
MIN_FILE, MAX_FILE = "performance.cache-min-file-size", "performance.cache-max-file-size"
IO_CACHE, CACHE = "performance.io-cache", "performance.cache-size"
KB, MB = 1 << 10, 1 << 20
WINDOW_MAX, NO_LIMIT = 1 << 30, "8191PB"


def implied(wanted: Mapping[str, str], stored: Mapping[str, str]) -> dict[str, str]:
    """Return the options that must be set along with `wanted` and are not already part of it.

    A size that the volume already has in `stored` is never changed.
    """
    found, after = {}, {**stored, **wanted}
    if WINDOW not in after and MB < _size(wanted, AGGREGATE) <= WINDOW_MAX:
        found[WINDOW] = wanted[AGGREGATE]
    caching = wanted.keys() & {IO_CACHE, MIN_FILE} and _on(after, IO_CACHE)
    if caching and MAX_FILE not in after and _size(after, MIN_FILE):
        found[MAX_FILE] = NO_LIMIT  # The default 0 also means no limit, but is compared as zero.
    if not _on(wanted, ALLOW_INSECURE, True):
        found[BIND_INSECURE] = "off"  # Otherwise even root's clients connect from a high port.
    if _on(wanted, COMPRESSION) or (SHARD in wanted and has_unordered_shards(after)):
        found[ORDERED] = "on"
    return {name: value for name, value in found.items() if name not in wanted}


def has_unordered_shards(options: Mapping[str, str]) -> bool:
    """Return whether a sharded volume sends buffered writes in parallel, although nobody chose that.

    The shard xlator adds the difference from its cached size to the stored size. If one write
    refreshes that cache while another extends the file, the same bytes are counted twice.
    """
    return _on(options, SHARD) and _on(options, WRITE_BEHIND, True) and ORDERED not in options


def conflicts(options: Mapping[str, str], op_version: int) -> Iterator[str]:
    """Yield a message for each conflict in `options`, with its effect and the fix.

    `op_version` is that of the newest GlusterFS that may serve the volume.
    """
    if not _on(options, ALLOW_INSECURE, True) and _on(options, BIND_INSECURE, True):
        yield (
            f"no client can mount while {ALLOW_INSECURE} is off, unless {BIND_INSECURE} is off too"
        )
    if _on(options, AIO):
        yield (
            f"with {AIO} on, writes fail on GlusterFS 10 and direct reads fail on GlusterFS 11: "
            "keep it off"
        )
    if _on(options, COMPRESSION):
        if op_version >= GLUSTERFS_11:
            yield f"with {COMPRESSION} on, GlusterFS 11 corrupts the data of files: keep it off"
        elif _on(options, WRITE_BEHIND, True) and not _on(options, ORDERED):
            yield f"with {COMPRESSION} on, clients hang intermittently, unless {ORDERED} is on too"
    too_wide = _size(options, AGGREGATE, 128 * KB) > _size(options, WINDOW, MB)
    if too_wide and _on(options, WRITE_BEHIND, True):
        yield f"no client can mount while {AGGREGATE} is above {WINDOW}: set both in one command"
    if _on(options, IO_CACHE):
        if _size(options, MIN_FILE) > _size(options, MAX_FILE):
            yield (
                f"no client can mount while {MIN_FILE} is above {MAX_FILE}: set both in one command"
            )
        if _size(options, CACHE, 32 * MB) < 4 * MB:
            yield f"no client can mount while {IO_CACHE} is on, unless {CACHE} is 4MB or more"


def beyond_memory(options: Mapping[str, str], memory_bytes: int) -> list[str]:
    """Return the options that would prevent a client with this much memory from mounting."""
    read = []
    if _on(options, IO_CACHE):
        read += [CACHE, "performance.io-cache-size"]
    if _on(options, "performance.quick-read", True):
        read += [CACHE, "performance.quick-read-cache-size"]
    return sorted({name for name in read if _size(options, name) > memory_bytes})


def _on(options: Mapping[str, str], name: str, default: bool = False) -> bool:
    return truth(options[name]) is True if name in options else default


def _size(options: Mapping[str, str], name: str, default: float = 0) -> float:
    try:
        return size_bytes(options.get(name, ""))
    except ValueRefused:
        return default
