"""The pool's option for REST without TLS. PURE."""

from __future__ import annotations

from gd2raft.core import model

PLAIN_HTTP = "rest.plain-http"


def plain_http(view: model.View) -> str:
    """on, local (from the peer's own machine only) or off."""
    return view.global_options().get(PLAIN_HTTP, "on")
