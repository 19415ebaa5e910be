"""Both sides of joining a pool with a token.

The new machine contacts a member of the pool, which then probes it using the same token. Each side
thus proves over TLS that it knows the token's secret before the pool's keys are sent. The rest of
the join is the same as for any other peer.
"""

import time
from collections.abc import Awaitable, Callable

import structlog

from gd2raft.commands.peer_add import PeerAdd
from gd2raft.commands.peer_replace import PeerReplace
from gd2raft.config import Config, join_address
from gd2raft.core.addresses import host_of
from gd2raft.core.plan import CommandError, Conflict, Failed, Refused
from gd2raft.core.security import invitations
from gd2raft.core.security.invitations import Invitation, Token
from gd2raft.peers.joining.probe import Prober, parse_address
from gd2raft.peers.joining.probed import why_not
from gd2raft.peers.joining.takeover_arrival import Arrivals
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.dispatch import Handlers
from gd2raft.rpc.errors import HelloRefused, RemoteError, RpcError, RpcRefusal
from gd2raft.rpc.hello import H_OTHER_POOL, H_WRONG_KEY

JOIN_S = 100.0
MEMBER_S = 10.0
DIAL_S = 5.0

log = structlog.get_logger("joining")


class TokenJoin:
    """Joins by token. `add` runs the join command on behalf of the user who made the invitation."""

    def __init__(
        self,
        config: Config,
        pool: PoolMembership,
        prober: Prober,
        add: Callable[[str, PeerAdd | PeerReplace, str], Awaitable[object]],
    ) -> None:
        self._config = config
        self._pool = pool
        self._prober = prober
        self._add = add
        self._arrivals = Arrivals(config.state, pool)
        self._token: Token | None = None  # The token that this peer is joining with.

    def handlers(self) -> Handlers:
        return {methods.JOIN_TOKEN: self.on_token, methods.JOIN_TAKEOVER: self._arrivals.on_token}

    def secret_of(self, key_id: bytes) -> bytes | None:
        """Return the secret of this peer's own token or of a token of its pool, by key id."""
        if self._token is not None and invitations.id_of(self._token.secret) == key_id:
            return self._token.secret
        known = invitations.find(self._pool.view(), key_id.hex()) if self._pool.is_open else None
        return (
            bytes.fromhex(known.secret) if known is not None else self._arrivals.secret_of(key_id)
        )

    # The member's side

    async def on_token(self, connection: Connection, shown: methods.TokenShown) -> methods.Empty:
        try:
            invitation = invitations.check(
                invitations.find(self._pool.view(), connection.token), time.time()
            )
            address = join_address(host_of(connection.remote), shown.peer_port)
            if invitation.host:
                host, port = parse_address(invitation.host, shown.peer_port)
                address = join_address(host, port)
            log.info(
                "a machine is joining with a token", address=address, peer=connection.peer.peer_id
            )
            with self._prober.knowing(address, bytes.fromhex(invitation.secret)):
                await self._add(
                    *_command(invitation, connection.token, address), invitation.user or "token"
                )
        except CommandError as error:
            explanation = f"{error.message}\n{error.hint}" if error.hint else error.message
            raise RpcRefusal(error.code, explanation) from None
        return methods.Empty()

    # The joining machine's side

    async def join(self, word: str) -> None:
        """Join the token's pool and wait until this peer is a member. Raises CommandError."""
        token = invitations.token_of(word)
        if token.authority.hex() == self._pool.tls.authority and not self._is_clone(token):
            raise Conflict(
                "this peer is already in the pool that issued the token",
                hint="run `gd2 peer join` on the new machine",
                code="already-member",
            )
        if refusal := why_not(self._pool):
            raise Conflict(
                f"this peer cannot join: {refusal.text}",
                hint="a peer can only join if it has no volumes and is not in another pool",
                code="peer-refuses",
            )
        if self._token is not None:
            raise Conflict(
                "this peer is already joining a pool",
                hint="wait for that join to finish",
                code="joining",
            )
        self._token = token
        try:
            await self._ask_members(token)
        finally:
            self._token = None

    def _is_clone(self, token: Token) -> bool:
        """Return whether this machine was cloned from the one that issued the token.

        It has the keys of the same pool, but is alone in it and has never seen the invitation. It
        takes a new id when the pool probes it.
        """
        is_alone = len(self._pool.member.members()) == 1
        name = invitations.id_of(token.secret).hex()
        return is_alone and invitations.find(self._pool.view(), name) is None

    def is_of_token(self, authority: str) -> bool:
        """Return whether this certificate authority belongs to the pool being joined."""
        return self._token is not None and self._token.authority.hex() == authority

    async def _ask_members(self, token: Token) -> None:
        """Try the token's addresses in order. The first member that answers decides."""
        problems = []
        for address in token.addresses:
            try:
                connection = await self._prober.dial_with(address, token.secret, DIAL_S)
            except HelloRefused as error:
                problems.append(f"{address}: {_refused(error)}")
                continue
            except (RpcError, OSError, TimeoutError) as error:
                problems.append(f"{address}: {str(error) or type(error).__name__}")
                continue
            try:
                await self._ask(connection)
            finally:
                await connection.close("asked")
            return
        raise Failed(
            f"could not join through any peer of the pool: {'; '.join(problems)}",
            hint="check that the token belongs to this pool and that this machine can reach its "
            "peers",
            code="unreachable",
        )

    async def _ask(self, connection: Connection) -> None:
        shown = methods.TokenShown(self._config.peer_port)
        try:
            await connection.call(methods.JOIN_TOKEN, shown, timeout_s=JOIN_S)
        except RemoteError as error:
            message, _, hint = error.message.partition("\n")
            raise Refused(message, hint=hint, code=error.code) from None
        except (RpcError, OSError, TimeoutError) as error:
            raise Failed(
                f"the contacted peer did not answer: {error}",
                hint="run `gd2 peer list` to see whether this peer has joined",
                code="unreachable",
            ) from None
        if not await self._pool.member.member_list.arrives(self._pool.peer_id, MEMBER_S):
            raise Failed(
                "this peer has joined, but has not yet received the pool's state",
                hint="run `gd2 peer list` to see when it has caught up",
                code="unreachable",
            )


def _command(invitation: Invitation, name: str, address: str) -> tuple[str, PeerAdd | PeerReplace]:
    """Return the name and the request of the command that admits the invited peer."""
    if invitation.replaces:
        return "peer-replace", PeerReplace(
            peer=invitation.replaces, force=invitation.force, addresses=[address], invitation=name
        )
    return "peer-add", PeerAdd(addresses=[address], invitation=name)


def _refused(error: HelloRefused) -> str:
    if error.code == H_OTHER_POOL:
        return (
            "its pool does not know this token, which belongs to another pool or expired days ago"
        )
    if error.code == H_WRONG_KEY:
        return "the daemon at that address does not know the token, so nothing was sent to it"
    return str(error)
