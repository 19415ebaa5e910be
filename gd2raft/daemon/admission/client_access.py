"""The rule that a change of options must not end a running mount.

Whenever a brick reloads its volfile, it authenticates its clients again, and resolves the host names
in its lists for that. A mount that is then refused exits, and does not return when the list is
corrected. With server.dynamic-auth off, that happens at its next connection or graph instead.

The bricks know their clients. If the volume is stopped or no brick answers, the clients that hold
its volfile stand in for them, as they always do for its snapshots. Root's mount on a peer can have
the volume's password, which overrides only the lists of admitted clients.

A closed pool also withholds the volfile from an address that is not listed. Such a mount would miss
later changes of bricks, and lose writes.
"""

import asyncio
import re
from collections.abc import Mapping

from gd2raft.core import model
from gd2raft.core.addresses import canonical, hosts_of, is_loopback
from gd2raft.core.guards.effects import OptionsChanged
from gd2raft.core.guards.harms import Concern, Harm, Kind
from gd2raft.core.monitoring.network.reachability import VolumeClients
from gd2raft.core.options.client_addresses import (
    ALLOW,
    LOOPBACK,
    REJECT,
    SSL_ALLOW,
    directories_for,
    host_names,
)
from gd2raft.core.options.option_values import truth
from gd2raft.core.options.options import goes_into_volfiles
from gd2raft.core.options.own_bricks import rejected_peers
from gd2raft.core.security import client_lists, exposure
from gd2raft.core.wording import listed
from gd2raft.daemon.monitoring.network_checks import NetworkChecks
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.evidence.mounts import Connection, mounted
from gd2raft.peers.names import LookupFailed, Names

DYNAMIC_AUTH = "server.dynamic-auth"
INSECURE = "server.allow-insecure"
PRIVILEGED_BELOW = 1024
ACCESS_OPTIONS = frozenset({ALLOW, REJECT, SSL_ALLOW, DYNAMIC_AUTH, INSECURE})
NAMES_MAX = 256
"""The most host names that are resolved. A list of the maximum length has fewer."""
SHOWN_MAX = 10

Addresses = Mapping[str, tuple[str, ...]]
"""The addresses of each host name that resolves."""


class ClientAccess:
    def __init__(self, names: Names, network: NetworkChecks) -> None:
        self._names = names
        self._network = network

    def rule(self) -> Rule:
        summary = "Options under which bricks would refuse a running mount are the harm `mounts`."
        return Rule(effect=OptionsChanged, summary=summary, check=self._check)

    async def _check(
        self, context: FeatureContext, effect: OptionsChanged, caller: Caller
    ) -> list[Concern]:
        after = client_lists.applied(caller.later, effect.after)
        before = effect.volume and client_lists.applied(context.view(), effect.volume)
        is_running = effect.running is not None
        changes_access = not ACCESS_OPTIONS.isdisjoint(effect.names)
        reloads = is_running and any(map(goes_into_volfiles, effect.names))
        if not changes_access and not reloads:
            return []
        addresses, problems = await self._resolve(after)
        found: list[Concern] = []
        if not effect.names.isdisjoint((ALLOW, REJECT)):
            found += [f"{why}, so it matches no client until that is fixed" for why in problems]
            peers = filter(None, map(context.view().peer, after.peer_ids()))
            found.append(rejected_peers(after, peers))
        if before is None or before.state is model.VolumeState.CREATED:
            return found
        if not changes_access and not problems:
            return found
        addresses = {**(await self._resolve(before))[0], **addresses}
        reports = await self._network.reports(sorted(context.online()), before)
        connected = await mounted(context, before) if is_running else None
        clients = _volfile_holders(before, reports) if connected is None else connected
        # Unless the bricks check a client now, one that is already locked out loses nothing.
        is_checked_now = connected is not None and _is_on(after, DYNAMIC_AUTH)
        trusted = _with_password(context.view(), reports)
        doubted = _may_lack_password(context.view(), before, reports)
        ended = set()
        for client in clients:
            has_password = client.host in trusted or is_loopback(client.host)
            if has_password and client.host in doubted:
                # The password is proven only if nothing else admits the mount.
                has_password = _is_refused(before, before, client, addresses, has_password=False)
            was_refused, is_refused = (
                _is_refused(before, each, client, addresses, has_password=has_password)
                for each in (before, after)
            )
            if is_refused and (is_checked_now or not was_refused):
                ended.add(client.host)
        ended |= _ended_at_snapshots(before, after, reports, addresses)
        if ended:
            found.append(_harm(after, sorted(ended), problems))
        elif is_running and connected is None:
            found += _without_answer(before, after)
        if stranded := _without_volfile(context.view(), caller.later, effect, reports) - ended:
            found.append(_harm_of_stranding(after, sorted(stranded)))
        return found

    async def _resolve(self, volume: model.Volume) -> tuple[Addresses, list[str]]:
        """Resolve the names in the volume's lists, and say why some do not resolve."""
        lists = (volume.options.get(option, "") for option in (ALLOW, REJECT))
        names = list(dict.fromkeys(name for each in lists for name in host_names(each)))
        addresses = {}
        problems = []

        async def resolve(name: str) -> None:
            try:
                addresses[name.lower()] = await self._names.resolve(name)
            except LookupFailed as error:
                problems.append(str(error))

        await asyncio.gather(*map(resolve, names[:NAMES_MAX]))
        return addresses, sorted(problems)


def _is_on(volume: model.Volume, option: str) -> bool:
    """Return the value of an option that is on by default."""
    return truth(volume.options.get(option, "on")) is not False


def _volfile_holders(volume: model.Volume, reports: Mapping[str, VolumeClients]) -> set[Connection]:
    """Return the connections that the holders of the volume's volfile would make to its bricks."""
    return {
        _connection(volume, host)
        for report in reports.values()
        for host in report.mounted | report.without_password | (report.served or frozenset())
    }


def _connection(volume: model.Volume, host: str) -> Connection:
    port = PRIVILEGED_BELOW if _is_on(volume, INSECURE) else 0
    return Connection(canonical(host or LOOPBACK), port, op_version=0)


def _ended_at_snapshots(
    before: model.Volume,
    after: model.Volume,
    reports: Mapping[str, VolumeClients],
    addresses: Addresses,
) -> set[str]:
    """Return the addresses of the mounts of snapshots that only the new options would refuse."""
    ended = set()
    for host in {host for report in reports.values() for host in report.of_snapshots}:
        client = _connection(before, host)
        was_refused, is_refused = (
            _is_refused(before, each, client, addresses, has_password=False)
            for each in (before, after)
        )
        if is_refused and not was_refused:
            ended.add(client.host)
    return ended


def _with_password(view: model.View, reports: Mapping[str, VolumeClients]) -> set[str]:
    """Return the addresses of the peers on which every mount has the volume's password."""
    lacking = {canonical(host) for report in reports.values() for host in report.without_password}
    found: set[str] = set()
    for peer in view.peers():
        # A mount may reach the bricks from another address than its volfile server.
        addresses = set(map(canonical, hosts_of(peer)))
        if addresses.isdisjoint(lacking):
            found |= addresses
    return found


def _may_lack_password(
    view: model.View, volume: model.Volume, reports: Mapping[str, VolumeClients]
) -> set[str]:
    """Return the addresses of the peers whose own daemon serves a mount of unknown credentials."""
    found: set[str] = set()
    for peer in filter(None, map(view.peer, reports)):
        addresses = set(map(canonical, hosts_of(peer)))
        report = reports[peer.id]
        for host in report.mounted | (report.served or frozenset()):
            is_own = not host or is_loopback(host) or canonical(host) in addresses
            if is_own and not exposure.surely_has_password(volume, host):
                found |= {address for address in addresses if not is_loopback(address)}
    return found


def _without_volfile(
    now: model.View, later: model.View, effect: OptionsChanged, reports: Mapping[str, VolumeClients]
) -> set[str]:
    """Return the addresses of other machines to which the daemons would stop serving the volfile."""
    assert effect.volume is not None
    found = set()
    for peer_id, report in reports.items():
        for host in report.without_password:
            if is_loopback(host) or any(peer.id == peer_id for peer in now.find_peers(host)):
                continue
            is_served = client_lists.gets_volfile(now, effect.volume, host)
            if is_served and not client_lists.gets_volfile(later, effect.after, host):
                found.add(canonical(host))
    return found


def _without_answer(before: model.Volume, after: model.Volume) -> list[Concern]:
    """Judge a change while the clients of a started volume are unknown.

    A change that admits somebody new may correct a lockout, so it must remain possible.
    """
    if not _admits_more(before, than=after):
        return []
    text = (
        f"no brick of volume {after.name} answers, so its mounts are unknown, and a mount that "
        "these options no longer admit exits for good"
    )
    if _admits_more(after, than=before):
        return [text]
    advice = f"repeat the command when `gd2 volume status {after.name} clients` lists the clients"
    return [Harm(text, advice, Kind.MOUNTS)]


def _admits_more(volume: model.Volume, *, than: model.Volume) -> bool:
    """Return whether `volume` may admit a client that `than` does not, judged by list entries."""

    def entries(of: model.Volume, option: str, default: str) -> set[str]:
        found = set(re.findall(r"[^|,()]+", of.options.get(option, default)))
        return {"*"} if "*" in found else found - {client_lists.NOBODY}

    for option in (ALLOW, SSL_ALLOW):
        others = entries(than, option, "*")
        if others != {"*"} and entries(volume, option, "*") - others:
            return True
    if entries(than, REJECT, "") - entries(volume, REJECT, ""):
        return True
    return _is_on(volume, INSECURE) and not _is_on(than, INSECURE)


def _is_refused(
    before: model.Volume,
    after: model.Volume,
    client: Connection,
    addresses: Addresses,
    *,
    has_password: bool,
) -> bool:
    """Return whether the client loses a right that it may be using.

    Bricks show neither the directory that a client has mounted nor the name in its certificate.
    """
    if not _is_on(after, INSECURE) and client.port >= PRIVILEGED_BELOW:
        return True
    hosts = [client.host, *(name for name, known in addresses.items() if client.host in known)]
    is_by_certificate = _certificate_names(after) is not None
    options = [dict(volume.options) for volume in (before, after)]
    if has_password or is_by_certificate:
        for each in options:
            each.pop(ALLOW, None)
    had, has = (directories_for(each, hosts) for each in options)
    if not has or ("*" not in has and not had <= has):
        return True
    if has_password:
        return False
    if (names := _certificate_names(after)) is not None:
        former = _certificate_names(before) or {"*"}
        return "*" not in names and not former <= names
    return False


def _certificate_names(volume: model.Volume) -> set[str] | None:
    """Return the names in auth.ssl-allow if that list applies, in place of auth.allow."""
    if not client_lists.uses_tls(volume) or SSL_ALLOW not in volume.options:
        return None
    return set(volume.options[SSL_ALLOW].split(","))


def _harm(volume: model.Volume, hosts: list[str], problems: list[str]) -> Harm:
    text = (
        f"the bricks of volume {volume.name} may refuse the mounts on {listed(hosts, SHOWN_MAX)} "
        "under these options, and a mount that is refused exits for good"
    )
    advice = "keep admitting these machines, or unmount the volume and its snapshots there first"
    if problems:
        text += f" ({problems[0]})"
        advice = f"make the names in the volume's lists resolve, {advice}"
    return Harm(text, advice, Kind.MOUNTS, subjects=tuple(hosts))


def _harm_of_stranding(volume: model.Volume, hosts: list[str]) -> Harm:
    text = (
        f"the mounts on {listed(hosts, SHOWN_MAX)} would get no more volfiles of volume "
        f"{volume.name}, so they would miss changes of its bricks and then lose writes"
    )
    advice = "keep admitting these addresses, or unmount the volume there first"
    return Harm(text, advice, Kind.MOUNTS, subjects=tuple(hosts))
