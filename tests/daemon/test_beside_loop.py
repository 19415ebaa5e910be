"""A frozen view keeps its revision, while the state that it came from continues to change."""

import asyncio
import gc
import threading

import pytest

from gd2raft.beside_loop import beside_loop, few_collections, frozen
from gd2raft.core import model
from gd2raft.core.kv import Commit, KeyValueState, Operation, Put

pytestmark = pytest.mark.fast


def test_each_frozen_view_keeps_the_items_of_its_own_revision() -> None:
    state = KeyValueState()
    live = model.View(state)
    taken = []
    for number in range(30):
        options = model.dump(model.GlobalOptions(options={"n": str(number)}))
        put = (Put(model.GLOBAL_OPTIONS, options), Put(f"key/{number * 7 % 30}", b"1"))
        commit = Commit(put=put, delete=(f"key/{(number * 7 + 9) % 30}",))
        state.apply(Operation(commit=commit))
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


def test_collections_are_postponed_until_the_last_of_overlapping_reads_has_ended() -> None:
    usual = gc.get_threshold()
    first = few_collections()
    first.__enter__()
    with pytest.raises(TimeoutError), few_collections():
        first.__exit__(None, None, None)
        assert gc.get_threshold()[0] > usual[0]
        raise TimeoutError
    assert gc.get_threshold() == usual
