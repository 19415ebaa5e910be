"""Routes for GlusterFS's own TLS: a volume's TLS status, and certificates for client machines."""

import re
import secrets
from fnmatch import fnmatchcase
from typing import Literal

import msgspec

from gd2raft.commands import lookup
from gd2raft.core.plan import Refused
from gd2raft.core.security import volume_authority
from gd2raft.core.security.volume_tls import PEER_NAMES, spoken
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import READ, Routes
from gd2raft.rest.schemas import Shape
from gd2raft.rest.v1 import accounts
from gd2raft.rest.v1.events import record_event

NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._@-]{0,63}")
ROUTES = Routes()


class BrickTls(Shape, frozen=True, kw_only=True):
    host: str
    path: str
    tls: Literal["on", "off"]


class VolumeTlsInfo(Shape, frozen=True, kw_only=True):
    """The TLS status of a volume.

    `certificates` is `pool` if the pool issues them, or `own` if the administrator provides them.
    """

    tls: Literal["on", "off", "changing"]
    certificates: Literal["pool", "own", ""]
    bricks: list[BrickTls]


class CertificateWish(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A request for a client certificate. `name` is the machine's name in the certificate."""

    name: str


class ClientCertificate(Shape, frozen=True, kw_only=True):
    """The contents of a client's glusterfs.pem, glusterfs.key and glusterfs.ca files."""

    name: str
    certificate: str
    key: str
    authority: str


@ROUTES.read(
    "GET /v1/volumes/{volume}/tls", "volume-tls-get", VolumeTlsInfo, parameters=READ, errors=(404,)
)
async def get_tls(call: Call) -> Reply:
    """Show which bricks of a volume use TLS."""
    view = call.view()
    volume = lookup.volume(view, call.fields["volume"])
    bricks = [
        BrickTls(host=view.brick_host(b), path=b.path, tls=spoken(volume, b))
        for b in volume.bricks()
    ]
    changing = any(brick.tls for brick in volume.bricks())
    on = bricks[0].tls == "on"
    return Reply(
        body=VolumeTlsInfo(
            tls="changing" if changing else bricks[0].tls,
            certificates="pool" if volume.tls else "own" if on else "",
            bricks=bricks,
        )
    )


@ROUTES.change(
    "POST /v1/clients/certificate",
    "client-certificate",
    ClientCertificate,
    role="admin",
    request=CertificateWish,
    errors=(400, 403, 500, 503),
)
async def make_certificate(call: Call) -> Reply:
    """Issue a certificate with which a client machine can mount volumes that use TLS."""
    accounts.check_private(call)
    name = (await call.parsed(CertificateWish)).name
    if not NAME.fullmatch(name) or fnmatchcase(name, PEER_NAMES):
        raise Refused(
            f"{name[:80]!r} is not a valid name for a certificate",
            hint="use 1 to 64 of the characters A-Z a-z 0-9 . _ @ -, starting with a letter or "
            "digit; UUIDs are reserved for peers",
            code="bad-name",
        )
    signer = volume_authority.find(call.view())
    if signer is None:
        signer = volume_authority.new(call.view(), secrets.token_hex(16), secrets.token_hex(32))
        await call.api.keep(volume_authority.KEY, signer, revision=0)
    (key, certificate, authority), issuer = await call.api.client_certificate(name, signer)
    client = volume_authority.Client(
        name=name, issuer=issuer, authority=signer.name, generation=signer.for_clients[1]
    )
    await call.api.keep(volume_authority.CLIENTS + secrets.token_hex(8), client, revision=0)
    await record_event(call, "CLIENT_CERTIFICATE", {"host": name})
    return Reply(
        body=ClientCertificate(name=name, certificate=certificate, key=key, authority=authority)
    )
