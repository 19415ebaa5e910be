"""All limits and timeouts of the peer RPC.

Every wait is measured with the event loop's clock, so a virtual loop can drive it. This module must
not import the rest of the package.
"""

from dataclasses import dataclass, replace

KIB = 1024
MIB = 1024 * KIB


@dataclass(frozen=True)
class RpcLimits:
    """Sizes are in bytes and times in seconds. The defaults suit a pool of a thousand peers."""

    # Both ends of a connection must agree on this, so it is the same for the whole pool.
    frame_bytes_max: int = 4 * MIB
    # This is small because the other end may be unauthenticated.
    join_frame_bytes_max: int = 256 * KIB
    hello_bytes_max: int = 16 * KIB
    depth_max: int = 32  # Nested CBOR containers, including the frame's own array.

    handshake_deadline_s: float = 5.0
    dial_timeout_s: float = 5.0
    keepalive_s: float = 5.0  # A ping is sent after this much silence.
    dead_after_s: float = 15.0  # The connection is aborted after this much silence.
    close_timeout_s: float = 2.0  # The time that a graceful close has to flush its data.
    call_deadline_s_max: float = 600.0  # Caps the deadline that a caller can give a handler.

    connections_max: int = 4096
    # Beyond this, the oldest unfinished handshake is dropped, so that unauthenticated callers
    # cannot occupy every slot.
    handshakes_max: int = 256
    calls_in_max: int = 256  # Calls being served per connection. Further calls get "busy".
    calls_out_max: int = 1024  # Calls awaiting a reply per connection.

    send_pause_bytes: int = 1 * MIB  # Calls and replies wait while more than this is unsent.
    notify_bytes_max: int = 8 * MIB  # Notifications that would queue more than this are dropped.
    send_bytes_max: int = 64 * MIB  # The connection is aborted if it would queue more than this.

    def times(self, multiplier: int) -> RpcLimits:
        """Return limits that wait longer for the other end, and still ping it as often."""
        return replace(
            self,
            handshake_deadline_s=self.handshake_deadline_s * multiplier,
            dial_timeout_s=self.dial_timeout_s * multiplier,
            dead_after_s=self.dead_after_s * multiplier,
            call_deadline_s_max=self.call_deadline_s_max * multiplier,
        )
