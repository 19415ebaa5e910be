"""Enforcement of the pool option rest.plain-http, and the route that lets clients adopt HTTPS."""

import hmac

from gd2raft.core.plan import CommandError
from gd2raft.core.security.rest_options import plain_http
from gd2raft.rest.call import Call
from gd2raft.rest.proxies import PROXY_HINT
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Routes
from gd2raft.rest.schemas import Shape

ROUTES = Routes()


class AuthorityInfo(Shape, frozen=True, kw_only=True):
    """The certificate authority for HTTPS, with proof that it belongs to this pool.

    `certificate` is in PEM format. Each entry of `proofs` is a hexadecimal HMAC-SHA256, keyed with
    the pool's secret, of three values joined by newlines: the text `gd2raft authority`, the
    request's Authorization header and the certificate. There are several proofs while the secret is
    being rotated.
    """

    certificate: str
    proofs: list[str]


@ROUTES.read(
    "GET /v1/cluster/authority", "cluster-authority", AuthorityInfo, role="admin", errors=(503,)
)
async def get_authority(call: Call) -> Reply:
    """Get the certificate authority for HTTPS, authenticated with the pool's secret."""
    certificate = call.api.https_authority()
    proved = f"gd2raft authority\n{call.headers.get('Authorization', '')}\n{certificate}"
    secrets = (call.api.secret(), *call.api.other_secrets())
    proofs = [hmac.digest(key, proved.encode(errors="replace"), "sha256").hex() for key in secrets]
    return Reply(body=AuthorityInfo(certificate=certificate, proofs=proofs))


def may_be_overheard(call: Call) -> bool:
    """Return whether someone on the network may have read the request or its token.

    This includes a request over TLS whose token was created for plain HTTP.
    """
    return not call.private or (call.encrypted and bool(call.claims.get("plain")))


def check(call: Call) -> None:
    """Raise CommandError if the request uses plain HTTP and rest.plain-http forbids that."""
    if call.encrypted or (allowed := plain_http(call.api.view())) == "on":
        return
    if allowed == "off" or not call.private:
        raise CommandError(
            f"this pool does not accept plain HTTP (rest.plain-http is {allowed})",
            hint="use https://HOST:24007, and pass --cacert with a copy of tls/services/ca.pem "
            f"from a peer's state directory; {PROXY_HINT}",
            code="needs-https",
            http=403,
        )
