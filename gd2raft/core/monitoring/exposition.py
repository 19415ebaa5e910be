"""Prometheus' text format, version 0.0.4. PURE.

Every peer is scraped every few seconds and little changes in between, so metrics are kept as pieces
of text, each rendered again only when its values change. (prometheus_client builds objects for all
samples at every scrape, which costs more than all else that a peer at rest does.)
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal

TEXT_TYPE = "text/plain; version=0.0.4; charset=utf-8"
_ESCAPES = str.maketrans({"\\": r"\\", '"': r"\"", "\n": r"\n"})


def head(name: str, kind: Literal["counter", "gauge", "histogram"], text: str) -> str:
    return f"# HELP {name} {text}\n# TYPE {name} {kind}\n"


def series(name: str, **labels: str) -> str:
    """
    >>> series("a", z="1", b="2"), series("a")
    ('a{b="2",z="1"}', 'a')
    """
    pairs = ",".join(f'{k}="{v.translate(_ESCAPES)}"' for k, v in sorted(labels.items()))
    return f"{name}{{{pairs}}}" if pairs else name


def sample(name: str, value: float, **labels: str) -> str:
    return f"{series(name, **labels)} {float(value)}\n"


def gauge(name: str, text: str, value: float, **labels: str) -> str:
    """With one sample."""
    return head(name, "gauge", text) + sample(name, value, **labels)


class Validity:
    """Spares a scrape reading the gauges: they are as they were while `changes` is, up to the
    monotonic time `until`.
    """

    __slots__ = ("changes", "until")

    def __init__(self) -> None:
        self.changes = 0
        self.until = 0.0

    def invalidate(self) -> None:
        self.changes += 1


class Piece:
    """Text that is rendered again when the key differs from the last one."""

    __slots__ = ("_key", "_render", "_text")

    def __init__(self, render: Callable[[], str]) -> None:
        self._render = render
        self._key = object()
        self._text = b""

    def text(self, key: object) -> bytes:
        if key is not self._key and key != self._key:
            self._text = self._render().encode()
        self._key = key
        return self._text
