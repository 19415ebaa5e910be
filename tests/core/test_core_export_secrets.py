"""An export without secrets holds no field that a record or a step declares secret."""

from typing import Any

import msgspec
import pytest
from pool_kit import Pool

from gd2raft.core import events, model, plan
from gd2raft.core.hooks import Hook
from gd2raft.core.keyspace import KeySpace
from gd2raft.core.kv import Commit, Put
from gd2raft.core.monitoring.events import webhooks
from gd2raft.core.plan import Arguments, Plan, StepKind
from gd2raft.core.security import volume_authority
from gd2raft.core.security.export_secrets import without_secrets
from gd2raft.core.storage.heketi import OPERATIONS, Operation
from gd2raft.core.transactions.phases import (
    Leftover,
    Phase,
    Remembered,
    Transaction,
    Undo,
    plan_fields,
)

pytestmark = pytest.mark.fast

HIDDEN = "hunter2"
KEY = "features/mirror/sessions/v1"


class Host(model.Record, frozen=True, kw_only=True):
    name: str
    key: model.Secret | None = None


class Session(model.Record, frozen=True, kw_only=True):
    volume: str
    password: model.Secret = HIDDEN
    hosts: tuple[Host, ...] = ()
    tokens: dict[str, model.Secret] = {}


class Connect(Arguments, frozen=True, kw_only=True):
    host: str
    password: model.Secret


SESSION = Session(volume="v1", hosts=(Host(name="far", key=HIDDEN),), tokens={"ann": HIDDEN})
SESSIONS = KeySpace("features/mirror/sessions/", Session)
CONNECT = StepKind("mirror.connect", Connect, undoable=True)


def exported(pool: Pool, *, installed: bool = True) -> dict[str, bytes]:
    declared: Any = ([SESSIONS], [CONNECT]) if installed else ()
    frozen = without_secrets(pool.state.freeze(), b"salt", *declared)
    return {key: item.value for key, item in frozen.items.items()}


def test_the_secret_fields_of_a_feature_are_emptied_at_every_depth() -> None:
    pool = Pool(1)
    pool.store(KEY, msgspec.structs.replace(SESSION, password="another"))
    assert model.load(KEY, exported(pool)[KEY], Session) == Session(
        volume="v1", password="", hosts=(Host(name="far", key=""),), tokens={"ann": ""}
    )


def test_a_record_of_a_feature_that_is_not_installed_is_left_out() -> None:
    pool = Pool(1)
    pool.store(KEY, SESSION)
    assert KEY not in exported(pool, installed=False)


def test_a_field_from_a_newer_version_of_a_feature_is_left_out() -> None:
    pool = Pool(1)
    pool.commit(Commit(put=(Put(KEY, b'{"volume":"v1","passphrase":"hunter2"}'),)))
    assert b"passphrase" not in exported(pool)[KEY]


@pytest.mark.parametrize("installed", [True, False])
@pytest.mark.parametrize("padding", [0, 50_000], ids=["plain", "packed"])
def test_a_running_command_reveals_no_secret(padding: int, installed: bool) -> None:
    pool = Pool(1)
    pool.volume("v1", "node1:/b/v1", force=True)
    volume, view = pool.view().volume("v1"), pool.view()
    assert volume is not None
    step = CONNECT.at("peer", Connect(host="far", password=HIDDEN))
    running = Plan(
        before=((step,),),
        changes=(plan.put(view, model.volume_key("v1"), volume), plan.put(view, KEY, SESSION)),
        result={"padding": "x" * padding},
    )
    fields = {"id": "t", "command": "c", "initiator": "peer", "started": 0.0}
    pool.store("txn/t", Transaction(phase=Phase.PREPARING, **fields, **plan_fields(running)))
    undo = Undo(kind=step.kind, arguments=step.arguments)
    pool.store("leftovers/peer/t", Leftover(transaction="t", command="c", since=0, undo=(undo,)))

    found = exported(pool, installed=installed)
    shown = model.load("", found["txn/t"], Transaction).decoded_plan()
    text = msgspec.json.encode(shown) + found["leftovers/peer/t"]
    assert HIDDEN.encode() not in text and volume.password.encode() not in text
    assert (b'"far"' in text) is installed
    assert shown.changes[0].record == msgspec.json.decode(found["volumes/v1"])


def test_built_in_records_stay_usable_without_their_secrets() -> None:
    pool, name = Pool(1), "ab" * 16
    pool.volume("v1", "node1:/b/v1", force=True)
    volume = msgspec.structs.replace(pool.view().volumes()[0], tls=name)
    pool.store("volumes/v1", volume)
    pool.store(volume_authority.KEY, volume_authority.Authority(name=name, root="cd" * 16))
    pool.store(webhooks.WEBHOOKS + "http://a/", webhooks.Webhook(url="http://a/", token=HIDDEN))

    found = exported(pool)
    after = model.load("", found["volumes/v1"], model.Volume)
    authority = model.load("", found[volume_authority.KEY], volume_authority.Authority)
    assert after.subvols == volume.subvols and after.tls == authority.name != name
    assert after.password != volume.password and len(after.password) == len(volume.password)
    assert authority.root not in ("", "cd" * 16) and authority.signer == ""
    assert found[webhooks.WEBHOOKS + "http://a/"] == b'{"url":"http://a/"}'


def test_secret_options_are_left_out_wherever_they_are_stored() -> None:
    pool, name = Pool(1), "features.s3plugin-seckey"
    pool.volume("v1", "node1:/b/v1", force=True, options={name: HIDDEN, "user.a": "b"})
    hook = Hook(operation="set", volume="v1", options=(f"s3plugin-seckey={HIDDEN}",))
    about = {"options": f"{name}={HIDDEN}"}  # Releases up to 0.8.0 recorded the value.
    fields = {"id": "t", "command": "c", "initiator": "peer", "started": 0.0, "about": about}
    request = {"options": {"s3plugin-seckey": HIDDEN}}
    records = {
        "txn/t": Transaction(phase=Phase.PREPARING, **fields, **plan_fields(Plan(hook=hook))),
        f"{model.RESULTS}r": Remembered(command="volume-set", hook=hook),
        f"{model.EVENTS}e": events.Event(name="VOLUME_SET", at=0.0, peer_id="peer", data=about),
        model.option_group_key("g"): model.OptionGroup(options={name: HIDDEN}),
        f"{OPERATIONS}o": Operation(id="o", kind="k", request=request, driver="p", started=0.0),
    }
    for key, record in records.items():
        pool.store(key, record)

    found = exported(pool)
    assert [key for key, value in found.items() if HIDDEN.encode() in value] == []
    assert records.keys() <= found.keys() and b"user.a" in found["volumes/v1"]
    assert HIDDEN not in str(events.listed(model.View(pool.state)))
