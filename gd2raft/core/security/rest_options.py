"""The pool option that controls whether the API accepts plain HTTP."""

from __future__ import annotations

from gd2raft.core import model

PLAIN_HTTP = "rest.plain-http"


def plain_http(view: model.View) -> str:
    """Return "on", "off" or "local", which allows plain HTTP only from the peer's own machine."""
    return view.global_options().get(PLAIN_HTTP, "on")
