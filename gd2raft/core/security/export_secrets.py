"""Removes the secrets from an export, so that it can travel over an unencrypted connection.

The result can still be restored. Records and the arguments of steps declare their secret fields
(keyspace.py). A feature's record that no installed feature declares is left out, because nothing is
known about its fields.
"""

import hmac
import uuid
from collections.abc import Iterable
from typing import Any

import msgspec
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.events import Event
from gd2raft.core.keyspace import KeySpace, hide_secrets
from gd2raft.core.kv import Frozen, Versioned
from gd2raft.core.monitoring.events import webhooks
from gd2raft.core.plan import Barrier, Change, StepKind
from gd2raft.core.security import invitations, secret_rotation, volume_authority
from gd2raft.core.storage import heketi
from gd2raft.core.transactions.phases import Leftover, Remembered, Transaction, plan_fields

MARK = "export-without-secrets"
WARNING = (
    "this export was sent over plain HTTP, so it contains none of the pool's secrets. Use HTTPS "
    "for a complete export. After restoring this one, run `gd2 cluster rekey`, stop and start the "
    "volumes that use auth.allow or TLS, give their clients new certificates, re-add the webhooks "
    "that had a token, and set secret volume options again"
)
_LEFT_OUT = (invitations.INVITATIONS, secret_rotation.CHANGES, volume_authority.CLIENTS)
_BUILT_IN = (
    KeySpace(model.VOLUMES, model.Volume),
    KeySpace(model.OPTION_GROUPS, model.OptionGroup),
    KeySpace(model.EVENTS, Event),
    KeySpace(model.AUDIT, Event),
    KeySpace(model.RESULTS, Remembered),
    KeySpace(heketi.OPERATIONS, heketi.Operation),
    KeySpace(webhooks.WEBHOOKS, webhooks.Webhook),
    KeySpace(volume_authority.KEY, volume_authority.Authority),
)


def without_secrets(
    frozen: Frozen,
    salt: bytes,
    keyspaces: Iterable[KeySpace] = (),
    steps: Iterable[StepKind[Any]] = (),
) -> Frozen:
    """Return the state without its secrets. `salt` must be random, and must not be kept."""
    redactor = _Redactor(salt, keyspaces, steps)
    items = {
        key: Versioned(value, item.created, item.modified)
        for key, item in frozen.items.items()
        if (value := redactor.value(key, item.value)) is not None
    }
    items[MARK] = Versioned(b"{}", frozen.revision, frozen.revision)
    return replace(frozen, items=items)


def lacks_secrets(frozen: Frozen) -> bool:
    """Return whether the export was made without secrets.

    A pool restored from such an export keeps the mark, but at an earlier revision.
    """
    return MARK in frozen.items and frozen.items[MARK].modified == frozen.revision


class _Redactor:
    def __init__(
        self, salt: bytes, keyspaces: Iterable[KeySpace], steps: Iterable[StepKind[Any]]
    ) -> None:
        self._salt = salt
        self._keyspaces = (*_BUILT_IN, *keyspaces)
        self._arguments = {kind.name: kind.arguments for kind in steps}

    def value(self, key: str, value: bytes) -> bytes | None:
        """Return what the export holds under a key, or None to leave the key out."""
        if key.startswith(_LEFT_OUT):
            return None
        if key.startswith(model.TRANSACTIONS):
            return model.dump(self._transaction(model.load(key, value, Transaction)), value)
        if key.count("/") < 2 and key.startswith((model.LEFTOVERS, model.FEATURES)):
            return value  # a guard key
        if key.startswith(model.LEFTOVERS):
            left = model.load(key, value, Leftover)
            return model.dump(replace(left, undo=tuple(map(self._step, left.undo))), value)
        of_feature = key.startswith(model.FEATURES)
        keyspace = next((each for each in self._keyspaces if key.startswith(each.prefix)), None)
        if keyspace is None:
            return None if of_feature else value
        try:
            record = hide_secrets(model.load(key, value, keyspace.record), self._regenerate)
        except model.BadRecord:
            return None
        # A field that a newer version of the feature added may be a secret.
        return model.dump(record, None if of_feature else value)

    def _transaction(self, transaction: Transaction) -> Transaction:
        plan = transaction.decoded_plan()
        plan = replace(
            plan,
            claims=self._changes(plan.claims),
            before=self._barriers(plan.before),
            changes=self._changes(plan.changes),
            after=self._barriers(plan.after),
            last=self._changes(plan.last),
            hook=hide_secrets(plan.hook, self._regenerate),
        )
        about = hide_secrets(transaction.about, self._regenerate)
        return replace(transaction, about=about, **{"plan": {}, "packed": "", **plan_fields(plan)})

    def _changes(self, changes: tuple[Change, ...]) -> tuple[Change, ...]:
        kept = []
        for change in changes:
            if change.record is None:
                kept.append(change)
            elif value := self.value(change.key, msgspec.json.encode(change.record)):
                kept.append(replace(change, record=msgspec.json.decode(value)))
        return tuple(kept)

    def _barriers(self, barriers: tuple[Barrier, ...]) -> tuple[Barrier, ...]:
        return tuple(tuple(map(self._step, barrier)) for barrier in barriers)

    def _step(self, step: Any) -> Any:
        """Hide the secret arguments of a step or an undo, and all arguments of an unknown kind."""
        if step.kind not in self._arguments:
            return replace(step, arguments={})
        arguments = msgspec.convert(step.arguments, self._arguments[step.kind])
        hidden = hide_secrets(arguments, self._regenerate)
        if hidden == arguments:
            return step
        return replace(step, arguments=msgspec.to_builtins(hidden))

    def _regenerate(self, secret: str) -> str:
        made = uuid.UUID(bytes=hmac.digest(self._salt, secret.encode(), "sha256")[:16], version=4)
        return str(made) if "-" in secret else made.hex
