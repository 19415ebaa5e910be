"""The probing side of joining and leaving a pool.

This module finds out which daemon answers at an address, invites it, revokes invitations and
dismisses detached peers. The probed side is in probed.py.
"""

import asyncio
import contextlib
import re
import uuid
from collections.abc import Callable, Iterator, Sequence

import msgspec
import structlog

from gd2raft.commands.join_advice import NEEDS_TOKEN, invite_line, needs_token
from gd2raft.commands.peer_add import FoundPeer, check_addresses
from gd2raft.config import CLIENT_PORT, PEER_PORT, join_address
from gd2raft.core.addresses import canonical, host_of, identifies, ip_address, misspelt
from gd2raft.core.plan import Conflict, Failed, Refused
from gd2raft.core.security.invitations import id_of
from gd2raft.peers.joining.service_detection import who_answers
from gd2raft.peers.joining.trust import NOT_TRUSTED, is_trusted
from gd2raft.peers.names import LookupFailed, Names
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.errors import DialFailed, HelloRefused, RemoteError, RpcError
from gd2raft.rpc.hello import H_CLOSED, H_NO_TLS, H_NOT_GD2R, H_TLS, H_WRONG_KEY, JoinDial
from gd2raft.rpc.pool import ConnectionPool
from gd2raft.steps.step import StepFailed, StepRefused
from gd2raft.tasks import loop_time

ASK_TIMEOUT_S = 5.0
LOOKUP_S = 12.0
"""Timeout for name lookups. A resolver waits 5 s for each name server that is down."""
WELCOME_EVERY_S = (0.05, 1.0)
KEPT_S = 0.5
"""Time for which the probe's connection is kept open so that the invitation can reuse it."""
NEW_KEY = "new-key"
"""Refusal code: the daemon changed its identity after the connection was made, so dial again."""

log = structlog.get_logger("joining")


class Prober:
    """Probes, invites and dismisses other daemons.

    `secret` returns this peer's join secret, or None if it has none. `store` names the pool's store
    backend.
    """

    def __init__(
        self,
        connections: ConnectionPool,
        secret: Callable[[], bytes | None],
        store: str,
        names: Names,
    ) -> None:
        self._names = names
        self._connections = connections
        self._secret = secret
        self._store = store
        self._keys: dict[str, str] = {}  # The key digest seen at each probed address.
        self._kept: dict[str, Connection] = {}  # Open probe connections by address.
        self._tokens: dict[str, bytes] = {}  # Token secrets by the joining peer's address.

    async def find(self, addresses: Sequence[str]) -> FoundPeer:
        """Probe the addresses in order and return the first peer that answers.

        Raises Refused or Failed.
        """
        check_addresses(addresses)
        # Validate all addresses before contacting any of them.
        places = [parse_address(text) for text in addresses]
        problems = []
        hint = (
            "add the name to DNS or to /etc/hosts on all peers and clients, or probe the IP address"
        )
        for text, (host, port) in zip(addresses, places, strict=True):
            try:
                await self._names.resolve(host, LOOKUP_S)  # Dials fall back on this result.
                reply, connection = await self._asked(host, port, ASK_TIMEOUT_S)
                self._keys[join_address(host, port)] = connection.link.key
                self._keep(join_address(host, port), connection)
                found = found_peer(host, port, reply, self._store, connection)
                return msgspec.structs.replace(found, instance=connection.peer.instance)
            except LookupFailed as error:
                problems.append(f"could not connect to host {text}: {error}")
            except (RpcError, OSError, TimeoutError) as error:
                address = join_address(host, port)
                if _is_wrong_key(error) and address not in self._tokens:
                    raise needs_token(
                        f"peer {text} cannot join: its join secret differs from this peer's, or "
                        "only one of them has one",
                        invite_line(address),
                        code="needs-token",
                    ) from None
                hint = (
                    f"check that gd2raft is running there and that port {port} is open. Both "
                    "daemons must use the same protocol version"
                )
                if port == CLIENT_PORT:
                    hint = f"that is the client port; leave out the port: gd2 peer probe {host}"
                problems.append(
                    f"could not connect to host {text}: {await cause_of(error, host, port)}"
                )
        raise Failed("; ".join(problems), hint=hint, code="unreachable")

    async def ask(self, host: str, port: int, timeout_s: float) -> tuple[methods.AskReply, str]:
        """Return the probe reply from an address and the digest of the daemon's key.

        Raises RpcError, OSError or TimeoutError.
        """
        reply, connection = await self._asked(host, port, timeout_s)
        connection.drop("asked")
        return reply, connection.link.key

    def _keep(self, address: str, connection: Connection) -> None:
        def end() -> None:
            if self._kept.get(address) is connection:
                self._kept.pop(address).drop("asked")

        if (older := self._kept.get(address)) is not None:
            older.drop("asked")
        self._kept[address] = connection
        asyncio.get_running_loop().call_later(KEPT_S, end)

    async def _asked(
        self, host: str, port: int, timeout_s: float
    ) -> tuple[methods.AskReply, Connection]:
        """Return the probe reply and its connection, which the caller must close."""
        try:
            return await self._ask_once(host, port, timeout_s)
        except RemoteError as error:
            if error.code != NEW_KEY:
                raise
            return await self._ask_once(host, port, timeout_s)

    async def _ask_once(
        self, host: str, port: int, timeout_s: float
    ) -> tuple[methods.AskReply, Connection]:
        connection = await self._dial(join_address(host, port), timeout_s)
        try:
            reply = await connection.call(methods.JOIN_ASK, methods.Empty(), timeout_s=timeout_s)
            if not reply.refusal and not is_trusted(connection):  # Its consent is not enough.
                reply = msgspec.structs.replace(
                    reply, refusal=NOT_TRUSTED, refusal_kind=NEEDS_TOKEN
                )
            return reply, connection
        except BaseException:
            connection.drop("asked")
            raise

    @contextlib.contextmanager
    def knowing(self, address: str, secret: bytes) -> Iterator[None]:
        """Require the daemon at this address to prove that it knows the token's secret."""
        self._tokens[address] = secret
        try:
            yield
        finally:
            self._tokens.pop(address, None)

    async def dial_with(self, address: str, secret: bytes, timeout_s: float) -> Connection:
        """Connect to a daemon that knows the token's secret.

        Raises RpcError, OSError or TimeoutError.
        """
        by = JoinDial(secret, id_of(secret))
        return await self._connections.dial(address, join=by, timeout_s=timeout_s)

    async def _dial(self, address: str, timeout_s: float = ASK_TIMEOUT_S) -> Connection:
        if (secret := self._tokens.get(address)) is not None:
            return await self.dial_with(address, secret, timeout_s)
        return await self._connections.dial(
            address, join=JoinDial(self._secret()), timeout_s=timeout_s
        )

    async def renew(self, clone: FoundPeer) -> FoundPeer:
        """Make a cloned daemon take a new id, because another peer has the same one.

        Raises Conflict or Failed.
        """
        if clone.refusal_kind == NEEDS_TOKEN:
            # It takes its new id when it joins with a token. The plan must refuse it as a stranger.
            return msgspec.structs.replace(clone, id=str(uuid.uuid4()))
        revocation = methods.Revocation(clone.pool, clone.id)
        try:
            connection = await self._dial(clone.address)
            try:
                await connection.call(methods.JOIN_RENEW, revocation, timeout_s=15.0)
            finally:
                await connection.close("renewed")
        except (RpcError, OSError, TimeoutError) as error:
            why = error.message if isinstance(error, RemoteError) else str(error)
            raise Conflict(
                f"{clone.hostname} has the id of another peer, {clone.id}, because it was cloned "
                f"together with gd2raft's state. It cannot take a new id: {why}",
                hint=f"on {clone.hostname}, stop gd2raft, move its state directory (localstatedir) "
                "away and start gd2raft; then probe it again",
                code="cloned",
            ) from error
        return await self.find([clone.address])

    async def invite(self, address: str, invitation: methods.Invitation) -> None:
        """Invite the daemon at the address into the pool. Raises StepFailed."""
        try:
            connection = self._kept.pop(address, None)
            if connection is None or connection.closed:
                connection = await self._dial(address)
            try:
                if connection.link.key != self._keys.pop(address, connection.link.key):
                    raise StepFailed(
                        f"peer {address} presented a different key than during the probe, so the "
                        "invitation was not sent",
                        hint="check whether another machine answers at this address, or use `gd2 "
                        "peer invite`, which is safe on any network",
                    )
                if not is_trusted(connection):
                    raise StepRefused(
                        f"peer {address} was not invited, because {NOT_TRUSTED}",
                        hint=f"join it with a token: {invite_line(address)}",
                    )
                await connection.call(methods.JOIN_INVITE, invitation, timeout_s=15.0)
            finally:
                connection.drop("invited")
        except RemoteError as error:
            raise StepRefused(
                f"peer {address} refused to join: {error.message}",
                hint=error.fields.get("hint", ""),
            ) from error
        except (RpcError, OSError, TimeoutError) as error:
            raise StepFailed(
                f"the connection to peer {address} failed while it was joining: {error}",
                hint="check that its daemon is still running, and try again",
            ) from error

    async def revoke(self, address: str, peer_id: str, pool_id: str) -> None:
        """Revoke an invitation.

        An unreachable peer abandons the invitation later, because no member knows it.
        """
        await self._part(address, peer_id, pool_id, methods.JOIN_REVOKE)

    async def dismiss(self, address: str, peer_id: str, pool_id: str) -> None:
        """Notify a peer that it was detached. An unreachable peer finds out when it returns."""
        await self._part(address, peer_id, pool_id, methods.PEER_DISMISS)

    async def _part(
        self, address: str, peer_id: str, pool_id: str, method: methods.PartMethod
    ) -> None:
        try:
            await self._connections.call(
                address, method, methods.Revocation(pool_id, peer_id), 8.0, expect_peer_id=peer_id
            )
        except (RpcError, OSError, TimeoutError) as error:
            log.info(
                "could not notify the peer of its removal; it will find out when it reconnects",
                peer=peer_id,
                error=str(error),
            )

    async def wait_for(self, address: str, peer_id: str, revision: int, timeout_s: float) -> None:
        """Wait until the peer's state has the revision. Raises StepFailed."""
        deadline = loop_time() + timeout_s
        last, pause_s = "no answer yet", WELCOME_EVERY_S[0]
        while loop_time() < deadline:
            try:
                state = await self._connections.call(
                    address, methods.PEER_STATE, methods.Empty(), 2.0, expect_peer_id=peer_id
                )
                if state.revision >= revision:
                    return
                last = f"it has revision {state.revision} of {revision}"
            except (RpcError, OSError, TimeoutError) as error:
                last = str(error)
                self._connections.forget([address])
            await asyncio.sleep(pause_s)
            pause_s = min(WELCOME_EVERY_S[1], 1.5 * pause_s)  # many may be joining
        raise StepFailed(
            f"peer {address} did not catch up within {timeout_s:.0f} s: {last}",
            hint="the peer keeps trying; run `gd2 health` to see which peers it cannot reach",
        )


def _is_wrong_key(error: Exception) -> bool:
    return isinstance(error, HelloRefused) and error.code == H_WRONG_KEY


async def cause_of(error: Exception, host: str, port: int) -> str:
    """Explain why a probe failed, naming any other service on that port or the client port."""
    cause = (
        (error.cause if isinstance(error, RpcError) else "") or str(error) or type(error).__name__
    )
    if isinstance(error, HelloRefused) and error.code in (H_NOT_GD2R, H_CLOSED, H_TLS, H_NO_TLS):
        return (
            f"port {port} is served by {who}" if (who := await who_answers(host, port)) else cause
        )
    if (
        isinstance(error, DialFailed)
        and port != CLIENT_PORT
        and (who := await who_answers(host, CLIENT_PORT))
    ):
        return f"port {port}: {cause}; port {CLIENT_PORT} is served by {who}"
    return cause


def parse_address(text: str, default: int = PEER_PORT) -> tuple[str, int]:
    """Split an address into host and port. `default` applies if it has no port.

    Raises Refused.

    >>> parse_address("node1"), parse_address("10.0.0.1:2"), parse_address("[::1]:3"), parse_address("::1")
    (('node1', 24008), ('10.0.0.1', 2), ('::1', 3), ('::1', 24008))
    >>> parse_address("node1.example.org.")
    ('node1.example.org', 24008)
    """
    host, port = text, default
    if text.startswith("["):
        host, _, rest = text[1:].partition("]")
        if rest:
            port = _port(text, rest.removeprefix(":"))
    elif text.count(":") == 1:
        host, _, tail = text.partition(":")
        port = _port(text, tail)
    host = host.removesuffix(".")
    if not host or len(host) > 255 or not re.fullmatch(r"[A-Za-z0-9._:%-]+", host):
        raise Refused(
            f"{text[:80]!r} is not an address", hint="use HOST or HOST:PORT", code="bad-address"
        )
    if wrong := misspelt(host):
        raise Refused(
            f"{text[:80]!r} is not an address; use HOST or HOST:PORT",
            hint=wrong,
            code="bad-address",
        )
    return host, port


def _port(text: str, digits: str) -> int:
    if not re.fullmatch("[0-9]{1,10}", digits) or not 0 < int(digits) < 65536:
        raise Refused(
            f"{text[:80]!r} has no valid port", hint="use HOST or HOST:PORT", code="bad-address"
        )
    return int(digits)


def found_peer(
    host: str, port: int, reply: methods.AskReply, store: str, connection: Connection
) -> FoundPeer:
    """Build a FoundPeer from a probe reply and the connection on which it arrived."""
    by = canonical(host_of(connection.remote))
    refusal = (
        f"it keeps its state in {reply.store}, but this pool uses {store}. `store` must be the "
        "same on all peers: change it on that peer and restart it with an empty localstatedir"
    )
    return FoundPeer(
        id=reply.peer_id,
        pool=reply.pool_id,
        address=join_address(host, port),
        hostname=host,
        client_address=join_address(reply.client_host or host, reply.client_port),
        zone=reply.zone,
        op_version_min=reply.op_version_min,
        op_version_max=reply.op_version_max,
        steps=tuple(reply.steps),
        hooks=tuple(reply.hooks),
        refusal=reply.refusal or (refusal if reply.store != store else ""),
        refusal_kind=reply.refusal_kind,
        other_addresses=(join_address(by, port),)
        if ip_address(by) is not None and identifies(by) and by != canonical(host)
        else (),
        tls_key=connection.link.key,
    )
