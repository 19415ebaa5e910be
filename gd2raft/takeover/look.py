"""Collects the facts about this machine that the takeover checks need. It changes nothing."""

import itertools
import socket
from concurrent.futures import ThreadPoolExecutor

from gd2raft.brick import heal_index
from gd2raft.config import Config
from gd2raft.core.options.options import is_user_option
from gd2raft.features.georep import takeover as georep
from gd2raft.gluster import glusterd_directory
from gd2raft.peers import identity
from gd2raft.process import members, procfs
from gd2raft.takeover import (
    journal,
    quotad_filter,
    rebalances,
    services,
    settings,
    site_settings,
    snapshots,
    stock,
)
from gd2raft.takeover.check import HERE, Copies, Facts
from gd2raft.takeover.records import is_option
from gd2volgen import tables

POOL_ASKED = 3
"""How many gd2raft peers to query. They share one state, but a new one may not have it yet."""


def facts(config: Config) -> Facts:
    """Inspect this machine and its cluster. Raises DirectoryError or JournalError."""
    options = settings.read()
    workdir, config = settings.workdir(options), settings.applied(config, options)
    known = glusterd_directory.read(workdir)
    peers = stock.other_peers() if services.glusterd_runs() else None
    paths = [path for volume in known.volumes for path in known.own_bricks(volume)]
    running = frozenset(
        name
        for pid, line in procfs.running()
        for name in (members.bricks_of(pid, line, paths) if line.brick_name else [line.volfile_id])
    )
    rebalanced = [v.name for v in known.volumes if peers is not None and rebalances.id_of(v)]
    used = (config.state / identity.FILE).exists() and journal.load(config.state) is None
    names = {key for volume in known.volumes for key in volume.info if is_option(key)}
    unknown = names - tables.option_table().options.keys()
    return Facts(
        directory=known,
        peers=peers,
        workdir=str(workdir),
        copies=_copies(["", *(p.name for p in peers if p.connected and not p.over)])
        if peers
        else {},
        pool_copies=_copies([p.name for p in peers or () if p.over][:POOL_ASKED]),
        geo_replication=tuple(georep.unreadable(known)),
        session_notices=tuple(georep.notices(workdir, known)),
        missing_copies=tuple(snapshots.not_found(known)),
        rebalancing=tuple(filter(stock.rebalances, rebalanced)),
        healing=tuple(v.name for v in known.volumes if any(map(_heals, known.own_bricks(v)))),
        port=settings.port(options),
        config=config,
        state_in_use=used,
        cannot_listen=_cannot_listen(config),
        lost_settings=settings.lost(options),
        site=site_settings.read(),
        unknown_options=tuple(sorted(itertools.filterfalse(is_user_option, unknown))),
        quota_at_risk=quotad_filter.at_risk(known),
        running=running,
    )


def _copies(hosts: list[str]) -> Copies:
    with ThreadPoolExecutor(stock.AT_ONCE) as threads:
        answers = zip(hosts, threads.map(stock.volumes, hosts), strict=True)
    return {host or HERE: volumes for host, volumes in answers if volumes is not None}


def _heals(brick: str) -> bool:
    """Return whether a local brick has marked files that another brick is missing, or may have."""
    try:
        return any(heal_index.listed(brick))
    except OSError:
        return True


def _cannot_listen(config: Config) -> str:
    try:
        family, *_, address = socket.getaddrinfo(
            config.peer_host or None, config.peer_port, flags=socket.AI_PASSIVE
        )[0]
        socket.create_server(address, family=family).close()
    except OSError as error:
        return error.strerror or str(error)
    return ""
