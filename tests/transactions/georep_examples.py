"""The requests with which examples.py sets up and exercises geo-replication."""

from typing import Any

from gd2raft.core import model
from gd2raft.core.kv import Commit, KeyValueState, Operation, Put
from gd2raft.features.georep import records

SECONDARY_ID = "77777777-1111-4111-8111-111111111111"
PUBLIC_KEY = "ssh-ed25519 " + "A" * 68
HOST = {"name": "far1", "peer_id": "88888888-1111-4111-8111-111111111111", "keys": [PUBLIC_KEY]}
VOLUME: dict[str, Any] = {"volume": "v1"}
SESSION = {**VOLUME, "secondary": SECONDARY_ID}
OFFER = {**VOLUME, "entry": HOST}
ENROLLED = {"volume": "w", "volume_id": SECONDARY_ID, "user": "geo", "port": 22, "hosts": [HOST]}

CREATE = ("georep-create", {**SESSION, "remotevol": "w", "remotehosts": [{"host": "far1"}]})
ACCEPT = ("georep-accept", {**VOLUME, "token": "", "key": "secret", "enrolled": ENROLLED})
CHECKABLE = ("georep-accept", {**ACCEPT[1], "enrolled": {**ENROLLED, "receiver": "plain"}})
INVITE = ("georep-invite", OFFER)
PAUSE = ("georep-pause", SESSION)
FAILOVER = ("georep-failover", OFFER)


def with_primary(state: KeyValueState) -> None:
    """Make v1 a secondary whose token has been used."""
    primary = records.Primary(
        volume="p", volume_id=SECONDARY_ID, host="far1", public_key=PUBLIC_KEY
    )
    record = records.Secondary(volume="v1", user="geo", primary=primary)
    state.apply(Operation(commit=Commit(put=(Put(record.store_key, model.dump(record)),))))


REQUESTS: dict[str, tuple[dict[str, Any], tuple[Any, ...]]] = {
    "georep-create": (CREATE[1], ()),
    "georep-accept": (ACCEPT[1], ()),
    "georep-start": (SESSION, (CREATE,)),
    "georep-stop": (SESSION, (ACCEPT,)),
    "georep-pause": (SESSION, (ACCEPT,)),
    "georep-resume": (SESSION, (ACCEPT, PAUSE)),
    "georep-config": ({**SESSION, "options": {"sync-jobs": "5"}}, (CREATE,)),
    "georep-delete": ({**SESSION, "reset-sync-time": True}, (CREATE,)),
    "georep-check": ({**SESSION, "deep": True}, (CHECKABLE,)),
    "georep-repair": (SESSION, (CHECKABLE,)),
    "georep-check-stop": (SESSION, (CHECKABLE, ("georep-check", SESSION))),
    "georep-schedule": ({**SESSION, "quick": "daily"}, (CHECKABLE,)),
    "georep-invite": (OFFER, ()),
    "georep-revoke": (VOLUME, (INVITE,)),
    "georep-failover": (OFFER, (ACCEPT,)),
    "georep-failover-cancel": (VOLUME, (ACCEPT, FAILOVER)),
    "georep-failback": (OFFER, (ACCEPT,)),
    "georep-promote": ({**VOLUME, "force": True}, (with_primary,)),
}
"""For each command, its request and what happens before it to the started volume v1."""
