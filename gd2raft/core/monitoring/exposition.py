"""Renders metrics in the Prometheus text format, version 0.0.4.

Each peer is scraped every few seconds and little changes in between. Metrics are therefore cached
as pieces of text, and a piece is rendered again only when its values change. prometheus_client
builds objects for all samples on every scrape, which costs more than everything else an idle peer
does.
"""

from collections.abc import Callable, Iterator, Mapping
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
    """Render a gauge with a single sample."""
    return head(name, "gauge", text) + sample(name, value, **labels)


class Families:
    """Collects samples in any order, and renders them grouped by metric.

    `described` maps each name, without `prefix`, to its help text. A name that ends in `_total` is
    a counter, and any other is a gauge.

    >>> found = Families("my_", {"size": "The size."})
    >>> found.add("size", 3, volume="v1")
    >>> list(found.lines())[-1]
    'my_size{volume="v1"} 3.0\\n'
    """

    def __init__(self, prefix: str, described: Mapping[str, str]) -> None:
        self._prefix = prefix
        self._described = described
        self._samples: dict[str, list[str]] = {name: [] for name in described}

    def add(self, name: str, value: float, /, **labels: str) -> None:
        self._samples[name].append(sample(self._prefix + name, value, **labels))

    def lines(self) -> Iterator[str]:
        for name, text in self._described.items():
            yield head(self._prefix + name, "counter" if name.endswith("_total") else "gauge", text)
            yield from self._samples[name]


class Piece:
    """Cached text that is rendered again whenever its key changes."""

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
