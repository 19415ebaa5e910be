"""Enforcement of the pool option rest.plain-http, and the route that lets clients adopt HTTPS."""

import hmac
import re

from gd2raft.core.plan import CommandError
from gd2raft.core.security.rest_options import plain_http
from gd2raft.rest import auth
from gd2raft.rest.call import Call
from gd2raft.rest.proxies import PROXY_HINT
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Routes
from gd2raft.rest.schemas import Shape

ROUTES = Routes()
PAGES = ("/", "/ui")
_HOST = re.compile(r"([A-Za-z0-9._-]+|\[[0-9A-Fa-f:.]+\])(:[0-9]{1,5})?")


class AuthorityInfo(Shape, frozen=True, kw_only=True):
    """The certificate authority for HTTPS, with proof that it belongs to this pool.

    `certificate` is in PEM format. Each entry of `proofs` is a hexadecimal HMAC-SHA256, keyed with
    the pool's secret, of three values joined by newlines: the text `gd2raft authority`, the
    request's Authorization header and the certificate. There are several proofs while the secret is
    being rotated. A user who signs with EdDSA gets one more, keyed with the hexadecimal digits of
    that user's public key, which the pool does not publish.
    """

    certificate: str
    proofs: list[str]


@ROUTES.read(
    "GET /v1/cluster/authority", "cluster-authority", AuthorityInfo, scope="any", errors=(503,)
)
async def get_authority(call: Call) -> Reply:
    """Get the certificate authority for HTTPS, with proof that it belongs to this pool."""
    certificate = call.api.https_authority()
    proved = f"gd2raft authority\n{call.headers.get('Authorization', '')}\n{certificate}"
    secrets = [call.api.secret(), *call.api.other_secrets()]
    if isinstance(call.token_key, auth.PublicKey):
        secrets.append(call.token_key.digits.encode())
    elif isinstance(call.token_key, bytes) and call.token_key not in secrets:
        secrets.append(call.token_key)  # A user of an early release, who has no key pair.
    proofs = [hmac.digest(key, proved.encode(errors="replace"), "sha256").hex() for key in secrets]
    return Reply(body=AuthorityInfo(certificate=certificate, proofs=proofs))


def may_be_overheard(call: Call) -> bool:
    """Return whether someone on the network may have read the request or its token.

    This includes a request over TLS whose token was created for plain HTTP.
    """
    return not call.private or (call.encrypted and bool(call.claims.get("plain")))


def check(call: Call) -> Reply | None:
    """Apply rest.plain-http, and return None if the request may be answered.

    A browser that opens the dashboard over forbidden plain HTTP gets a redirect. Any other such
    request raises CommandError, because a program that followed a redirect would go on sending
    each request in clear text first.
    """
    if call.encrypted:
        return None
    allowed = plain_http(call.api.view())
    if allowed == "on" or (allowed == "local" and call.private):
        return None
    host = call.headers.get("Host", "")
    opens_page = call.method in ("GET", "HEAD") and call.raw_path in PAGES
    # Behind a proxy that hides its client's scheme, the redirect would never end.
    if opens_page and not call.forwarded and _HOST.fullmatch(host):
        return Reply(status=302, headers={"Location": f"https://{host}/ui"})
    raise CommandError(
        f"this pool does not accept plain HTTP (rest.plain-http is {allowed})",
        hint="use https://HOST:24007, and pass --cacert with a copy of tls/services/ca.pem "
        f"from a peer's state directory; {PROXY_HINT}",
        code="needs-https",
        http=403,
    )
