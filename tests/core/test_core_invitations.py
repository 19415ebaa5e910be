"""A token is valid for one machine, one pool and a limited time. A refusal gives the reason."""

import pytest

from gd2raft.core.plan import CommandError
from gd2raft.core.security import invitations
from gd2raft.core.security.invitations import Invitation, Token, check, token_of

pytestmark = pytest.mark.fast

FRESH = Invitation(secret="5e" * 20, until=1000.0)


@pytest.mark.parametrize(
    ("invitation", "now", "expected"),
    [
        (None, 0.0, "this pool does not recognize the join token"),
        (Invitation(secret="5e", until=1000.0, used_by="node9"), 0.0, "node9 joined with it"),
        (FRESH, 1001.0, "the join token has expired"),
        (FRESH, 1600.0, "the join token expired 10 minutes ago"),
    ],
)
def test_each_kind_of_invalid_token_has_its_own_message(
    invitation: Invitation | None, now: float, expected: str
) -> None:
    with pytest.raises(CommandError, match=expected) as refused:
        check(invitation, now)
    assert "gd2 peer invite" in refused.value.hint
    assert check(FRESH, 999.0) is FRESH


def test_an_expired_token_may_be_caused_by_a_wrong_clock() -> None:
    with pytest.raises(CommandError) as refused:
        check(FRESH, 7200.0)
    assert "the peers' clocks differ" in refused.value.hint


def test_a_token_survives_a_line_break_but_not_truncation() -> None:
    token = Token(b"s" * invitations.SECRET_BYTES, b"a" * 32, ("10.0.0.1:24008", "node2:24008"))
    word = token.word()
    assert token_of(f"{word[:40]}\n  {word[40:]}") == token
    for broken in (word[:-1], word[1:], "", "x", word.replace(word[9], "_", 1), "é"):
        with pytest.raises(CommandError, match="invalid or incomplete"):
            token_of(broken)
