"""Decides which machines may mount a volume, and edits the lists that say so.

A volume with `auth.allow` admits that list. Every other volume admits the pool's list. A new pool's
list is empty. The list of a pool that was upgraded, taken over or restored from an older export has
`*`, until an administrator removes it.

Root on a peer needs no entry, because its own daemon gives it the volume's password.
"""

import functools
import re
from collections.abc import Collection, Sequence

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.addresses import canonical
from gd2raft.core.options import client_addresses
from gd2raft.core.options.client_addresses import ALLOW, REJECT, SSL_ALLOW
from gd2raft.core.options.option_values import truth
from gd2raft.core.volumes.shared_storage import is_for_peers_only

FEATURE = "client-lists"
EVERYBODY = "*"
NOBODY = "0.0.0.0"
"""Stands for an empty list, which GlusterFS cannot express. No client has this address."""


def of_pool(view: model.View) -> tuple[str, ...]:
    """Return the pool's list. A peer that does not know its pool yet admits nobody."""
    cluster = view.cluster()
    return () if cluster is None else of_cluster(cluster)


def of_cluster(cluster: model.Cluster) -> tuple[str, ...]:
    return cluster.clients if cluster.closed else (EVERYBODY, *cluster.clients)


def with_list(cluster: model.Cluster, entries: Sequence[str]) -> model.Cluster:
    """Return the pool's record with another list. A pool that was closed once stays marked so."""
    if cluster.closed or EVERYBODY not in entries:
        return replace(cluster, closed=True, clients=tuple(entries))
    return replace(cluster, clients=tuple(entry for entry in entries if entry != EVERYBODY))


def is_closed(view: model.View) -> bool:
    """Return whether the daemons withhold volfiles and the inventory from unlisted machines."""
    return EVERYBODY not in of_pool(view)


def follows_pool(volume: model.Volume) -> bool:
    """Return whether the pool's list applies. Shared storage admits only peers in any case."""
    return ALLOW not in volume.options and not is_for_peers_only(volume.name)


def applied(view: model.View, volume: model.Volume) -> model.Volume:
    """Return the volume with the auth.allow that is in effect. It stays unset if that is `*`."""
    if not follows_pool(volume) or not is_closed(view):
        return volume
    return replace(volume, options=volume.options | {ALLOW: value_of(of_pool(view))})


def value_of(entries: Sequence[str]) -> str:
    return ",".join(entries) or NOBODY


def entries_of(value: str) -> list[str]:
    """Return the entries of an auth.allow. A directory and its addresses are one entry.

    >>> entries_of("10.0.0.1,web"), entries_of("/(a,b),/dir(c)"), entries_of(NOBODY)
    (['10.0.0.1', 'web'], ['/(a,b)', '/dir(c)'], [])
    """
    return [entry for entry in re.split(r",(?![^(]*\))", value) if entry not in ("", NOBODY)]


def of_volume(view: model.View, volume: model.Volume) -> list[str]:
    """Return the entries of the list that is in effect for the volume."""
    if is_for_peers_only(volume.name):
        return []
    return list(of_pool(view)) if follows_pool(volume) else entries_of(volume.options[ALLOW])


def admits(view: model.View, volume: model.Volume, addresses: Collection[str]) -> bool:
    """Return whether the volume's bricks may admit a client with one of these addresses.

    Only a brick sees the name in a certificate, and host names are not resolved here. A list of
    either may therefore admit any address.
    """
    if is_for_peers_only(volume.name):
        return False
    if uses_tls(volume) and SSL_ALLOW in volume.options:
        return True
    allow = applied(view, volume).options.get(ALLOW, EVERYBODY)
    return any(_may_admit(allow, address) for address in addresses)


def gets_volfile(view: model.View, volume: model.Volume, address: str) -> bool:
    """Return whether the daemons may serve the volume's volfile to another machine."""
    return not is_closed(view) or admits(view, volume, [address])


def deciding_names(view: model.View, volume: model.Volume, addresses: Collection[str]) -> list[str]:
    """Return the host names of which one must resolve to the client, if no other entry admits it."""
    if not admits(view, volume, addresses) or (uses_tls(volume) and SSL_ALLOW in volume.options):
        return []
    allow = volume.options.get(ALLOW, EVERYBODY)  # The pool's list has no host names.
    names = client_addresses.host_names(allow)
    return [] if not names or any(lists([allow], address) for address in addresses) else names


def surely_admits(view: model.View, volume: model.Volume, addresses: Collection[str]) -> bool:
    """Return whether `admits` holds, whatever the list's host names resolve to."""
    return admits(view, volume, addresses) and not deciding_names(view, volume, addresses)


def is_rejected(volume: model.Volume, address: str) -> bool:
    """Return whether auth.reject bars the address from every directory, so that no entry helps."""
    barred = {REJECT: volume.options.get(REJECT, "")}
    return not client_addresses.directories_for(barred, [address])


def uses_tls(volume: model.Volume) -> bool:
    return bool(truth((volume.options | volume.running_tls).get("server.ssl", "off")))


def is_known(view: model.View, address: str) -> bool:
    """Return whether a machine may read the inventory: a peer, or one that any list names."""
    if view.find_peers(address) or lists(of_pool(view), address):
        return True
    own_lists = {volume.options.get(ALLOW, NOBODY) for volume in view.volumes()}
    return any(lists([value], address) for value in own_lists)


def lists(entries: Sequence[str], address: str) -> bool:
    """Return whether one of the entries covers the address. Host names are not resolved."""
    return client_addresses.allowed_anywhere({ALLOW: value_of(entries)}, address)


@functools.lru_cache(maxsize=16384)
def _may_admit(allow: str, address: str) -> bool:
    return client_addresses.may_admit(allow, address)


def extended(entries: Sequence[str], addresses: Sequence[str]) -> list[str]:
    """Add the addresses that a list lacks. With directories, add them to each and to the root.

    >>> extended(["10.0.0.1"], ["10.0.0.1", "fd00::1"])
    ['10.0.0.1', 'fd00::1']
    >>> extended(["/a(web)"], ["10.0.0.1"])
    ['/(10.0.0.1)', '/a(web|10.0.0.1)']
    """
    directories = _by_directory(entries)
    if not directories:
        return _union(entries, addresses)
    directories = {"/": [], **directories}
    return _joined({name: _union(listed, addresses) for name, listed in directories.items()})


def reduced(entries: Sequence[str], addresses: Sequence[str]) -> list[str]:
    """Remove the addresses from a list, and from each of its directories.

    >>> reduced(["fd00::1", "web"], ["FD00:0::1"]), reduced(["/(a|b)", "/dir(a)"], ["a"])
    (['web'], ['/(b)'])
    """
    unwanted = set(map(canonical, addresses))

    def remaining(listed: Sequence[str]) -> list[str]:
        return [entry for entry in listed if canonical(entry) not in unwanted]

    if directories := _by_directory(entries):
        return _joined({name: remaining(listed) for name, listed in directories.items()})
    return remaining(entries)


def has_entry(entries: Sequence[str], address: str) -> bool:
    return canonical(address) in _canonical_entries(entries)


def _canonical_entries(entries: Sequence[str]) -> set[str]:
    return set(map(canonical, re.split(r"[|,()]", ",".join(entries))))


def _union(entries: Sequence[str], addresses: Sequence[str]) -> list[str]:
    found = list(entries)
    known = _canonical_entries(entries)
    for address in addresses:
        if canonical(address) not in known:
            known.add(canonical(address))
            found.append(address)
    return found


def _by_directory(entries: Sequence[str]) -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    for entry in (entry for entry in entries if "(" in entry):
        directory, _, listed = entry.removesuffix(")").partition("(")
        found.setdefault(directory, []).extend(re.split(r"[|,]", listed))
    return found


def _joined(directories: dict[str, list[str]]) -> list[str]:
    return [f"{name}({'|'.join(listed)})" for name, listed in directories.items() if listed]
