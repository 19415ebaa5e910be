"""client allow and client remove: edit the pool's list of clients, or a volume's own."""

from collections.abc import Sequence

from msgspec.structs import replace

from gd2raft.commands import lookup
from gd2raft.commands.create_request import VolumeCreate
from gd2raft.commands.volume_set import VolumeSet, plan_set
from gd2raft.core import model, plan
from gd2raft.core.amend import planned_volume, with_planned_options
from gd2raft.core.options import client_addresses
from gd2raft.core.options.client_addresses import ALLOW
from gd2raft.core.options.options import VALUE_BYTES_MAX
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.pool import feature_levels
from gd2raft.core.security import client_lists
from gd2raft.core.security.client_lists import EVERYBODY
from gd2raft.core.security.inputs import VolumeText
from gd2raft.core.volumes.shared_storage import is_for_peers_only
from gd2raft.core.wording import listed

REPLY = "client-list"
NAMED_MAX = 5


class ClientAllow(Request, frozen=True, kw_only=True):
    """Each of `addresses` is an IP address, a network such as 10.0.0.0/24, or `*` for all."""

    addresses: list[str]


class ClientRemove(Request, frozen=True, kw_only=True):
    """Each of `addresses` is an entry of the list."""

    addresses: list[str]


class VolumeClientAllow(Request, frozen=True, kw_only=True):
    """A volume's first own list begins as a copy of the pool's."""

    volume: str
    addresses: list[VolumeText]


class VolumeClientRemove(Request, frozen=True, kw_only=True):
    """A volume's first own list begins as a copy of the pool's."""

    volume: str
    addresses: list[VolumeText]


def plan_allow(view: View, request: ClientAllow, ids: Ids) -> Plan:
    entries = _extended(client_lists.of_pool(view), request.addresses)
    remarks = _remarks(view, entries, request.addresses)
    own = [volume for volume in view.glance.volumes() if ALLOW in volume.options]
    lacking = [
        volume.name
        for volume in own
        if not all(_covers(client_lists.of_volume(view, volume), a) for a in request.addresses)
    ]
    if lacking:
        remarks.append(
            f"these volumes have lists of their own, which stay as they are: "
            f"{listed(lacking, NAMED_MAX)}; to change one, add `volume NAME` to the command"
        )
    return _of_pool(view, entries, remarks)


def plan_remove(view: View, request: ClientRemove, ids: Ids) -> Plan:
    entries = _reduced(client_lists.of_pool(view), request.addresses, "the pool")
    remarks = _still_admitted(entries, request.addresses)
    admitting = [
        volume.name
        for volume in view.glance.volumes()
        if ALLOW in volume.options
        if any(_covers(client_lists.of_volume(view, volume), a) for a in request.addresses)
    ]
    if admitting:
        remarks.append(
            f"these volumes have lists of their own, which still admit that: "
            f"{listed(admitting, NAMED_MAX)}; to change one, add `volume NAME` to the command"
        )
    return _of_pool(view, entries, remarks)


def plan_volume_allow(view: View, request: VolumeClientAllow, ids: Ids) -> Plan:
    volume = _editable(view, request.volume)
    entries = _extended(client_lists.of_volume(view, volume), request.addresses)
    return _of_volume(view, volume, entries, _remarks(view, entries, request.addresses), ids)


def plan_volume_remove(view: View, request: VolumeClientRemove, ids: Ids) -> Plan:
    volume = _editable(view, request.volume)
    before = client_lists.of_volume(view, volume)
    entries = _reduced(before, request.addresses, f"volume {volume.name}")
    return _of_volume(view, volume, entries, _still_admitted(entries, request.addresses), ids)


def admit_to_new(view: View, request: VolumeCreate, planned: Plan) -> Plan:
    """Give a new volume a list of its own, which has only the request's addresses."""
    if not request.allow:
        return planned
    options = planned_volume(planned, request.name).options
    if ALLOW in options:
        raise _bad(f"both allow and the option {ALLOW} are given", "remove one of them")
    _check_editable(request.name)
    value = client_lists.value_of(_extended((), request.allow))
    return with_planned_options(planned, request.name, {**options, ALLOW: value})


def _editable(view: View, name: str) -> model.Volume:
    volume = lookup.volume(view, name)
    _check_editable(volume.name)
    return volume


def _check_editable(name: str) -> None:
    if is_for_peers_only(name):
        raise Refused(
            f"only peers may mount volume {name}, whatever a list says",
            hint="keep the files of other machines in another volume",
            code="not-possible",
        )


def _of_pool(view: View, entries: Sequence[str], remarks: Sequence[str]) -> Plan:
    feature_levels.require(
        view, client_lists.FEATURE, "the pool gets its list of clients when its upgrade is finished"
    )
    cluster = view.cluster()
    assert cluster is not None, "internal error: the pool has no cluster record"
    change = plan.put(view, model.CLUSTER, client_lists.with_list(cluster, entries))
    return Plan(locks=("options",), changes=(change,), concerns=tuple(remarks))


def _of_volume(
    view: View, volume: model.Volume, entries: Sequence[str], remarks: list[str], ids: Ids
) -> Plan:
    request = VolumeSet(volume=volume.name, options={ALLOW: client_lists.value_of(entries)})
    if client_lists.follows_pool(volume):
        remarks.append(
            f"volume {volume.name} now has a list of its own, so later changes of the pool's list "
            f"do not apply to it; `gd2 volume reset {volume.name} {ALLOW}` undoes that"
        )
    planned = plan_set(view, request, ids)
    return replace(planned, concerns=(*planned.concerns, *remarks))


def _extended(entries: Sequence[str], addresses: Sequence[str]) -> list[str]:
    _check_given(addresses)
    for address in addresses:
        if any(char in ",|()" or char.isspace() for char in address) or address.startswith("/"):
            raise _bad(f"{address[:80]!r} is not one address or network", "give each on its own")
        _check_list([address])
        if client_addresses.host_names(address):
            raise _bad(
                f"{address[:80]!r} is a host name, and a mount would end whenever a brick fails to "
                "resolve it",
                f"give its address, which `getent ahosts {address[:80]}` shows",
            )
        if address == client_lists.NOBODY:
            raise _bad(f"no machine has the address {address}", "to admit all machines, give '*'")
    found = client_lists.extended(entries, addresses)
    _check_list([entry for entry in found if entry != EVERYBODY])
    return found


def _check_list(entries: Sequence[str]) -> None:
    value = client_lists.value_of(entries)
    if len(value.encode()) > VALUE_BYTES_MAX:
        raise _bad(
            f"the list would have more than {VALUE_BYTES_MAX} bytes",
            "admit networks instead of single addresses",
        )
    try:
        client_addresses.check(value)
    except client_addresses.AddressRefused as error:
        raise _bad(f"the list {error}") from None


def _reduced(entries: Sequence[str], addresses: Sequence[str], owner: str) -> list[str]:
    _check_given(addresses)
    for address in addresses:
        if not client_lists.has_entry(entries, address):
            raise Refused(
                f"{address[:80]!r} is not an entry in the list of {owner}",
                hint=f"its entries are {listed(entries, 20)}" if entries else "the list is empty",
                code="not-set",
            )
    return client_lists.reduced(entries, addresses)


def _check_given(addresses: Sequence[str]) -> None:
    if not addresses or not all(addresses):
        raise _bad("no address was specified", "give an address or a network, such as 10.0.0.0/24")


def _bad(message: str, hint: str = "") -> Refused:
    return Refused(message, hint=hint, code="bad-address")


def _covers(entries: Sequence[str], entry: str) -> bool:
    return client_lists.has_entry(entries, entry) or client_lists.lists(entries, entry)


def _remarks(view: View, entries: Sequence[str], addresses: Sequence[str]) -> list[str]:
    if EVERYBODY in entries and EVERYBODY not in addresses:
        return ["the list also has '*', so every machine can mount until you remove that entry"]
    peers = sorted({peer.hostname for a in addresses for peer in view.glance.find_peers(a)})
    if not peers:
        return []
    return [
        f"every user of peer {listed(peers, NAMED_MAX)} can now reach the files; root there needs "
        "no entry if it mounts from localhost"
    ]


def _still_admitted(entries: Sequence[str], addresses: Sequence[str]) -> list[str]:
    if covered := [address for address in addresses if client_lists.lists(entries, address)]:
        return [f"another entry of the list still admits {listed(covered, NAMED_MAX)}"]
    return []


COMMANDS = (
    Command(
        name="client-allow",
        request=ClientAllow,
        role="admin",
        plan=plan_allow,
        route=Route("POST", "/v1/clients/allow", 200, REPLY),
        summary="Add machines to the pool's list of clients.",
        audited=("addresses",),
    ),
    Command(
        name="client-remove",
        request=ClientRemove,
        role="admin",
        plan=plan_remove,
        route=Route("POST", "/v1/clients/remove", 200, REPLY),
        summary="Remove entries from the pool's list of clients.",
        audited=("addresses",),
    ),
    Command(
        name="volume-client-allow",
        request=VolumeClientAllow,
        role="operator",
        plan=plan_volume_allow,
        route=Route("POST", "/v1/volumes/{volume}/clients/allow", 200, REPLY),
        summary="Add machines to a volume's own list of clients.",
        audited=("addresses",),
    ),
    Command(
        name="volume-client-remove",
        request=VolumeClientRemove,
        role="operator",
        plan=plan_volume_remove,
        route=Route("POST", "/v1/volumes/{volume}/clients/remove", 200, REPLY),
        summary="Remove entries from a volume's own list of clients.",
        audited=("addresses",),
    ),
)
