"""The hold on a replica's port ends although the survey of its writes never does."""

import asyncio
from types import SimpleNamespace

from gd2raft.healing import missed_writes, port_hold


def test_clients_share_one_survey_and_get_the_port_at_its_deadline(monkeypatch, tmp_path) -> None:
    path, surveys = str(tmp_path), []

    async def hang(*_: object) -> None:
        surveys.append(path)
        await asyncio.Event().wait()

    view = SimpleNamespace(
        brick_claims=lambda _: {path: SimpleNamespace(volume="v")},
        volume=lambda _: SimpleNamespace(kind="replicate", options={}, spreading_top=False),
    )
    context = SimpleNamespace(
        peer_id="peer",
        view=lambda: view,
        bricks=lambda _: [SimpleNamespace(path=path)],
        processes=SimpleNamespace(status=lambda _: SimpleNamespace(online=True, since=1.0)),
    )
    monkeypatch.setattr(missed_writes, "record", hang)
    monkeypatch.setattr(port_hold, "RECORD_S", 0.01)

    async def ask_twice() -> None:
        hold = port_hold.PortHold(context, None)
        await asyncio.gather(hold.until_prepared(path), hold.until_prepared(path))

    asyncio.run(asyncio.wait_for(ask_twice(), 30))
    assert surveys == [path]
