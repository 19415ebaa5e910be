"""The pool options that restrict access to the REST API."""

from gd2raft.core import model

PLAIN_HTTP = "rest.plain-http"
METRICS = "rest.metrics"


def plain_http(view: model.View) -> str:
    """Return "on", "off" or "local", which allows plain HTTP only from the peer's own machine."""
    return view.global_options().get(PLAIN_HTTP, "on")


def metrics_are_public(view: model.View) -> bool:
    return view.global_options().get(METRICS, "public") == "public"
