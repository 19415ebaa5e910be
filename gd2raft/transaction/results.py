"""Builds a command's result or error from the state, so a repeated call gets it on any peer."""

from gd2raft.core import model
from gd2raft.core.plan import REGAIN_QUORUM, Conflict, Failed, Refused, Unavailable
from gd2raft.core.transactions.phases import Phase, Remembered, Transaction
from gd2raft.store.interface import NoLeader, NoQuorum, Store, StoreError
from gd2raft.transaction.messages import CommandCall, Done


def remembered(store: Store, call: CommandCall) -> Done | None:
    """Return the call's stored result, or None if it is unfinished or the result has expired.

    Raises Failed if the command failed, and Refused if the key belongs to another request.
    """
    return result_of(store, call.id, call.digest)


def result_of(store: Store, identity: str, digest: str) -> Done | None:
    key = model.RESULTS + identity
    item = store.get(key)
    if item is None:
        return None
    ended = model.load(key, item.value, Remembered)
    check_key(ended.digest, digest)
    return answer_of(ended, item.modified, identity)


def check_key(used_for: str, asked_for: str) -> None:
    """Raise Refused if two request digests differ. A digest is "" if the request had no key."""
    if used_for and asked_for and used_for != asked_for:
        raise Refused(
            "this Idempotency-Key was used for another request",
            hint="use a new key for each request",
            code="key-reused",
            http=422,
        )


def answer_of(ended: Remembered, revision: int, identity: str) -> Done:
    """Return a stored result. Raise Failed if the command failed or took effect only in part."""
    if (error := ended.error) is None:
        return Done(revision, ended.result, ended.warnings)
    fields = {name: error.get(name, "") for name in ("peer-id", "step", "error")}
    for name, stored in (("peer", "peer"), ("kind", "error-kind"), ("brick-path", "brick-path")):
        if value := error.get(stored):
            fields[name] = value
    message = error.get("message") or error["error"]
    raise Failed(
        message,
        hint=error.get("hint", ""),
        # Not 409 or 412, to which every released gd2 responds with another exit code.
        http=Refused.http if error.get("refused") else Failed.http,
        fields=fields | {"transaction": identity, "all": list(ended.warnings)},
        revision=revision,
    )


def unavailable(error: StoreError) -> Unavailable:
    """Return the error for a commit that failed for lack of voters, space or a working disk."""
    if isinstance(error, NoQuorum | NoLeader):
        return Unavailable(str(error), hint=REGAIN_QUORUM)
    hint = (
        "try again, or send the command to another peer; if the pool is stored in etcd, check "
        "etcd's health first"
    )
    return Unavailable(str(error), hint=hint)


def stuck(record: Transaction, revision: int) -> Failed:
    """Return the error for the caller of a transaction that has been stuck since `revision`."""
    first = record.problems[0] if record.problems else {}
    how = f" ({first['hint']})" if first.get("hint") else ""
    return Failed(
        f"{record.command} failed ({record.cause.get('error', 'interrupted')}) and could not be undone"
        f" (transaction {record.id}): {first.get('error', '')}",
        hint=f"fix the problem on that peer{how}, then run: gd2 transaction resume {record.id}; "
        f"or run `gd2 transaction abort {record.id}` to release its locks and leave the undo "
        "to that peer",
        code="stuck",
        fields={
            "peer-id": first.get("peer", ""),
            "peer": first.get("host", ""),
            "step": first.get("step", ""),
            "transaction": record.id,
        },
        revision=revision,
    )


def locked(store: Store, name: str, now: float) -> Conflict:
    """Return the error for a lock that another command has held for too long."""
    message = f"could not obtain lock {name}: another conflicting transaction may be in progress"
    if (held := model.View(store).lock(name)) is None:
        return Conflict(message, hint="try again later", code="locked", fields={"lock": name})
    record = model.read(store, model.TRANSACTIONS + held.transaction, Transaction)
    stays = record is not None and record.phase is Phase.STUCK
    look = f"gd2 transaction show {held.transaction}"
    return Conflict(
        f"{message} ({held.owner}, {'stuck for' if stays else 'for'} {max(0.0, now - held.since):.0f} s)",
        hint=f"that transaction is stuck and needs your action: run `{look}`, then resume or abort it"
        if stays
        else f"try again later, or inspect that transaction: {look}",
        code="locked",
        fields={"lock": name, "owner": held.owner, "transaction": held.transaction},
    )
