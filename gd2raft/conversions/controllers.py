"""Lists the conversions that run as controllers. Each works on the records of one feature."""

from collections.abc import Container

from gd2raft.extension.controller import Controller
lazy from gd2raft.conversions import after_upgrade, missed_copies


def of_features(installed: Container[str]) -> list[Controller]:
    """Return the controllers for these features, without importing those of any other."""
    found = []
    if "check" in installed:
        found.append(after_upgrade.CONTROLLER)
    if "snapshot" in installed:
        found.append(missed_copies.CONTROLLER)
    return found
