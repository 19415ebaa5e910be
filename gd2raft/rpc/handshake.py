"""The handshake, in which two daemons prove that they hold the same key before any CBOR is decoded.

    dialer    -> preface   48 bytes: magic "GD2R", protocol version u16, mode u8, status u8 (0),
                           key id 8, nonce 32
    listener  -> preface   the same layout; a status other than 0 ends the handshake
    dialer    -> proof     32 bytes
    listener  -> verdict   status u8 and its proof, 32 bytes (zeros if the status is not 0)
    dialer    -> HELLO     a frame (wire.py), the first CBOR on the connection
    listener  -> HELLO     or REFUSED with a code and a reason

A proof is HMAC-SHA256(key, role | dialer's preface | listener's preface). It is therefore bound to
the protocol version, the mode, the key id and both nonces. The role prevents a proof from being
reflected back to its sender. The dialer sends its proof first, so an unauthenticated caller learns
nothing that helps it guess the key. Status bytes are not authenticated, because they only select an
error message.

With TLS, the proofs are also bound to the listener's certificate (`binding` follows the prefaces),
so a man in the middle with its own certificates cannot relay them. Without TLS, the traffic after
the handshake is not signed, and anyone who can alter packets can take over the connection.

This module does no I/O and uses no clock or randomness. The caller provides the nonces.
"""

import hashlib
import hmac
import struct
from collections.abc import Callable, Generator
from dataclasses import dataclass, replace

from gd2raft.rpc import hello, wire
from gd2raft.rpc.errors import FrameError, HelloRefused
from gd2raft.rpc.hello import HelloInfo, HelloPolicy, JoinDial, Refusal, Verdict
from gd2raft.rpc.limits import RpcLimits
from gd2raft.rpc.link import CLEAR, Link

MAGIC = b"GD2R"
PROTOCOL_VERSION = 1
NONCE_BYTES = 32
PROOF_BYTES = 32
PREFACE = struct.Struct(">4sHBB8s32s")

MODE_POOL = 0
MODE_JOIN = 1

OK = 0
_STATUS = {  # status byte -> (code, message for the dialer)
    1: (
        hello.H_VERSION,
        "the other peer speaks version {version} of the peer protocol, but this one speaks version "
        + str(PROTOCOL_VERSION),
    ),
    2: (hello.H_OTHER_POOL, "the other peer is not a member of this pool; check the address"),
    3: (
        hello.H_WRONG_KEY,
        "the keys differ: the pool key, or the join secret, is not the same on both peers",
    ),
}
_VERSION_DIFFERS, _OTHER_POOL, _WRONG_KEY = 1, 2, 3


@dataclass(frozen=True)
class Agreed:
    """The result of a successful handshake.

    `dialled` is the address that the dialer used to reach the listener. `token` is the key id, in
    hex, of the join token whose secret both ends proved. It is empty if no token was used.
    `proved_secret` means that both ends of a join proved a token or the join secret.
    """

    peer: HelloInfo
    join: bool
    dialled: str
    last_bytes: bytes = b""  # Bytes that still have to be sent.
    link: Link = CLEAR
    token: str = ""
    proved_secret: bool = False


# Returns the TLS details, which are known only once the first bytes are sent.
LinkNow = Callable[[], Link]

# Yields (bytes to send, number of bytes wanted) and receives exactly that many bytes.
Steps = Generator[tuple[bytes, int], bytes, Agreed]


class Handshake:
    """Drives one side of a handshake.

    Send the bytes from `start`. Then pass all received bytes to `feed` and send what it returns.
    Once `agreed` is set, `rest` holds any further bytes, which belong to the connection. If `feed`
    raises HelloRefused, send the error's `last_words` and close the socket.
    """

    def __init__(self, steps: Steps) -> None:
        self._steps = steps
        self._buffer = bytearray()
        self._first, self._wanted = next(steps)
        self.agreed: Agreed | None = None

    def start(self) -> bytes:
        return self._first

    @property
    def rest(self) -> bytes:
        return bytes(self._buffer)

    def feed(self, data: bytes) -> bytes:
        self._buffer += data
        out = b""
        while self.agreed is None and len(self._buffer) >= self._wanted:
            piece = bytes(self._buffer[: self._wanted])
            del self._buffer[: self._wanted]
            try:
                more, self._wanted = self._steps.send(piece)
            except StopIteration as end:
                self.agreed = end.value
                more = end.value.last_bytes
            out += more
        return out


def _clear() -> Link:
    return CLEAR


def dialer(
    policy: HelloPolicy,
    nonce: bytes,
    dialled: str,
    join: JoinDial | None,
    limits: RpcLimits,
    link: LinkNow = _clear,
) -> Handshake:
    """Create the handshake for the side that opened the connection.

    Raises ValueError if the policy has no key for this peer's own pool.
    """
    return Handshake(_dialer_steps(policy, nonce, dialled, join, limits, link))


def listener(
    policy: HelloPolicy, nonce: bytes, limits: RpcLimits, link: LinkNow = _clear
) -> Handshake:
    """Create the handshake for the side that accepted the connection."""
    return Handshake(_listener_steps(policy, nonce, limits, link))


def prove(
    key: bytes, role: bytes, dialer_preface: bytes, listener_preface: bytes, binding: bytes = b""
) -> bytes:
    transcript = b"gd2raft " + role + b"\0" + dialer_preface + listener_preface + binding
    return hmac.new(key, transcript, hashlib.sha256).digest()


def _dialer_steps(
    policy: HelloPolicy,
    nonce: bytes,
    dialled: str,
    join: JoinDial | None,
    limits: RpcLimits,
    link_now: LinkNow,
) -> Steps:
    own = policy.own_info()
    key, key_id = _dialer_key(policy, own, join)
    mode = MODE_POOL if join is None else MODE_JOIN
    mine = PREFACE.pack(MAGIC, PROTOCOL_VERSION, mode, OK, key_id, nonce)
    theirs = yield mine, PREFACE.size
    _check_answer(theirs, mode, key_id)
    link = link_now()
    verdict = yield prove(key, b"dialer", mine, theirs, link.binding), 1 + PROOF_BYTES
    _raise_status(verdict[0], PROTOCOL_VERSION)
    if not hmac.compare_digest(verdict[1:], prove(key, b"listener", mine, theirs, link.binding)):
        raise HelloRefused(
            hello.H_WRONG_KEY,
            "the other peer could not prove that it holds the key: another daemon answers at "
            "this address; check the addresses in `gd2 peer list`",
        )
    frame = yield from _frame(wire.encode(wire.Hello(own, dialled)), limits)
    if isinstance(frame, wire.Refused):
        raise HelloRefused(frame.code, frame.message)
    peer = _expect_hello(frame).info
    if join is None:
        _judge_member(policy, peer, key_id, link)
    return Agreed(
        peer,
        join is not None,
        dialled,
        link=link,
        token=_token(join is not None, key_id),
        proved_secret=join is not None and join.secret is not None,
    )


def _dialer_key(policy: HelloPolicy, own: HelloInfo, join: JoinDial | None) -> tuple[bytes, bytes]:
    if join is not None:
        return hello.join_key(join.secret), join.key_id
    key_id = hello.key_id_of(own.pool_id)
    key = policy.key_for(key_id)
    if key is None:
        raise ValueError(f"internal error: no key for this peer's own pool {own.pool_id!r}")
    return key, key_id


def _check_answer(theirs: bytes, mode: int, key_id: bytes) -> None:
    magic, version, their_mode, status, their_key_id, _ = PREFACE.unpack(theirs)
    if magic != MAGIC:
        raise HelloRefused(
            hello.H_NOT_GD2R,
            "the program at this address is not the peer RPC of gd2raft: check the port",
        )
    _raise_status(status, version)
    if version != PROTOCOL_VERSION:
        _raise_status(_VERSION_DIFFERS, version)
    if their_mode != mode or their_key_id != key_id:
        raise HelloRefused(
            hello.H_NOT_GD2R,
            "the other peer answered the handshake with a different mode or key than requested; "
            "check that the address is the peer port of a gd2raft daemon of the same version",
        )


def _raise_status(status: int, version: int) -> None:
    if status != OK:
        code, text = _STATUS.get(
            status,
            (
                hello.H_REFUSED,
                (
                    f"the other peer refused the connection with the unknown status {status}; "
                    "check that both run the same version"
                ),
            ),
        )
        raise HelloRefused(code, text.format(version=version))


def _listener_steps(
    policy: HelloPolicy, nonce: bytes, limits: RpcLimits, link_now: LinkNow
) -> Steps:
    # Read the magic first, to turn away callers of other protocols before they send more.
    magic = yield b"", len(MAGIC)
    if magic != MAGIC:
        raise HelloRefused(
            hello.H_NOT_GD2R,
            f"the first bytes {magic!r} are not those of a gd2raft peer; check which "
            "program connects to the peer port",
        )
    theirs = magic + (yield b"", PREFACE.size - len(MAGIC))
    join, key, mine = _listener_answer(policy, theirs, nonce)
    link = link_now()
    proof = yield mine, PROOF_BYTES
    guest = None if join else policy.guest_key()
    if guest and hmac.compare_digest(proof, prove(guest, b"dialer", theirs, mine, link.binding)):
        key, link = guest, replace(link, guest_key=guest)
    if not hmac.compare_digest(proof, prove(key, b"dialer", theirs, mine, link.binding)):
        raise HelloRefused(
            hello.H_WRONG_KEY,
            "the connecting peer holds a different key: its pool key or join secret does not "
            "match; check that it belongs to this pool, or that joinsecretfile has the same "
            "content on both peers",
            bytes([_WRONG_KEY]) + bytes(PROOF_BYTES),
        )
    proof = prove(key, b"listener", theirs, mine, link.binding)
    frame = yield from _frame(bytes([OK]) + proof, limits)
    greeting = _expect_hello(frame)
    if join:
        _judge(policy.accept_join(greeting.info), hello.H_JOIN_REFUSED)
    else:
        _judge_member(policy, greeting.info, theirs[8:16], link)
    return Agreed(
        greeting.info,
        join,
        greeting.dialled,
        wire.encode(wire.Hello(policy.own_info(), greeting.dialled)),
        link,
        _token(join, theirs[8:16]),
        proved_secret=join and key != hello.join_key(None),
    )


def _token(join: bool, key_id: bytes) -> str:
    return key_id.hex() if join and key_id != hello.NO_KEY_ID else ""


def _listener_answer(policy: HelloPolicy, theirs: bytes, nonce: bytes) -> tuple[bool, bytes, bytes]:
    """Return (join mode, key, our preface), or raise HelloRefused with a preface that says why."""
    _, version, mode, _, key_id, _ = PREFACE.unpack(theirs)

    def preface(status: int) -> bytes:
        return PREFACE.pack(MAGIC, PROTOCOL_VERSION, mode, status, key_id, nonce)

    if version != PROTOCOL_VERSION or mode not in (MODE_POOL, MODE_JOIN):
        raise HelloRefused(
            hello.H_VERSION,
            f"the connecting peer speaks version {version}, mode {mode} of the peer protocol, "
            "which this daemon does not accept; run the same gd2raft version on both peers",
            preface(_VERSION_DIFFERS),
        )
    if mode == MODE_JOIN and key_id == hello.NO_KEY_ID:
        return True, hello.join_key(policy.join_secret()), preface(OK)
    if mode == MODE_JOIN:
        secret = policy.token(key_id)
        if secret is None:
            raise HelloRefused(
                hello.H_OTHER_POOL,
                "the connecting peer's token belongs to another pool; create a join token for it "
                "with `gd2 peer invite` on this pool",
                preface(_OTHER_POOL),
            )
        return True, hello.join_key(secret), preface(OK)
    key = policy.key_for(key_id)
    if key is None:
        raise HelloRefused(
            hello.H_OTHER_POOL,
            "the connecting peer belongs to another pool; if this machine was reinstalled, run "
            "`gd2 health` in that pool for the next step",
            preface(_OTHER_POOL),
        )
    return False, key, preface(OK)


def _frame(send: bytes, limits: RpcLimits) -> Generator[tuple[bytes, int], bytes, wire.Frame]:
    (length,) = wire.LENGTH.unpack((yield send, wire.LENGTH.size))
    if not 0 < length <= limits.hello_bytes_max:
        raise HelloRefused(
            hello.H_BAD_HELLO,
            f"the other peer's handshake message has {length} bytes, but it must have 1 to "
            f"{limits.hello_bytes_max}; check that both peers run the same gd2raft version",
        )
    payload = yield b"", length
    try:
        return wire.decode(payload, limits.depth_max)
    except FrameError as error:
        raise HelloRefused(
            hello.H_BAD_HELLO,
            f"the other peer's handshake message cannot be read: {error}; check that both peers "
            "run the same gd2raft version",
            _refused(hello.H_BAD_HELLO, str(error)),
        ) from None


def _expect_hello(frame: wire.Frame) -> wire.Hello:
    if not isinstance(frame, wire.Hello):
        raise HelloRefused(
            hello.H_BAD_HELLO,
            "protocol error: expected a hello message from the other peer, but received a "
            f"{type(frame).__name__} frame; check that both peers run the same gd2raft version",
        )
    return frame


def _same_pool(peer: HelloInfo, key_id: bytes) -> Verdict:
    if hello.key_id_of(peer.pool_id) == key_id:
        return None
    return Refusal(
        hello.H_OTHER_POOL,
        f"peer {peer.peer_id} claims to belong to pool {peer.pool_id!r}, "
        "but it used the key of another pool",
    )


def _judge_member(policy: HelloPolicy, peer: HelloInfo, key_id: bytes, link: Link) -> None:
    verdict = _same_pool(peer, key_id) or policy.fits(peer, link) or policy.accept(peer)
    _judge(verdict, hello.H_REFUSED)


def _judge(verdict: Verdict, code: str) -> None:
    if verdict is None:
        return
    no = verdict if isinstance(verdict, Refusal) else Refusal(code, verdict)
    raise HelloRefused(no.code, no.message, _refused(no.code, no.message))


def _refused(code: str, message: str) -> bytes:
    return wire.encode(wire.Refused(code[:64], message[:8192]))
