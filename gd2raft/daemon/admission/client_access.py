"""The rule that a change of options must not end a running mount.

Whenever a brick reloads its volfile, it authenticates its clients again, and resolves the host names
in its lists for that. A mount that is then refused exits, and does not return when the list is
corrected. Mounts on peers have the volume's password, which overrides only the lists
of admitted clients.
"""

import asyncio
from collections.abc import Mapping

from gd2raft.core import model
from gd2raft.core.addresses import canonical, hosts_of, is_loopback
from gd2raft.core.guards.effects import OptionsChanged
from gd2raft.core.guards.harms import Concern, Harm, Kind
from gd2raft.core.volumes.client_addresses import (
    ALLOW,
    REJECT,
    SSL_ALLOW,
    directories_for,
    host_names,
)
from gd2raft.core.volumes.option_values import truth
from gd2raft.core.volumes.options import goes_into_volfiles
from gd2raft.core.volumes.own_bricks import rejected_peers
from gd2raft.core.wording import listed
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
    def __init__(self, names: Names) -> None:
        self._names = names

    def rule(self) -> Rule:
        summary = "Options under which bricks would refuse a running mount are the harm `mounts`."
        return Rule(effect=OptionsChanged, summary=summary, check=self._check)

    async def _check(
        self, context: FeatureContext, effect: OptionsChanged, _: Caller
    ) -> list[Concern]:
        after = effect.after
        before = effect.running
        changes_access = not ACCESS_OPTIONS.isdisjoint(effect.names)
        reloads = before is not None and any(map(goes_into_volfiles, effect.names))
        if not changes_access and not reloads:
            return []
        addresses, problems = await self._resolve(after)
        found: list[Concern] = []
        if not effect.names.isdisjoint((ALLOW, REJECT)):
            found += [f"{why}, so it matches no client until that is fixed" for why in problems]
            peers = filter(None, map(context.view().peer, after.peer_ids()))
            found.append(rejected_peers(after, peers))
        is_applied = truth(after.options.get(DYNAMIC_AUTH, "on")) is not False
        if before is None or not is_applied or not (changes_access or problems):
            return found
        addresses = {**(await self._resolve(before))[0], **addresses}
        own = {canonical(host) for peer in context.view().peers() for host in hosts_of(peer)}
        ended = set()
        for client in await mounted(context, before):
            has_password = client.host in own or is_loopback(client.host)
            if _is_refused(before, after, client, addresses, has_password=has_password):
                ended.add(client.host)
        return [*found, _harm(after, sorted(ended), problems)] if ended else found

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
    if truth(after.options.get(INSECURE, "on")) is False and client.port >= PRIVILEGED_BELOW:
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
    uses_tls = truth((volume.options | volume.running_tls).get("server.ssl", "off"))
    if not uses_tls or SSL_ALLOW not in volume.options:
        return None
    return set(volume.options[SSL_ALLOW].split(","))


def _harm(volume: model.Volume, hosts: list[str], problems: list[str]) -> Harm:
    text = (
        f"the bricks of volume {volume.name} may refuse the mounts on {listed(hosts, SHOWN_MAX)} "
        "under these options, and a mount that is refused exits for good"
    )
    advice = "keep admitting these machines, or unmount the volume there first"
    if problems:
        text += f" ({problems[0]})"
        advice = f"make the names in the volume's lists resolve, {advice}"
    return Harm(text, advice, Kind.MOUNTS, subjects=tuple(hosts))
