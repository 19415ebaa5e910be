"""The proof with which a daemon signs its reply to another peer's request on the client port.

Every HTTP reply names the peer and its pool, so those ids do not show who has answered.
"""

import hmac

CHALLENGE, PROOF = "X-Gluster-Challenge", "X-Gluster-Proof"
CHALLENGE_CHARS_MAX = 64
LINK_TEST_AGENT = "gd2raft-link-test"
"""Other peers send this User-Agent when they test their links. Their pings are not logged."""


def proof(pool_key: bytes, peer_id: str, challenge: str) -> str:
    """Return the proof that this peer of the pool has seen the challenge.

    >>> proof(b"key", "a", "1") in (proof(b"key", "b", "1"), proof(b"key", "a", "2"))
    False
    """
    text = f"gd2raft link test\n{peer_id}\n{challenge[:CHALLENGE_CHARS_MAX]}"
    return hmac.digest(pool_key, text.encode(errors="replace"), "sha256").hex()
