"""The stock `gluster` gets glusterd's message from an error's fields, or from an older peer's text."""

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest

from gd2raft.core.plan import Conflict, Failed, Refused
from gd2raft.gluster_cli import brick_words, options, words
from gd2raft.gluster_cli.call import Refusal

pytestmark = pytest.mark.fast

CALL: Any = SimpleNamespace(
    api=SimpleNamespace(peer_id="me"),
    view=lambda: SimpleNamespace(find_peers=lambda host: [SimpleNamespace(id="me")]),
    text=lambda key: "n2",
)


@pytest.mark.parametrize("kind", brick_words.OF_PATH)
def test_a_rejected_brick_path_is_explained_whatever_the_wording(kind: str) -> None:
    reworded = Failed("reworded", fields={"peer": "n2", "kind": kind, "brick-path": "/b"})
    expected = brick_words.OF_PATH[kind].format(host="n2", path="/b")
    assert brick_words.bad_path(CALL, reworded) == expected


@pytest.mark.parametrize(
    ("text", "kind", "in_use"),
    [
        ("reworded", "has-volumes", True),
        ("reworded", "in-pool", True),
        ("reworded", "needs-token", False),
        ("it has 1 device (/dev/sdb)", "", False),
    ],
)
def test_only_a_peer_in_use_gets_glusterds_refusal(text: str, kind: str, in_use: bool) -> None:
    message = words.not_joining(CALL, Conflict(text, fields={"kind": kind} if kind else {}))
    assert message.startswith("n2 is either already part of another cluster") == in_use


@pytest.mark.parametrize(
    ("option", "raised", "says"),
    [
        ("performance.parallel-readdir", Refusal, "should be set after rebalance"),
        ("parallel-readdir", Refusal, "should be set after rebalance"),
        ("features.read-only", Refused, "the real cause"),
        ("network.compression", Refused, "the real cause"),
    ],
)
def test_a_refusal_during_a_migration_does_not_name_another_option(
    option: str, raised: type[Exception], says: str
) -> None:
    async def change(*_: object, **__: object) -> None:
        raise Refused("the real cause", code="job-under-way")

    values = {"volname": "v", "key1": option, "value1": "on"}
    call: Any = SimpleNamespace(
        values=values,
        text=values.get,
        view=lambda: SimpleNamespace(volume=lambda name: None),
        change=change,
    )
    with pytest.raises(raised, match=says):
        asyncio.run(options.set_options(call))
