"""gd2 support-bundle: collect what a bug report needs into one archive, without secrets.

A bundle is most needed when something is broken. A part that cannot be collected is therefore
listed in the archive and on stderr, and does not stop the command.
"""

import io
import json
import os
import re
import tarfile
import time
from typing import Any

from gd2cli.commands.recovery_commands import save_new, there_already
from gd2cli.output.progress import Bar
from gd2cli.output.tables import counted, size
from gd2cli.problems import Problem
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError
lazy from gd2cli.session import Session

PEERS_UNASKED_MAX = 16
POOL = ("health", "cluster/status", "cluster/options", "volumes", "devices", "jobs", "transactions")
EVENTS = {"limit": "1000"}


class Bundle:
    def __init__(self, session: Session, archive: tarfile.TarFile, top: str) -> None:
        self._client = session.client
        self._archive = archive
        self._top = top
        self.missing: list[str] = []

    def add(self, name: str, text: str) -> None:
        # The names come from the daemons, and must not lead out of the directory when unpacked.
        safe = re.sub(r"[^\w./-]|\.\.", "_", name, flags=re.ASCII)
        data = text.encode(errors="replace")
        entry = tarfile.TarInfo(f"{self._top}/{safe}")
        entry.size, entry.mtime = len(data), int(time.time())
        self._archive.addfile(entry, io.BytesIO(data))

    def fetch(self, name: str, *path: str, query: dict[str, str] | None = None) -> Any:
        """Return the answer to a GET request, or note that `name` is missing and return None."""
        try:
            return self._client.get(*path, query=query).data
        except Problem as problem:
            if problem.code == "role-needed":
                raise
            self.missing.append(f"{name}: {problem.message}")
            return None

    def add_answer(self, name: str, *path: str, query: dict[str, str] | None = None) -> Any:
        if (data := self.fetch(name, *path, query=query)) is not None:
            self.add(name, json.dumps(data, indent=2, ensure_ascii=False))
        return data

    def add_pool(self) -> None:
        self.add_answer("events.json", "events", query=EVENTS)
        found = {p: self.add_answer(f"{p.replace('/', '-')}.json", *p.split("/")) for p in POOL}
        for name in (v["name"] for v in found["volumes"] or () if v["state"] == "Started"):
            self.add_answer(f"volumes/{name}/bricks.json", "volumes", name, "bricks")

    def add_peer(self, peer: dict[str, Any]) -> None:
        directory = f"peers/{peer['name']}"
        system = self.add_answer(f"{directory}/system.json", "peers", peer["id"], "system")
        for log in system["logs"] if system else ():
            name = f"{directory}/logs/{log}"
            if tail := self.fetch(name, "peers", peer["id"], "logs", log):
                cut = "" if tail["complete"] else "[earlier lines were left out]\n"
                self.add(name, cut + tail["text"])


def support_bundle(session: Session, words: Parsed) -> None:
    top = time.strftime("gd2-support-%Y%m%d-%H%M%S", time.gmtime())
    path = words.text("file") or f"{top}.tar.gz"
    if path == "-":
        raise WordError("the archive cannot be written to standard output; name a file")
    if os.path.lexists(path):
        raise there_already(path)
    everyone = session.get("peers").data
    peers = [session.get("peers", name).data for name in words.rest] or everyone
    if not words.rest and len(peers) > PEERS_UNASKED_MAX:
        raise WordError(f"the pool has {len(peers)} peers; name those whose logs you need")
    data, missing = _collect(session, top, everyone, peers)
    save_new(path, data)
    session.warn(
        tuple(
            f"the archive is incomplete, because this could not be collected: {what}"
            for what in missing
        )
    )
    session.show_data(
        {"file": path, "bytes": len(data), "missing": missing},
        lambda _: (
            f"Wrote {path} ({size(len(data))}) for {counted(len(peers), 'peer')}.\n"
            "Passwords, keys and tokens were removed. It still contains host names, addresses and "
            "file names."
        ),
    )


def _collect(
    session: Session, top: str, everyone: list[dict[str, Any]], peers: list[dict[str, Any]]
) -> tuple[bytes, list[str]]:
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w:gz") as archive, Bar(quiet=True) as bar:
        bundle = Bundle(session, archive, top)
        bundle.add("peers.json", json.dumps(everyone, indent=2, ensure_ascii=False))
        bar.show("collecting the pool's state", 0.0)
        bundle.add_pool()
        for done, peer in enumerate(peers, start=1):
            bar.show(f"collecting the logs of {peer['name']}", done / (len(peers) + 1))
            bundle.add_peer(peer)
        if bundle.missing:
            bundle.add("missing.txt", "\n".join(bundle.missing) + "\n")
    return content.getvalue(), bundle.missing


COMMANDS = {
    "support-bundle": Spec(
        Grammar(
            "[PEER...] [file FILE]",
            words=(Word("file", "text", help="The archive to create, instead of a dated name."),),
            rest="PEER",
        ),
        "Collect versions, health, volumes, recent events and logs into one archive.\n\n"
        "The archive has the last MiB of each log of the peers that you name, or of all peers. "
        "Passwords, keys and tokens are removed. The command requires the role admin.\n\n"
        "To report a bug, send the archive, the command that you ran and its output to the issue "
        "tracker of the repository from which you got gd2raft, or to whoever built your package. "
        "The archive contains host names, addresses and file names. Report a security problem "
        "privately to the maintainers instead.",
        support_bundle,
        examples=("gd2 support-bundle", "gd2 support-bundle node1 node2 file report.tar.gz"),
    )
}
