"""georep invite and revoke: the commands that make a volume a secondary, and that end this."""

from msgspec.structs import replace

from gd2raft.commands import lookup
from gd2raft.commands.volume_change import follow_on_peers
from gd2raft.core import model, plan
from gd2raft.core.plan import Command, Conflict, Ids, Plan, Refused, Request, Route, View
from gd2raft.features.georep import records
from gd2raft.features.georep.commands import common
from gd2raft.features.georep.records import Access, Host, Invitation, Secondary

USER_PREFIX = "gd2geo-"
VALID_S, VALID_MAX_S = 900, 7 * 86400


class Offer(Request, frozen=True, kw_only=True):
    """`port` is the port of sshd on this pool's peers. `address` is needed only if the other site
    cannot reach the peers by their own names. All traffic then goes to that address, which must
    lead to the peer that receives this request.
    """

    volume: str
    port: int = 22
    address: str = ""
    entry: Host | None = None

    def check_body(self) -> None:
        if not 1 <= self.port <= 65535:
            raise Refused(f"{self.port} is not a port", hint="give a number from 1 to 65535")
        if self.address:
            common.check_text(common.HOST, self.address, "host name")


class GeorepInvite(Offer, frozen=True, kw_only=True):
    """The token expires after `valid` seconds. `force` accepts a volume that contains files or
    already has a primary. `port` is the port of sshd. `address` is the name of the receiving peer,
    for a primary that cannot reach the peers by their own names.
    """

    valid: int = VALID_S
    force: bool = False


class GeorepRevoke(Request, frozen=True, kw_only=True):
    """The volume keeps its files, and stays read-only if it is."""

    volume: str


def invitable(view: View, request: GeorepInvite) -> model.Volume:
    """Return the volume, or refuse if it cannot be offered as a secondary."""
    volume = lookup.started_volume(view, request.volume)
    if not 1 <= request.valid <= VALID_MAX_S:
        raise Refused(
            "the token's lifetime is out of range; choose one from one second to seven days",
            code="bad-duration",
        )
    old = records.secondary(view, volume.name)
    if old and old.primary and not request.force:
        role = "was promoted from being" if old.promotion else "already is"
        raise Conflict(
            f"volume {volume.name} {role} the secondary of {old.primary.host}::{old.primary.volume}",
            hint="add force to let the user of the new token take that primary's place",
            code="has-primary",
        )
    return volume


def offered(volume: model.Volume, request: Offer, ids: Ids, valid_s: float) -> Secondary:
    """Return the record of a secondary that waits for its token to be used."""
    if request.entry is None:
        raise Refused(
            "the ssh host key of this pool is unknown; check that sshd is running on the "
            "volume's peers",
            code="no-sshd",
        )
    common.check_host(request.entry)
    secret = ids.uuid() + ids.uuid()
    return Secondary(
        volume=volume.name,
        user=USER_PREFIX + volume.id.replace("-", "")[-12:],
        access=Access(port=request.port, address=request.address, peer_id=request.entry.peer_id),
        invitation=Invitation(secret=secret, expires=ids.now + valid_s, entry=request.entry),
    )


def plan_invite(view: View, request: GeorepInvite, ids: Ids) -> Plan:
    volume = invitable(view, request)
    secondary = offered(volume, request, ids, request.valid)
    if (old := records.secondary(view, volume.name)) and old.receives:
        secondary = replace(secondary, primary=old.primary)  # It works until the token is used.
    return Plan(
        locks=(f"volume/{volume.name}",),
        changes=(
            plan.put(view, secondary.store_key, secondary),
            common.as_secondary(view, volume),
        ),
        after=(follow_on_peers(volume),),
        result={"volume": volume.name},
    )


def plan_revoke(view: View, request: GeorepRevoke, ids: Ids) -> Plan:
    secondary = common.secondary_of(view, request.volume)
    return Plan(
        locks=(f"volume/{secondary.volume}",),
        changes=(plan.delete(secondary.store_key),),
        result={"volume": secondary.volume},
    )


INVITE = Command(
    name="georep-invite",
    role="admin",
    scope="pool",
    request=GeorepInvite,
    plan=plan_invite,
    route=Route("POST", f"{common.VOLUME_PATH}/invite", 200, "georep-token", ("entry",)),
    audited=("force",),
    summary="Make a volume a read-only secondary, and return a one-time token for its primary.",
)
REVOKE = Command(
    name="georep-revoke",
    role="admin",
    request=GeorepRevoke,
    plan=plan_revoke,
    route=Route("POST", f"{common.VOLUME_PATH}/revoke", 204),
    summary="Withdraw the primary's access to a secondary volume, and any unused token.",
)
