"""Passes the files on which self-heal makes no progress from their finder to local_watch.py."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from gd2raft.feature_context import FeatureContext


class StalledFiles:
    """`names` has the text that names the files, by the path of a brick."""

    def __init__(self, context: FeatureContext) -> None:
        self.names: Mapping[str, str] = {}
        self.on_change: Callable[[], None] = lambda: None

    def report(self, names: Mapping[str, str]) -> None:
        if names != self.names:
            self.names = names
            self.on_change()
