"""client rekey: move client machines to a new root certificate while they stay mounted.

Between start and commit, bricks accept both the old and the new certificates. See
core/security/volume_authority.py.
"""

from typing import Literal

from msgspec.structs import replace

from gd2raft.core import plan
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.security import volume_authority
from gd2raft.core.security.volume_authority import KEY, Authority
from gd2raft.core.wording import some

DELETED_MAX = 2000
"""Maximum number of old certificate records deleted in one commit. Any others have no effect."""


class ClientRekey(Request, frozen=True, kw_only=True):
    """`force` commits even if some machines have no new certificate, which locks them out."""

    action: Literal["start", "commit"]
    force: bool = False


def plan_rekey(view: View, request: ClientRekey, ids: Ids) -> Plan:
    if (authority := volume_authority.find(view)) is None:
        raise Refused(
            "the pool has not issued any certificates for volumes",
            hint="create the first one with `gd2 client certificate NAME`",
            code="not-possible",
        )
    secret = (ids.uuid() + ids.uuid()).replace("-", "")
    if request.action == "start":
        pool = authority.pool or volume_authority.pool_id(view)
        begun = replace(authority, pool=pool, signer=secret, renewing=True)
        return Plan(changes=(plan.put(view, KEY, authority if authority.renewing else begun),))
    check_commit(view, authority, force=request.force)
    old = list(volume_authority.clients(view.glance, authority, authority.generation))
    renewed = plan.put(view, KEY, authority.renewed(secret, force=request.force))
    return Plan(changes=(renewed, *map(plan.delete, old[:DELETED_MAX])))


def check_commit(view: View, authority: Authority, *, force: bool) -> None:
    """Raise Refused unless a rekey is started and, without force, every client is renewed."""
    if not authority.renewing:
        raise Refused(
            "no client rekey has been started", hint="gd2 client rekey start", code="not-started"
        )
    if not force and (waiting := volume_authority.not_renewed(view.glance, authority)):
        raise Refused(
            f"these machines do not have a new certificate yet: {some(waiting)}",
            hint="run `gd2 client certificate NAME folder NEW` for each machine, or commit with "
            "force to lock them out",
            code="not-renewed",
        )


COMMAND = Command(
    name="client-rekey",
    request=ClientRekey,
    role="admin",
    plan=plan_rekey,
    route=Route("POST", "/v1/clients/rekey", 204, "none"),
    summary="Start or commit the replacement of all client certificates.",
    audited=("action", "force"),
)
