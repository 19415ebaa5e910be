"""The pool options that restrict access to the REST API."""

from collections.abc import Mapping

from gd2raft.core import model

PLAIN_HTTP = "rest.plain-http"
METRICS = "rest.metrics"

CLOSED: Mapping[str, str] = {PLAIN_HTTP: "local", METRICS: "token"}
"""The defaults that a new pool stores."""
OPEN: Mapping[str, str] = {PLAIN_HTTP: "on", METRICS: "public"}
"""The defaults of a pool that stores none, because it is older or was taken over from glusterd."""


def defaults(view: model.View) -> Mapping[str, str]:
    """Return the values that apply in this pool while the options are not set."""
    cluster = view.cluster()
    if cluster is None:  # A peer that is joining does not know its pool's settings yet.
        return CLOSED
    return {**OPEN, **cluster.defaults}


def plain_http(view: model.View) -> str:
    """Return "on", "off" or "local", which allows plain HTTP only from the peer's own machine."""
    return view.global_options().get(PLAIN_HTTP) or defaults(view)[PLAIN_HTTP]


def metrics_are_public(view: model.View) -> bool:
    return (view.global_options().get(METRICS) or defaults(view)[METRICS]) == "public"
