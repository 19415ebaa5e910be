"""Cuts the worker's graphs out of the clients' volfile. They have no caches and do not heal."""

import re

OWN = "-gd2mover"
"""A set's name is the domain of its locks. With this suffix, the clients' locks do not block us."""
_DISTRIBUTING = ("cluster/distribute", "cluster/nufa", "cluster/switch")
_OPTIONS = {
    "cluster/replicate": {
        **{f"{part}-self-heal": "off" for part in ("data", "metadata", "entry")},
        "optimistic-change-log": "on",  # move_locks.with_late_marks relies on this default.
    },
    "cluster/disperse": {
        "other-eager-lock": "off",
        "background-heals": "0",
        "heal-wait-qlength": "0",
    },
    **{kind: {"lookup-optimize": "off", "lookup-unhashed": "on"} for kind in _DISTRIBUTING},
}


class Volfile:
    def __init__(self, text: str) -> None:
        blocks = re.finditer(r"^volume (\S+)\n +type (\S+)\n(.*?)^end-volume", text, re.S | re.M)
        self._blocks = {found[1]: (found[2], found[3]) for found in blocks}
        self._top = next(name for name, (kind, _) in self._blocks.items() if kind in _DISTRIBUTING)
        self.sets = self._children(self._top)
        self.shards = [name for name, (kind, _) in self._blocks.items() if kind == "features/shard"]

    def volume_graph(self) -> str:
        return self._graph(self._top)

    def set_graph(self, name: str) -> str:
        top = f"volume top\n type features/gfid-access\n subvolumes {name}{OWN}\nend-volume\n"
        return self._graph(name, OWN) + top

    def _children(self, name: str) -> list[str]:
        return " ".join(re.findall(r"^ +subvolumes (.*)", self._blocks[name][1], re.M)).split()

    def _graph(self, name: str, suffix: str = "") -> str:
        kind, lines = self._blocks[name]
        for key, value in _OPTIONS.get(kind, {}).items():
            lines = f" option {key} {value}\n" + re.sub(rf" +option {key} .*\n", "", lines)
        children = "".join(map(self._graph, self._children(name)))
        return f"{children}volume {name}{suffix}\n type {kind}\n{lines}end-volume\n"
