"""A frozen view keeps its revision, while the state that it came from continues to change."""

import asyncio
import threading

import pytest

from gd2raft.beside_loop import beside_loop, frozen
from gd2raft.core import model
from gd2raft.core.kv import Commit, Event, KeyValueState, Operation, Put

pytestmark = pytest.mark.fast


@pytest.mark.parametrize("has_history", [True, False])
def test_each_frozen_view_keeps_the_items_of_its_own_revision(has_history: bool) -> None:
    state, history = KeyValueState(), list[Event]()

    def changed_keys(prefix: str, revision: int) -> list[str] | None:
        return [e.key for e in history if e.revision > revision] if has_history else None

    live, taken = model.View(state, changed_keys=changed_keys), []
    for number in range(30):
        options = model.dump(model.GlobalOptions(options={"n": str(number)}))
        put = (Put(model.GLOBAL_OPTIONS, options), Put(f"key/{number * 7 % 30}", b"1"))
        commit = Commit(put=put, delete=(f"key/{(number * 7 + 9) % 30}",))
        state.apply_into(history, Operation(commit=commit))
        if number % 3:
            taken.append((frozen(live, state.revision), state.list(""), str(number)))
    for view, items, number in taken:
        assert view.reader.list("") == items
        assert view.global_options() == {"n": number}
        assert live.global_options() == {"n": "29"}, "the shared cache returned an old record"


def test_the_loop_runs_while_a_read_works_and_a_cancelled_read_never_begins() -> None:
    may_end, begun = threading.Event(), []

    async def main() -> None:
        first = asyncio.create_task(beside_loop(may_end.wait, 60))
        cancelled = asyncio.create_task(beside_loop(begun.append, "cancelled"))
        await asyncio.sleep(0)
        cancelled.cancel()
        await asyncio.wait([cancelled])
        may_end.set()
        assert await first
        await beside_loop(begun.append, "next")

    asyncio.run(main())
    assert begun == ["next"]


def test_a_caller_that_changes_a_frozen_views_list_does_not_change_the_next_one() -> None:
    state = KeyValueState()
    options = model.dump(model.GlobalOptions(options={"n": "1"}))
    state.apply_into([], Operation(commit=Commit(put=(Put(model.GLOBAL_OPTIONS, options),))))
    view = frozen(model.View(state), state.revision)
    view.records(model.GLOBAL_OPTIONS, model.GlobalOptions).clear()
    (record,) = view.records(model.GLOBAL_OPTIONS, model.GlobalOptions)
    assert record.options == {"n": "1"}
    assert view.peer("unknown") is None
