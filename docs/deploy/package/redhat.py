"""Builds dist/gd2raft-VERSION-1.ARCHITECTURE.rpm for RHEL-like systems and Fedora.

    .venv/bin/python docs/deploy/package/redhat.py [--machine MACHINE] [FILE]

file_tree.py lays out the files, and rpm/gd2raft.spec has the dependencies and the scripts.
"""

import os
import subprocess
from importlib.metadata import version
from pathlib import Path

import building
import file_tree
from wheels import BUILD_S, ROOT


def build(directory: Path, machine: str) -> Path:
    root, spec = directory / "root", directory / "gd2raft.spec"
    file_tree.lay_out_package(root, machine)
    file_tree.write(root / "usr/share/licenses/gd2raft/LICENSE", (ROOT / "LICENSE").read_bytes())
    spec.write_text(building.filled("rpm/gd2raft.spec", VERSION=version("gd2raft")))
    macros = {"_topdir": directory, "_dbpath": directory / "database", "gd2_tree": root}
    words = ["rpmbuild", "-bb", "--quiet", f"--target={machine}-linux", str(spec)]
    for name, value in macros.items():
        words += ["--define", f"{name} {value}"]
    environment = {**os.environ, "SOURCE_DATE_EPOCH": file_tree.committed("%ct")}
    if subprocess.run(words, env=environment, timeout=BUILD_S).returncode:
        raise SystemExit("package: rpmbuild failed. See the error above.")
    (file,) = directory.glob("RPMS/*/*.rpm")
    return file


if __name__ == "__main__":
    building.run(build)
