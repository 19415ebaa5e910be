"""Builds dist/gd2raft-VERSION-1.ARCHITECTURE.rpm for RHEL-like systems and Fedora.

    .venv/bin/python docs/deploy/package/redhat.py [FILE]

file_tree.py lays out the files, and rpm/gd2raft.spec has the dependencies and the scripts.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from importlib.metadata import version
from pathlib import Path

import bundle
import file_tree
from bundle import PYTHONS

SPEC = bundle.ROOT / "docs/deploy/package/rpm/gd2raft.spec"


def macros(directory: Path, wheels: list[Path]) -> dict[str, str]:
    pythons = [f"python{file_tree.names(python)}" for python in reversed(PYTHONS)]
    return {
        "_topdir": str(directory),
        "_dbpath": str(directory / "database"),
        "gd2_tree": str(directory / "root"),
        "gd2_version": version("gd2raft"),
        "gd2_libc": file_tree.libc_needed(wheels),
        "gd2_pythons": " ".join(pythons),
        "gd2_any_python": " or ".join(f"/usr/bin/{python}" for python in pythons),
    }


def build(own: Path, here: list[Path], target: Path | None) -> Path:
    with tempfile.TemporaryDirectory(prefix="gd2-rpm-") as temporary:
        directory = Path(temporary)
        root = directory / "root"
        file_tree.lay_out(root, own, here)
        licence = (bundle.ROOT / "LICENSE").read_bytes()
        file_tree.write(root / "usr/share/licenses/gd2raft/LICENSE", licence)
        file_tree.tidy(root)
        words = ["rpmbuild", "-bb", "--quiet", str(SPEC)]
        for name, value in macros(directory, here).items():
            words += ["--define", f"{name} {value}"]
        environment = {**os.environ, "SOURCE_DATE_EPOCH": file_tree.committed("%ct")}
        if subprocess.run(words, env=environment, timeout=bundle.BUILD_S).returncode:
            raise SystemExit("package: rpmbuild failed. See the error above.")
        (file,) = directory.glob("RPMS/*/*.rpm")
        return file_tree.publish(file, target)


def main(words: list[str]) -> None:
    if absent := [name for name in ("rpmbuild", "strip") if shutil.which(name) is None]:
        raise SystemExit(f"package: needs {' and '.join(absent)} (Debian: rpm, binutils)")
    file_tree.run_builder(build, words)


if __name__ == "__main__":
    main(sys.argv[1:])
