"""Derives the facts that a daemon's answer does not have as fields.

This is the only place in gd2 that may search the text of a daemon's messages. Each function names
the last release that needs it.
"""

from typing import Any

_DEGRADING = ("VOLUME_DEGRADED", "BRICK_STALE", "BRICK_HANGS", "SPLIT_BRAIN", "HEAL_PENDING")


def volume_state(volume: dict[str, Any], health: dict[str, Any]) -> str:
    """Return a started volume's state from its capacity. Up to 0.8.0, health has no states."""
    if not volume["serving"]:
        return "unavailable" if volume["complete"] else "unknown"
    findings = (*health["findings"], *health["muted"])
    degraded = {f["about"].get("volume") for f in findings if f["code"] in _DEGRADING}
    lacks_copy = volume["bricks-online"] < volume["bricks"] or volume["name"] in degraded
    return "degraded" if lacks_copy else "serving"


def unauthorized_has_own_hint(message: str, hint: str) -> bool:
    """Return whether a 401 has a cause other than the secret. Up to 0.8.0, it has no `kind`."""
    return "clocks" in hint or "--user" in hint or "API token" in message


def lacks_dry_run(code: str, message: str) -> bool:
    """Return whether a daemon up to 0.6.0 has refused the parameter `dry-run`."""
    return code == "unknown-parameter" and "dry-run" in message
