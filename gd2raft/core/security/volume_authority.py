"""The certificate authority of volumes that talk TLS, and how it changes while they run. PURE.

    volume-tls          Authority: while a volume talks TLS, or a machine has a certificate for it
    tls-clients/ID      Client: one for each `gd2 client certificate`

GlusterFS reads its three files for each new connection and takes one intermediate certificate:

    a peer shows      its certificate <- signer <- root
    a client shows    its certificate <- an issuer of its own, whose key nobody keeps <- root
    peers trust       the signer, and the issuers of the recorded clients
    clients trust     the root

At first the signer is the root. When a peer has left, a new signer is drawn: bricks then accept
nothing that the leaver has or can make, and clients need no new files. But the leaver knows the
root, so clients would take it for a brick. A renewal ends that: each client gets files that trust
only the signer, which then becomes the root.
"""

from __future__ import annotations

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.pool.feature_levels import enabled

KEY = "volume-tls"
CLIENTS = "tls-clients/"


class Authority(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """`name`: of the folder with the files. `pool`: id in the names of its certificates.

    `root`, `signer`: secrets that the keys follow from. "" is the key that 0.2.0 derives from
    `name` and the pool's key; that release recorded no clients, so such a root stays trusted.
    `generation`: of the root. `signer_known`: a peer has left during a renewal.
    `forced`: the latest generation that was begun by force, which ends connections too.
    """

    name: model.GeneratedSecret
    pool: str = ""
    root: model.GeneratedSecret = ""
    signer: model.GeneratedSecret = ""
    generation: int = 0
    renewing: bool = False
    signer_known: bool = False
    forced: int = 0

    @property
    def for_clients(self) -> tuple[str, int]:
        """Secret and generation of what new files of clients trust."""
        return (self.signer, self.generation + 1) if self.renewing else (self.root, self.generation)

    def after_detach(self, secret: str) -> Authority:
        """Clients that are renewed already trust the signer, so it stays until the renewal ends."""
        if self.renewing:
            return replace(self, signer_known=True)
        return replace(self, signer=secret) if self.root else self

    def revoked(self, secret: str) -> Authority:
        """Bricks take no certificate of before, and none of a renewal that was under way."""
        generation = self.for_clients[1] + 1
        return Authority(
            name=self.name, pool=self.pool, root=secret, signer=secret, generation=generation
        )

    def renewed(self, secret: str, *, force: bool = False) -> Authority:
        return Authority(
            name=self.name,
            pool=self.pool,
            root=self.signer,
            signer=secret if self.signer_known else self.signer,
            generation=self.generation + 1,
            forced=self.generation + 1 if force else self.forced,
        )


class Client(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """`issuer`: PEM, self-signed. `authority`: its name."""

    name: str
    issuer: str
    authority: str
    generation: int = 0


def find(view: model.View) -> Authority | None:
    return model.read(view.reader, KEY, Authority)


def new(view: model.View, name: str, secret: str) -> Authority:
    """`name`, `secret`: random hexadecimal digits."""
    if not enabled(view, "live-keys"):
        return Authority(name=name)
    return Authority(name=name, pool=pool_id(view), root=secret, signer=secret)


def pool_id(view: model.View) -> str:
    cluster = view.cluster()
    return cluster.id if cluster is not None else ""


def clients(view: model.View, authority: Authority, generation: int) -> dict[str, Client]:
    """By key."""
    every = ((key, model.load(key, item.value, Client)) for key, item in view.reader.list(CLIENTS))
    return {
        key: c for key, c in every if (c.authority, c.generation) == (authority.name, generation)
    }


def valid_clients(view: model.View, authority: Authority) -> list[Client]:
    """Those whose certificates bricks take, once a renewal has been committed."""
    generations = {authority.generation, authority.for_clients[1]}
    return [c for each in generations for c in clients(view, authority, each).values()]


def valid_names(view: model.View, authority: Authority) -> set[str]:
    return {client.name for client in valid_clients(view, authority)}


def not_renewed(view: model.View, authority: Authority) -> list[str]:
    """Names of the clients that have files of the present root only."""
    old, renewed = (
        {client.name for client in clients(view, authority, authority.generation + step).values()}
        for step in (0, 1)
    )
    return sorted(old - renewed)
