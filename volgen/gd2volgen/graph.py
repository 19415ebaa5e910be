"""Turn a description into the blocks of a volfile, from bottom to top, as the tables specify.

A block's options come from three layers: rules, the option table, and rules that override the
table. The layers depend only on the graph, the block's type and a few facts. They are therefore
evaluated once per description, and each block only fills in the templates. This module does not
know the syntax of a volfile, and must not name an option that a table could hold.
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from gd2raft.core.options.client_addresses import as_glusterfs_reads
from gd2raft.core.options.option_values import ValueRefused, size_bytes
from gd2raft.core.options.options import is_on, user_xlators
from gd2raft.core.volumes.gluster_versions import GLUSTERFS_11
from gd2raft.core.volumes.shared_storage import is_for_peers_only
from gd2volgen.description import BrickDescription, Description, Subvol
from gd2volgen.tables import Layer, graph_table, option_table, rules, targets

PARALLEL_READDIR = "performance.parallel-readdir"
RDA_CACHE_LIMIT = "performance.rda-cache-limit"
FIXED_OPTIONS = ("remote-host", "remote-subvolume")
LOCKER = "single-brick/replicate"
"""The tables' name for the replicate xlator above a brick without redundancy."""
RENAMED_IN_QUOTAD = ".dht"
_LIKE_AN_XLATOR = re.compile(r"quotad|.+-(client|ta|replicate|disperse|readdir-ahead)-\d+")

Facts = frozenset[str]
NO_FACTS: Facts = frozenset()


class Block(NamedTuple):
    """One xlator of a volfile."""

    name: str
    type: str
    options: dict[str, str]
    subvolumes: tuple[str, ...]


class _Entry(NamedTuple):
    """One option to write. Templates have {words} to fill in. A user's value is never a template."""

    option: str
    value: str
    option_is_template: bool
    value_is_template: bool


class _Maker:
    """Builds the blocks of one graph of one volume."""

    def __init__(self, description: Description, graph: str, facts: Facts = NO_FACTS) -> None:
        self.description = description
        self.graph = graph
        certified = description.certificates and (graph != "client" or "trusted" in facts)
        self.facts = facts | {"certificates"} if certified else facts
        if description.op_version >= GLUSTERFS_11:
            self.facts |= {"glusterfs-11"}
        if description.snapshot:
            self.facts |= {"snapshot"}
        if description.safe_defaults:
            self.facts |= {"safe-defaults"}
        if description.snapd_password:
            self.facts |= {"snapd-login"}
        self.words = {
            "volume": description.name,
            "snapshot": description.snapshot,
            "clients": description.snapshot_of or description.name,
            "origin": description.origin or description.snapshot_of or description.name,
            "id": description.id,
            "username": description.username,
            "password": description.password,
            "snapd_password": description.snapd_password or "",
            "transport": description.transport,
            "workdir": description.workdir,
            "certificates": description.certificates or "",
            "quota_version": str(description.quota_version),
        }
        self.options = as_glusterfs_reads(description.options)
        self._on: dict[str, bool] = {}
        self._entries: dict[tuple[str, Facts], tuple[_Entry, ...]] = {}

    def on(self, option: str) -> bool:
        if option not in self._on:
            self._on[option] = is_on(option_table(), self.description.options, option)
        return self._on[option]

    def holds(self, conditions: Sequence[str], facts: Facts) -> bool:
        """Return whether all conditions hold. "a|b" needs either one, and "!a" negates."""
        for condition in conditions:
            for word in condition.split("|"):
                if self._holds_one(word, facts):
                    break
            else:
                return False
        return True

    def _holds_one(self, word: str, facts: Facts) -> bool:
        name = word.removeprefix("!")
        # An option's name has a dot, a fact's has none.
        return (self.on(name) if "." in name else name in facts) != word.startswith("!")

    def block(
        self,
        type_: str,
        name: str,
        below: Sequence[str] = (),
        words: Mapping[str, str] | None = None,
        facts: Facts = NO_FACTS,
    ) -> Block:
        """Build one block. `words` and `facts` are added to those of the graph."""
        every = {**self.words, **(words or {})}
        options = {
            (entry.option.format_map(every) if entry.option_is_template else entry.option): (
                entry.value.format_map(every) if entry.value_is_template else entry.value
            )
            for entry in self._options_for(type_, facts | self.facts)
        }
        return Block(name.format_map(every), type_, options, tuple(below))

    def _options_for(self, type_: str, facts: Facts) -> tuple[_Entry, ...]:
        key = (type_, facts)
        if key not in self._entries:
            layers = (
                *self._by_rule(type_, facts, False),
                *self._by_table(type_, facts),
                *self._by_rule(type_, facts, True),
            )
            self._entries[key] = tuple({entry.option: entry for entry in layers}.values())
        return self._entries[key]

    def _by_rule(self, type_: str, facts: Facts, after: bool) -> Iterator[_Entry]:
        for rule in rules().get((self.graph, type_, after), ()):
            if self.holds(rule.when, facts):
                for option, value in rule.set.items():
                    yield _Entry(option, value, "{" in option, "{" in value)

    def _by_table(self, type_: str, facts: Facts) -> Iterator[_Entry]:
        places = [type_, "thin-arbiter/client"] if "thin-arbiter-client" in facts else [type_]
        for place in places:
            for target in targets().get((self.graph, place), ()):
                value = self.options.get(target.key, target.value)
                if value is not None:
                    yield _Entry(target.option, value, "{" in target.option, False)

    def stack(
        self, below: Sequence[str], words: Mapping[str, str] | None = None, facts: Facts = NO_FACTS
    ) -> list[Block]:
        """Build the graph's stack from the table, on top of `below`."""
        blocks: list[Block] = []
        for layer in graph_table().stack[self.graph]:
            if not self.holds(layer.when, facts | self.facts):
                continue
            if layer.leaf:
                blocks.append(self._leaf(layer))
                below = (*below, blocks[-1].name)
                continue
            block = self.block(layer.alias or layer.type, layer.name, below, words, facts)
            blocks.append(block._replace(type=layer.type))
            below = (blocks[-1].name,)
        return blocks

    def _leaf(self, layer: Layer) -> Block:
        words = {"name": f"snapd-{self.description.name}"}
        return self.block(layer.type, layer.name, (), words, frozenset({"snapd"}))

    # ---- the blocks below the stack, in every graph that connects to bricks

    def client(self, brick: BrickDescription) -> Block:
        name = f"{{clients}}-client-{brick.index}"
        words = {"host": brick.host, "name": brick.alias or brick.path}
        return self.block("protocol/client", name, (), words, tls_facts(brick))

    def clusters(self, sets: Collection[int] | None = None) -> tuple[list[Block], list[str]]:
        """Return the blocks below distribute, and the names of distribute's subvolumes."""
        clients: list[Block] = []
        clusters: list[Block] = []
        for number, subvol in enumerate(self.description.subvols):
            if sets is not None and number not in sets:
                continue
            own = [self.client(brick) for brick in subvol.bricks]
            if subvol.thin_arbiter:
                own.append(self._thin_arbiter_client(number, subvol))
            if subvol.type == "distribute" and self._locks_single_bricks():
                own, lockers = self._with_lockers(own)
                clusters += lockers
            clients += own
            if subvol.type != "distribute":
                clusters.append(self._cluster(number, subvol, [block.name for block in own]))
        return clients + clusters, [block.name for block in clusters or clients]

    def _locks_single_bricks(self) -> bool:
        return self.graph == "client" and self.description.client_locks

    def _with_lockers(self, clients: list[Block]) -> tuple[list[Block], list[Block]]:
        """Return the renamed clients, and a replicate xlator with one child for each of them.

        That xlator takes the client's name, because link files store the names of subvolumes. It
        gets no options of a replica set, since a quorum of two would make the brick unusable.
        """
        renamed = []
        lockers = []
        for client in clients:
            volume, _, index = client.name.rpartition("-client-")
            renamed.append(client._replace(name=f"{volume}-brick-client-{index}"))
            block = self.block(LOCKER, client.name, [renamed[-1].name])
            lockers.append(block._replace(type="cluster/replicate"))
        return renamed, lockers

    def _cluster(self, number: int, subvol: Subvol, below: list[str]) -> Block:
        facts: set[str] = {subvol.type}
        words = {
            "redundancy": str(subvol.redundancy_count),
            "arbiters": str(subvol.arbiter_count),
            "pending": ",".join(map(self._pending, below)),
        }
        if subvol.arbiter_count:
            facts.add("arbiter")
        if subvol.thin_arbiter:
            facts.add("thin-arbiter")
            words["thin_arbiter"] = f"{subvol.thin_arbiter.host}:{subvol.thin_arbiter.path}"
            words["pending"] += f".{self.description.id}"
        return self.block(
            f"cluster/{subvol.type}",
            f"{{volume}}-{subvol.type}-{number}",
            below,
            words,
            frozenset(facts),
        )

    def _pending(self, client: str) -> str:
        """Return the name that bricks use for this client in their extended attributes."""
        return self.words["origin"] + client.removeprefix(self.words["clients"])

    def _thin_arbiter_client(self, number: int, subvol: Subvol) -> Block:
        """Build the thin arbiter's client, which is numbered as the subvolume's last brick."""
        assert subvol.thin_arbiter is not None
        index = number * (len(subvol.bricks) + 1) + len(subvol.bricks)
        words = {"host": subvol.thin_arbiter.host, "name": subvol.thin_arbiter.path}
        return self.block(
            "protocol/client",
            f"{{clients}}-ta-{index}",
            (),
            words,
            frozenset({"thin-arbiter-client"}),
        )

    def readdir_ahead(self, tops: list[str]) -> list[Block]:
        """Build one readdir-ahead for each subvolume of distribute, if parallel-readdir is on."""
        if not self.on(PARALLEL_READDIR):
            return []
        facts = frozenset({"distributed"}) if len(tops) > 1 else NO_FACTS
        words = {"rda_cache_share": self._rda_cache_share(len(tops))}
        return [
            self.block(
                "performance/readdir-ahead",
                f"{{volume}}-readdir-ahead-{number}",
                [top],
                words,
                facts,
            )
            for number, top in enumerate(tops)
        ]

    def _rda_cache_share(self, parts: int) -> str:
        limit = (
            self.description.options.get(RDA_CACHE_LIMIT)
            or option_table().options[RDA_CACHE_LIMIT].value
            or "0"
        )
        try:
            return f"{int(size_bytes(limit)) // parts}B"
        except ValueRefused:
            return limit

    def decommissioned(self, tops: list[str]) -> list[str]:
        """Return the subvolumes of distribute that are being emptied."""
        children = [
            any(brick.decommissioned for brick in bricks)
            for subvol in self.description.subvols
            for bricks in (
                [[brick] for brick in subvol.bricks]
                if subvol.type == "distribute"
                else [subvol.bricks]
            )
        ]
        return [top for top, leaving in zip(tops, children, strict=True) if leaving]


def client_graph(description: Description, trusted: bool) -> list[Block]:
    """Build a client's graph. A trusted graph, which is for peers, includes the credentials."""
    blocks = _distributed(description, "client", frozenset({"trusted"}) if trusted else NO_FACTS)
    return _insert_below_top(description, _renamed(description, blocks))


def client_topology(description: Description) -> tuple[tuple[str, ...], ...]:
    """Return the parts of a client's graph that it cannot reconfigure, but must build again."""
    return tuple(
        (b.name, b.type, *b.subvolumes, *(b.options.get(name, "") for name in FIXED_OPTIONS))
        for b in client_graph(description, trusted=False)
    )


def tls_facts(brick: BrickDescription) -> Facts:
    return frozenset({f"tls-{brick.tls}"}) if brick.tls else NO_FACTS


def _renamed(description: Description, blocks: list[Block]) -> list[Block]:
    """Rename distribute, so that clients build a new graph although only options have changed.

    That makes them reconnect during a TLS switch, and forget their layouts after a job. Distribute
    is the xlator to rename because, unlike those below it, its name is not stored.
    """
    changed = sum(bool(brick.tls) for _, brick in description.bricks)
    marks = f"-graph{description.graph_number}" if description.graph_number else ""
    if changed:
        marks += f"-tls{changed}"
    if not marks:
        return blocks
    old = f"{description.name}-dht"
    new = f"{description.name}{marks}-dht"
    return [
        block._replace(
            name=new if block.name == old else block.name,
            subvolumes=tuple(new if name == old else name for name in block.subvolumes),
        )
        for block in blocks
    ]


def rebalance_graph(description: Description) -> list[Block]:
    return _distributed(description, "rebalance", frozenset({"trusted"}))


def _distributed(description: Description, graph: str, facts: Facts) -> list[Block]:
    maker = _Maker(description, graph, facts)
    blocks, tops = maker.clusters()
    ahead = maker.readdir_ahead(tops)
    tops = [block.name for block in ahead] or tops
    leaving = maker.decommissioned(tops)
    stack = maker.stack(
        tops,
        {"decommissioned": ",".join(leaving)},
        frozenset({"decommissioned"}) if leaving else NO_FACTS,
    )
    return blocks + ahead + stack


def shd_graph(
    description: Description,
    sets: Collection[int] | None = None,
    defaults: Mapping[int, Mapping[str, str]] | None = None,
) -> list[Block]:
    """Build the self-heal graph. It has no distribute, because each set is healed separately."""
    maker = _Maker(description, "shd", frozenset({"trusted"}))
    blocks, tops = maker.clusters(sets)
    for number, options in (defaults or {}).items():
        tuned = replace(description, options={**options, **description.options})
        own = {b.name: b for b in _Maker(tuned, "shd", maker.facts).clusters([number])[0]}
        blocks = [own.get(block.name, block) for block in blocks]
    return blocks + maker.stack(tops)


def brick_graph(description: Description, subvol: Subvol, brick: BrickDescription) -> list[Block]:
    facts: set[str] = {subvol.type, *tls_facts(brick)}
    if brick.type == "arbiter":
        facts.add("arbiter")
    if is_for_peers_only(description.snapshot_of or description.name):
        facts.add("peers-only")
    if len(description.subvols) > 1 or (subvol.type == "distribute" and len(subvol.bricks) > 1):
        facts.add("distributed")
    words = {
        "path": brick.path,
        "name": brick.alias or brick.path,
        "host": brick.host,
        "shared_brick_count": str(brick.shared_brick_count),
    }
    maker = _Maker(description, "brick")
    return _insert_by_name(maker, maker.stack((), words, frozenset(facts)))


def snapd_graph(description: Description) -> list[Block]:
    return _Maker(description, "snapd").stack((), {"name": f"snapd-{description.name}"})


def quota_client_graph(description: Description, brick: BrickDescription) -> list[Block]:
    """Build the client of a single brick, which the quota crawl uses."""
    return [_Maker(description, "quota-client", frozenset({"trusted"})).client(brick)]


def quotad_graph(descriptions: Sequence[Description]) -> list[Block]:
    """Build quotad on top of one distribute per volume, each named after its volume."""
    ordered = sorted(descriptions, key=lambda description: description.name)
    parts = [_distributed(description, "quotad", frozenset({"trusted"})) for description in ordered]
    ids = {}
    for part in parts:
        volume = part[-1].name
        if _LIKE_AN_XLATOR.fullmatch(volume):  # The graph would define that name twice.
            part[-1] = part[-1]._replace(name=volume + RENAMED_IN_QUOTAD)
        ids[f"{part[-1].name}.volume-id"] = volume
    return _joined(parts, "quotad", "features/quotad", ids)


def is_local(description: Description, brick: BrickDescription) -> bool:
    return brick.host == description.peer if brick.local is None else brick.local


def bit_rot_graph(graph: str, descriptions: Sequence[Description]) -> list[Block]:
    """Build the graph of bitd or scrub for this peer's bricks of each volume.

    The io-stats xlator on top takes its options from the last volume.
    """
    parts: list[list[Block]] = []
    top_options: dict[str, str] = {}
    local = [
        (description, bricks)
        for description in sorted(descriptions, key=lambda description: description.name)
        if (bricks := [brick for _, brick in description.bricks if is_local(description, brick)])
    ]
    words = {"brick_count": str(sum(len(bricks) for _, bricks in local))}
    for description, bricks in local:
        paused = description.options.get("features.scrub", "").lower() == "pause"
        maker = _Maker(
            description,
            graph,
            frozenset({"trusted", "scrub-paused"}) if paused else frozenset({"trusted"}),
        )
        clients = [maker.client(brick) for brick in bricks]
        parts.append(clients + maker.stack([block.name for block in clients], words))
        top_options = maker.block("debug/io-stats", graph).options
    return _joined(parts, graph, "debug/io-stats", top_options) if parts else []


def _joined(
    parts: list[list[Block]], name: str, type_: str, options: dict[str, str]
) -> list[Block]:
    """Join several volumes under one xlator. As in glusterd, later volumes are written first."""
    below = [block for part in reversed(parts) for block in part]
    return [*below, Block(name, type_, options, tuple(part[-1].name for part in parts))]


# ---- xlators that an administrator inserts with an option


def _insert_by_name(maker: _Maker, blocks: list[Block]) -> list[Block]:
    """Insert xlators above each block whose type an option names. The server stays on top."""
    out: list[Block] = []
    for block in blocks:
        below = (out[-1].name,) if out else ()
        out.append(block._replace(subvolumes=below if block.subvolumes else ()))
        if block is not blocks[-1]:
            out += _inserted(maker, block.type.split("/")[1], block.name)
    return out


def _inserted(maker: _Maker, position: str, below: str) -> list[Block]:
    out: list[Block] = []
    options = maker.description.options
    for insert in graph_table().insert:
        if options.get(insert.option) == position:
            out.append(maker.block(insert.type, insert.name, [out[-1].name if out else below]))
    for name, own_options in _user_xlators(options, position):
        out.append(
            Block(
                f"{maker.description.name}-{name}",
                f"user/{name}",
                own_options,
                (out[-1].name if out else below,),
            )
        )
    return out


def _user_xlators(
    options: Mapping[str, str], position: str
) -> Iterator[tuple[str, dict[str, str]]]:
    """Yield each `user.xlator.NAME` at this position, with its `user.xlator.NAME.OPTION` values."""
    for key, name in user_xlators(options).items():
        if options[key] == position:
            prefix = f"{key}."
            yield (
                name,
                {
                    option.removeprefix(prefix): text
                    for option, text in options.items()
                    if option.startswith(prefix)
                },
            )


def _insert_below_top(description: Description, blocks: list[Block]) -> list[Block]:
    """Insert xlators at a client's only position, "client", which is just below io-stats."""
    maker = _Maker(description, "client")
    *rest, top = blocks
    inserted = (
        []
        if not rest
        else [
            block
            for block in _inserted(maker, "client", rest[-1].name)
            if not block.type.startswith("user/")
        ]
    )
    return [*rest, *inserted, top._replace(subvolumes=(inserted[-1].name,))] if inserted else blocks
