"""A zone leaves whole or not at all, with its voters last and one rotation of the secret."""

from typing import Any

import pytest
from msgspec.structs import replace
from rest_kit import HttpAnswer, Rest, peer

from gd2raft.commands.peer_remove import PeerRemove
from gd2raft.core import model
from gd2raft.core.plan import Refused

pytestmark = pytest.mark.fast

LEADER, VOTER, LEARNER = (f"{number:08d}-0000-4000-8000-000000000000" for number in range(3))


@pytest.fixture
def removals(rest: Rest) -> list[PeerRemove]:
    """Add the zone a, and record the commands that really run. Each warns with its peer's id."""
    api = rest.api
    for number, peer_id in enumerate((LEADER, VOTER, LEARNER)):
        record = replace(peer(peer_id, f"a{number}"), zone="a")
        rest.do(lambda record=record: api.put(model.peer_key(record.id), record))
        api.pids[peer_id] = 0
    status = {**api.cluster_status(), "leader": LEADER, "voters": [LEADER, VOTER]}
    api.cluster_status = lambda: status
    recorded = []
    run = api.run

    async def record_and_run(command: str, request: PeerRemove, context: Any) -> Any:
        recorded.append(request)
        api.warnings = (request.peer,)
        return await run(command, request, context)

    api.run = record_and_run
    return recorded


def detach(rest: Rest, query: str = "", **body: bool) -> HttpAnswer:
    return rest.ask("DELETE", f"/v1/zones/a/peers{query}", body)


def test_the_leader_leaves_last_and_only_its_command_rotates_the_secret(rest, removals):
    assert len(detach(rest, "?dry-run=true").json["effects"]) == 3 and not removals
    answer = detach(rest)
    assert removals == [
        PeerRemove(peer=LEARNER, more_follow=True),
        PeerRemove(peer=VOTER, more_follow=True),
        PeerRemove(peer=LEADER),
    ]
    assert [each["id"] for each in answer.json] == [LEARNER, VOTER, LEADER]
    assert [context.shows_warnings for context in rest.api.contexts] == [False, False, True]
    assert LEADER in str(answer.headers) and VOTER not in str(answer.headers)


def test_no_peer_leaves_while_the_last_one_is_refused(rest, removals):
    del rest.api.pids[LEADER]
    assert "is down" in detach(rest).error["message"]
    assert not removals
    assert detach(rest, **{"force": True, "keep-secret": True}).status == 200
    assert [(each.force, each.keep_secret) for each in removals] == [(True, True)] * 3


def test_a_failure_stops_the_work_and_says_how_many_peers_have_left(rest, removals):
    rest.api.fail = Refused("it is locked")
    assert b"left before" not in detach(rest).body
    rest.api.fail = None
    rest.api.on_events = lambda _: setattr(rest.api, "fail", Refused("it is locked"))
    assert b"1 peer of the zone left before" in detach(rest).body
    assert [each.peer for each in removals] == [LEARNER, LEARNER, VOTER]
