"""Requests without TLS are answered as far as the pool's option rest.plain-http says; and how
a client gets from there to HTTPS.
"""

from __future__ import annotations

import hmac

from gd2raft.core.plan import CommandError
from gd2raft.core.security.rest_options import plain_http
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Routes
from gd2raft.rest.schemas import Shape

ROUTES = Routes()


class AuthorityInfo(Shape, frozen=True, kw_only=True):
    """`certificate`: PEM. `proofs`: HMAC-SHA256 in hex, by the pool's secret (several while that
    changes), of: `gd2raft authority`, the request's Authorization header and the certificate, with
    newlines between them.
    """

    certificate: str
    proofs: list[str]


@ROUTES.add(
    "GET /v1/cluster/authority", "cluster-authority", AuthorityInfo, role="admin", errors=(503,)
)
async def get_authority(call: Call) -> Reply:
    """The certificate authority of HTTPS, proved by the pool's secret."""
    certificate = call.api.https_authority()
    proved = f"gd2raft authority\n{call.headers.get('Authorization', '')}\n{certificate}"
    secrets = (call.api.secret(), *call.api.other_secrets())
    proofs = [hmac.digest(key, proved.encode(errors="replace"), "sha256").hex() for key in secrets]
    return Reply(body=AuthorityInfo(certificate=certificate, proofs=proofs))


def may_be_overheard(call: Call) -> bool:
    """Also over TLS, with a token that anybody may have read on the network."""
    return not call.private or (call.encrypted and bool(call.claims.get("plain")))


def check(call: Call) -> None:
    """Raises CommandError."""
    if call.encrypted or (allowed := plain_http(call.api.view())) == "on":
        return
    if allowed == "off" or not call.private:
        raise CommandError(
            f"this pool answers no plain HTTP (rest.plain-http is {allowed})",
            hint="use https://HOST:24007, with --cacert and a copy of tls/services/ca.pem from the state folder of a peer",
            code="needs-https",
            http=403,
        )
