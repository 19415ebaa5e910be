"""Adds the options that GlusterFS only reads from its command line to the specs of processes.

A running brick gets new flags at its next start. A service is restarted when its flags change, so a
rebalance gets none: changing a log setting must not interrupt a migration.
"""

from collections.abc import Iterable, Iterator

import msgspec

from gd2raft.core import model
from gd2raft.core.options.ineffective_options import GLOBAL_THREADING, LOCALTIME
from gd2raft.core.options.option_values import truth
from gd2raft.process import BrickSpec, ServiceSpec

LOG_LEVEL = "cluster.daemon-log-level"


def with_flags[S](
    view: model.View, specs: Iterable[S], *, threaded_services: bool = False
) -> list[S]:
    """Return the specs with the flags that the options of the pool and of their volumes ask for."""
    pool = view.global_options()
    shared = ("--localtime-logging",) if truth(pool.get(LOCALTIME, "")) else ()
    level = (f"--log-level={pool[LOG_LEVEL]}",) if LOG_LEVEL in pool else ()

    def flags(spec: S) -> Iterator[str]:
        if isinstance(spec, BrickSpec):
            yield from shared
            volume = view.volume(spec.volume)
            if volume is not None and truth(volume.options.get(GLOBAL_THREADING, "")):
                yield "--global-threading"
        elif isinstance(spec, ServiceSpec) and not spec.once:
            yield from (*shared, *level)
            if threaded_services:
                yield "--global-threading"

    return [_extended(spec, tuple(flags(spec))) for spec in specs]


def _extended[S](spec: S, flags: tuple[str, ...]) -> S:
    if flags and isinstance(spec, BrickSpec | ServiceSpec):
        return msgspec.structs.replace(spec, extra=(*spec.extra, *flags))
    return spec
