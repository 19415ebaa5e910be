"""Makes the changes of the model, and records their outcomes."""

from collections.abc import Callable
from typing import NamedTuple, TextIO

from bench.integrity.changes import Changes, Effect, Step, Steps, WrongData
from bench.integrity.model import Change
from bench.integrity.pacing import Paced
from bench.integrity.tree import Tree


class Record(NamedTuple):
    """What one step changed, or tried to change."""

    paths: set[str]
    inodes: set[int]
    succeeded: bool


class Writer(Paced):
    def __init__(self, changes: Changes, choose: Callable[[], Steps], journal: TextIO) -> None:
        super().__init__(journal)
        self.changes = changes
        self.failed: list[Change] = []
        self.wrong_reads: list[str] = []
        self.records: list[Record] = []
        self.recording: list[Tree] | None = None
        self.files_are_moving = False
        self.while_moving: list[tuple[Effect, Change]] = []
        self._choose = choose
        self._pending: Tree | None = None

    def change(self) -> bool:
        return self.perform(self._choose())

    def close(self) -> None:
        self.changes.close()

    def start_recording(self) -> None:
        with self._state:
            self.recording = [self.changes.tree, *([self._pending] if self._pending else [])]

    def synced_position(self) -> int:
        """Return the position in the recording of the latest state that is synced."""
        with self._state:
            assert self.recording
            return len(self.recording) - (2 if self._pending else 1)

    def recorded_since(self, position: int) -> list[Tree]:
        with self._state:
            assert self.recording
            return self.recording[position:]

    def stop_recording(self) -> list[Tree]:
        with self._state:
            history, self.recording = self.recording, None
        assert history
        return history

    def perform(self, steps: Steps) -> bool:
        return all(self._perform(step) for step in steps)

    def _perform(self, step: Step) -> bool:
        with self._state:
            self._pending = step.after
            if self.recording:
                self.recording.append(step.after)
        were_moving = self.files_are_moving
        outcome = self._attempt(step)
        self.note(step.what, outcome)
        change = Change(self.changes.tree, step.after).trimmed()
        inodes = {entry.inode for tree in change for entry in tree.values()}
        with self._state:
            self._pending = None
            self.records.append(Record(change.paths(), inodes, not outcome))
            if (were_moving or self.files_are_moving) and step.effect is not Effect.WRITE:
                self.while_moving.append((step.effect, change))
            if outcome:
                self.failed.append(change)
                self.changes.frozen |= change.paths()
            else:
                self.changes.tree = step.after
        return not outcome

    def _attempt(self, step: Step) -> str:
        try:
            step.perform()
        except WrongData as error:
            self.wrong_reads.append(str(error))
            return str(error)
        except OSError as error:
            self.errors.append(f"{step.what[:60]}: {error.strerror}")
            return str(error.strerror)
        return ""
