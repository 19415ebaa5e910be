"""Restores one item into a mounted volume. This module blocks."""

import contextlib
import posixpath
from pathlib import Path

from gd2raft.core.copies.entries import exchanged, readable, unescaped
from gd2raft.core.wording import counted, listed
from gd2raft.features.kept import commands, target
from gd2raft.features.kept.items import Item, Node
from gd2raft.features.kept.sources import Copy, NotRestorable, Sources
from gd2raft.features.kept.target import on_disk
from gd2raft.features.kept.versions import Version, Versions


class Restoration:
    """`done` and `size` show the progress in bytes."""

    def __init__(self, item: Item, sources: Sources, versions: Versions, root: Path) -> None:
        self._item = item
        self._sources = sources
        self._versions = versions
        self._root = root
        self.done = 0
        self.size = 0

    def run(self, to: str) -> str:
        """Return the item's new path. Raises OSError, NotRestorable or Interrupted."""
        is_tree = any(piece.kind == "directory" for piece in self._item.pieces)
        version = None if is_tree else self._versions.assemble_pieces(self._item.pieces)
        above, name = posixpath.split(self._destination(to))
        hidden = f".gd2-restore-{self._item.id}"
        with contextlib.ExitStack() as stack:
            parent = self._enter(stack, above)
            target.discard(parent, hidden)  # The daemon may have died during an earlier attempt.
            try:
                if version is None:
                    self._fill_tree(parent, hidden)
                else:
                    self.size = version.node.length
                    target.create(parent, hidden, version, self._advance)
                self._sources.check_wanted()
                name = target.publish(parent, hidden, name, is_tree=is_tree)
            except BaseException:
                with contextlib.suppress(OSError):
                    target.discard(parent, hidden)
                raise
        return readable(posixpath.join(above, name))

    def _advance(self, size: int) -> None:
        self._sources.check_wanted()
        self.done += size

    def _enter(self, stack: contextlib.ExitStack, path: str) -> int:
        existed = target.is_directory(self._root, path)
        try:
            parent = stack.enter_context(target.directory(self._root, path, create=True))
        except NotADirectoryError:
            raise NotRestorable(
                f"{readable(path)} leads through a file or a symbolic link; name another place "
                "with --to"
            ) from None
        if not existed:
            self._versions.note(f"the directory {readable(path)} was created, and belongs to root")
        return parent

    def _destination(self, to: str) -> str:
        """Return the exchanged path that the item should get if it is free."""
        original = self._original()
        if not to:
            return original
        path = self._exact(to)
        into = target.is_directory(self._root, path)
        return posixpath.join(path, posixpath.basename(original)) if into else path

    def _original(self) -> str:
        path = self._item.path
        pieces = self._item.pieces
        if not path.startswith("/") and pieces[0].gfid:
            path = readable(self._versions.current_path(pieces[0].gfid)) or path
        names = path.split("/")
        if names[0] or {"", ".", ".."}.intersection(names[1:]) or commands.is_reserved(path):
            name = names[-1].strip("<>").replace(":", "-")
            path = f"/{name if name.strip('.') else self._item.id}"
        above, name = posixpath.split(self._exact(path))
        on_brick = (posixpath.basename(piece.place) for piece in pieces)
        wanted = posixpath.basename(path)
        return posixpath.join(above, next((n for n in on_brick if readable(n) == wanted), name))

    def _exact(self, path: str) -> str:
        r"""Undo escapes such as \xff, unless the directory really has a backslash in its name."""
        literal = exchanged(path.replace("\0", ""))
        above, name = posixpath.split(literal)
        if "\\" in above and target.is_directory(self._root, above):
            return posixpath.join(above, unescaped(name))
        return unescaped(literal)

    def _fill_tree(self, parent: int, hidden: str) -> None:
        """Merge the trees of all bricks, because each set of a volume holds different files."""
        files: dict[str, list[Copy]] = {}
        for piece in self._item.pieces:
            if piece.kind != "directory":
                continue
            start = len(f"{piece.run}/{piece.place}")
            for copy in self._sources.walk(piece):
                files.setdefault(hidden + copy.node.path[start:], []).append(copy)
        self.size = sum(max(copy.node.length for copy in each) for each in files.values())
        directories: dict[str, Node] = {}
        skipped: dict[str, list[str]] = {}
        for path in sorted(files, key=lambda path: path.split("/")):
            try:
                version = self._version_in_tree(files[path], skipped, path[len(hidden) + 1 :])
            except NotRestorable as error:
                skipped.setdefault(str(error), []).append(readable(path[len(hidden) + 1 :]))
                continue
            above, name = posixpath.split(path)
            with target.directory(parent, above) as inner:
                target.create(inner, on_disk(name), version, self._advance)
            if version.node.kind == "directory":
                directories[path] = version.node
        for path, node in reversed(directories.items()):
            self._sources.check_wanted()
            with target.directory(parent, posixpath.dirname(path)) as inner:
                target.finish_directory(inner, on_disk(posixpath.basename(path)), node)
        for why, paths in skipped.items():
            left_out = f"{counted(len(paths), 'file')} could not be restored ({listed(paths, 5)})"
            self._versions.note(f"{left_out}: {why}")

    def _version_in_tree(
        self, copies: list[Copy], skipped: dict[str, list[str]], path: str
    ) -> Version:
        self._sources.check_wanted()
        directories = [copy for copy in copies if copy.node.kind == "directory"]
        if directories and any(copy.node.kind not in ("directory", "stub") for copy in copies):
            why = "another brick has kept a directory under the same name"
            skipped.setdefault(why, []).append(readable(path))
        return self._versions.assemble_copies(directories or copies, self._item.at)
