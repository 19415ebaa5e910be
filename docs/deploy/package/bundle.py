"""Builds dist/gd2raft-VERSION.tar, which contains the tree for /opt/gd2raft and its install script.

    .venv/bin/python docs/deploy/package/bundle.py [--machine MACHINE] [FILE]

file_tree.py lays out the tree. The build is reproducible, so a checksum shows whether anything has
changed.
"""

import subprocess
from importlib.metadata import version
from pathlib import Path

import building
import file_tree
from wheels import BUILD_S


def pack(directory: Path, names: list[str], target: Path, *options: str) -> None:
    words = ["tar", "--create", f"--file={target}", f"--directory={directory}", *options]
    words += ["--format=gnu", "--sort=name", "--owner=0", "--group=0", "--numeric-owner"]
    words += ["--hard-dereference", "--clamp-mtime", f"--mtime=@{file_tree.committed('%ct')}"]
    subprocess.run([*words, *names], check=True, timeout=BUILD_S)


def build(directory: Path, machine: str) -> Path:
    name = f"gd2raft-{version('gd2raft')}"
    tree, content = directory / "tree", directory / name
    file_tree.lay_out(tree, file_tree.BUNDLE_HOME, machine)
    content.mkdir()
    top = sorted(path.name for path in tree.iterdir())
    pack(tree, top, content / "tree.tar.gz", "--use-compress-program=gzip -2 --no-name")
    (content / "install").write_text(building.filled("install", MACHINE=machine))
    (content / "install").chmod(0o755)
    made = directory / f"{name}.tar"
    pack(directory, [name], made)
    return made


if __name__ == "__main__":
    building.run(build)
