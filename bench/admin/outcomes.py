"""Check 3: a refused command has changed nothing, and one that ran did what its dry run said."""

import json
import re
from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from bench.admin.events import Event
from bench.admin.state import State
from bench.rig.pool import Done
from bench.rig.rest import Json
from gd2cli.problems import CONFLICT, FAILED, NOT_FOUND, USAGE
from gd2raft.core import audit
from gd2raft.core.security import client_lists
from gd2raft.features.snapshot.records import SCHEDULES

CONFIGURATION = (
    *("volumes/", "bricks/", "peers/", "options/", "devices/", "space/", "copies/", "quota/"),
    *("jobs/", "users/", "api-tokens/", "webhooks/", "health/mutes/", "features/snapshot/"),
    *("features/georep/sessions/", "features/alerts/receivers/", "features/check/schedules/"),
    "features/alerts/heartbeat",
)
FREED_LATER = ("space/", "copies/")
"""A peer updates and deletes these records when it has dealt with the storage."""
OWN_FIELDS = {
    "volumes": (
        *("spreading_top", "rekeyed", "rekeys", "username", "password", "lifted"),
        *("graph_number", "client_locks"),
    ),
    "jobs": (
        "preparing",
        "widened",
        "handed_over",
        "careful",
        "unprepared",
        "commit_hash",
        "peers",
        "layouts_changed",
        "graph_withheld",
    ),
    "devices": ("short", "note"),
    "features": ("check", "checked", "check_error", "hosts", "stand_ins", "position"),
}
"""The fields that the daemon changes unasked, by the first part of their record's key."""
SEVERAL_STEPS = (
    *("volume tls", "peer detach", "peer maintenance", "peer drain", "peer join", "apply"),
    *("georep create", "georep start", "georep failover", "georep failback", "snapshot delete"),
    *("snapshot schedule", "cluster set", "volume repair"),
)
"""A dry run shows only the first step of these commands, and a later step can fail."""
LATE_REFUSALS = re.compile(
    r"accept-open-files"  # The writers open files at any moment.
    r"|step: brick\.online"  # A dry run runs no step, and this one waits for self-heal.
    r"|step: brick\.isolate"  # This one asks the other bricks whether they can spare it.
    r"|step: brick\.compare"  # This one reads a returning brick, which can take an hour.
    r"|still holds|still has"  # `remove-brick commit` inspects the bricks only when it runs.
)
BROKEN = re.compile(r"Traceback|unknown query parameter|internal error", re.IGNORECASE)
_ID = re.compile(r"[0-9a-f]{8}-?([0-9a-f]{4}-?){3}[0-9a-f]{12}|(?<=^api-tokens/).*")
_OPTION_EFFECT = re.compile(r"([\w.-]+): .* -> (.*)")


class Outcome(NamedTuple):
    event: Event
    dry_run: Done
    done: Done

    @property
    def announced(self) -> Json:
        """The object that the dry run has printed. It is empty if the dry run was refused."""
        try:
            found = json.loads(self.dry_run.stdout)
        except ValueError:
            return {}
        return found if isinstance(found, dict) and not self.dry_run.returncode else {}

    @property
    def preview(self) -> Json:
        """The plan of a dry run that has checked the command, or None."""
        found = self.announced
        return found if found.get("checked") and "changes" in found else None

    @property
    def message(self) -> str:
        lines = [line for line in self.done.stderr.splitlines() if ": warning: " not in line]
        text = " ".join(" ".join(lines).split()).partition(" answered by:")[0]
        return text or " ".join(self.done.stdout.split())[-300:]


def faults_of_any(outcome: Outcome) -> Iterator[str]:
    """Yield what is wrong with a command's answer, whatever else has happened meanwhile."""
    if outcome.done.returncode == USAGE or BROKEN.search(outcome.done.stderr):
        yield f"it is broken: {outcome.message}"
    elif BROKEN.search(outcome.dry_run.stderr):
        yield f"its dry run is broken: {' '.join(outcome.dry_run.stderr.split())[:300]}"


def faults_of_undisturbed(outcome: Outcome, before: State, after: State) -> Iterator[str]:
    """Yield what is wrong with a command that ran alone, in a pool whose servers all work."""
    code = outcome.done.returncode
    has_steps = outcome.event.is_one_of(*SEVERAL_STEPS) or "--wait" in outcome.event.words
    has_passed = outcome.preview or "sets" in outcome.announced
    if code not in (0, FAILED, USAGE, NOT_FOUND, CONFLICT):
        yield f"it did not end with an answer (exit {code}): {outcome.message}"
    if has_standing_orders(before) or _is_snapshot_due(before, after):
        return  # The daemon's own commands can run between the dry run and this one.
    is_refused = code in (FAILED, NOT_FOUND, CONFLICT)
    if is_refused and has_passed and not has_steps and not LATE_REFUSALS.search(outcome.message):
        yield f"its dry run passed, but it failed: {outcome.message}"
    changed = changed_keys(before, after)
    was_refused = code and (outcome.dry_run.returncode or not has_steps)
    if was_refused and changed:
        yield f"it was refused, but has changed {_described(min(changed), before, after)}"
    if was_refused and client_lists.of_pool(before.view) != client_lists.of_pool(after.view):
        yield "it was refused, but has changed the pool's list of clients"
    if not code and changed and not _is_audited(before, after):
        yield f"it is not in the audit trail, but has changed {min(changed)}"
    if not code and changed and outcome.event.is_one_of("volume upgrade"):
        yield f"it had nothing to do, but has changed {_described(min(changed), before, after)}"
    if not code and outcome.preview and not has_steps:
        yield from _differences(outcome.preview, changed, before, after)
        yield from _wrong_options(outcome, after)
    if not code and outcome.event.is_one_of("volume create") and "sets" in outcome.announced:
        yield from _wrong_places(outcome.announced, after)


def _is_audited(before: State, after: State) -> bool:
    known = {entry.position for entry in audit.newest_first(before.view)}
    return any(entry.position not in known for entry in audit.newest_first(after.view))


def has_standing_orders(state: State) -> bool:
    """Return whether the daemon may be changing the configuration because of an earlier command."""
    return (
        bool(state.unfinished())
        or any(map(state.is_being_moved, state.view.volumes()))
        or any(
            peer.drain or (peer.maintenance and peer.maintenance.healing) for peer in state.peers()
        )
        or any(session.switch for session in state.sessions())
    )


def _is_snapshot_due(before: State, after: State) -> bool:
    """Return whether a schedule lacks its first snapshot, or may have been at work meanwhile."""

    def taken(state: State, volume: str) -> set[str]:
        return {each.id for each in state.snapshots() if each.name.startswith(f"{volume}-auto")}

    for volume in before.names_below(SCHEDULES):
        if not taken(before, volume) or taken(before, volume) != taken(after, volume):
            return True
        if after.unfinished():
            return True
    return False


def _settings(state: State, key: str) -> Json:
    if (item := state.items.get(key)) is None:
        return None
    record = json.loads(item.value or b"{}")
    own = OWN_FIELDS.get(key.partition("/")[0], ())
    return {name: value for name, value in record.items() if name not in own}


def _is_record(key: str) -> bool:
    """Leave out the guard keys, which are written together with the records below them."""
    is_guard = key.startswith(("bricks/", *FREED_LATER)) and key.count("/") == 1
    return key.startswith(CONFIGURATION) and not is_guard


def changed_keys(before: State, after: State) -> set[str]:
    changed = set()
    for key in filter(_is_record, before.items.keys() | after.items.keys()):
        old = before.items.get(key)
        new = after.items.get(key)
        if old and new and old.modified == new.modified:
            continue
        if old and key.startswith(FREED_LATER):
            continue
        if _settings(before, key) != _settings(after, key):
            changed.add(key)
    return changed


def _described(key: str, before: State, after: State) -> str:
    old = _settings(before, key)
    new = _settings(after, key)
    if old is None or new is None:
        return f"{key}, which was {'created' if old is None else 'deleted'}"
    fields = sorted(name for name in old.keys() | new.keys() if old.get(name) != new.get(name))
    return f"{', '.join(fields)} of {key}"


def _differences(preview: Json, changed: set[str], before: State, after: State) -> Iterator[str]:
    """Compare the announced records with the changed ones. New ids differ from the dry run's."""
    announced = {c["key"]: c["action"] for c in preview["changes"] if _is_record(c["key"])}
    created = Counter(_ID.sub("ID", key) for key in changed if key not in before.items)
    for key, action in announced.items():
        old = before.items.get(key)
        new = after.items.get(key)
        if action == "create":
            created[_ID.sub("ID", key)] -= 1
        elif old and new and old.modified == new.modified:
            yield f"its dry run said that it would {action} {key}, but that is unchanged"
    for pattern, surplus in sorted(created.items()):
        is_freed = surplus < 0 and pattern.startswith(FREED_LATER)  # As in a restore.
        if surplus and not is_freed:
            how = "more" if surplus > 0 else "fewer"
            yield f"it created {abs(surplus)} {how} of the records {pattern} than its dry run said"
    for key in sorted(changed - announced.keys()):
        if key in before.items and not _names_changed_options(preview, key, before, after):
            yield f"its dry run did not mention that it changes {_described(key, before, after)}"


def _names_changed_options(preview: Json, key: str, before: State, after: State) -> bool:
    """Return whether only options have changed, and the dry run's text names each of them."""
    if _described(key, before, after) != f"options of {key}":
        return False
    old = _settings(before, key).get("options", {})
    new = _settings(after, key).get("options", {})
    text = " ".join(preview["effects"])
    return all(name in text for name, _ in old.items() ^ new.items())


def _wrong_places(placement: Json, after: State) -> Iterator[str]:
    """The dry run of `volume create` shows the bricks instead of the records."""
    volume = after.view.volume(placement["name"])
    shown = [(brick["peer-id"], brick["device"]) for each in placement["sets"] for brick in each]
    if volume is None or shown != [(brick.peer_id, brick.device) for brick in volume.bricks()]:
        yield "its bricks are not where its dry run has placed them"


def _wrong_options(outcome: Outcome, after: State) -> Iterator[str]:
    volumes = [volume for volume in after.volumes() if volume.name in outcome.event.words]
    if len(volumes) != 1:
        return
    for effect in outcome.preview["effects"]:
        if found := _OPTION_EFFECT.fullmatch(effect):
            value = volumes[0].options.get(found[1]) or "(default)"
            if value != found[2]:
                yield f"its dry run said {effect}, but the value is {value}"
