"""Builds dist/gd2raft_VERSION_ARCHITECTURE.deb, one package for all releases of Debian and Ubuntu.

    .venv/bin/python docs/deploy/package/debian.py [--machine MACHINE] [FILE]

file_tree.py lays out the files, and the maintainer scripts are in debian/. The build is reproducible.
"""

import hashlib
import os
import re
import subprocess
from importlib.metadata import version
from pathlib import Path

import building
import file_tree
from file_tree import committed, packed, write

PARTS = building.HERE / "debian"
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
COMPRESSION = {"DPKG_DEB_COMPRESSOR_TYPE": "xz", "DPKG_DEB_COMPRESSOR_LEVEL": "2"}
"""Defaults for the variables of dpkg-deb(1), which the environment can override."""


def documentation(root: Path) -> None:
    directory = root / "usr/share/doc/gd2raft"
    write(directory / "copyright", (PARTS / "copyright").read_bytes())
    entry = f"gd2raft ({version('gd2raft')}) stable; urgency=medium\n\n  * See CHANGELOG.md.\n\n"
    entry += f" -- {maintainer()}  {committed('%cD')}\n"
    write(directory / "changelog.gz", packed(entry.encode()))
    write(root / "usr/share/lintian/overrides/gd2raft", (PARTS / "lintian-overrides").read_bytes())


def maintainer() -> str:
    return str(re.findall(r"^Maintainer: (.*)$", (PARTS / "control").read_text(), re.M)[0])


def control(root: Path, machine: str) -> None:
    files = sorted(path for path in root.rglob("*") if path.is_file(follow_symlinks=False))
    directory = root / "DEBIAN"
    directory.mkdir()
    text = building.filled(
        "debian/control",
        VERSION=version("gd2raft"),
        ARCHITECTURE=ARCHITECTURES[machine],
        SIZE=str(sum(path.stat().st_size for path in files) // 1024),
    )
    (directory / "control").write_text(text)
    conffiles = [path for path in files if path.is_relative_to(root / "etc")]
    (directory / "conffiles").write_text("".join(f"/{f.relative_to(root)}\n" for f in conffiles))
    for name in ("preinst", "postinst", "prerm", "postrm"):
        (directory / name).write_text(building.filled(f"debian/{name}"))
        (directory / name).chmod(0o755)
    sums = (f"{hashlib.md5(f.read_bytes()).hexdigest()}  {f.relative_to(root)}\n" for f in files)
    (directory / "md5sums").write_text("".join(sums))


def build(directory: Path, machine: str) -> Path:
    root, made = directory / "root", directory / "made"
    file_tree.lay_out_package(root, machine)
    (root / "usr/share/zsh/site-functions").rename(root / "usr/share/zsh/vendor-completions")
    documentation(root)
    control(root, machine)
    made.mkdir()
    words = ["dpkg-deb", "--root-owner-group", "--build", str(root), str(made)]
    environment = {**COMPRESSION, **os.environ, "SOURCE_DATE_EPOCH": committed("%ct")}
    subprocess.run(words, check=True, env=environment, stdout=subprocess.DEVNULL)
    (file,) = made.iterdir()
    return file


if __name__ == "__main__":
    building.run(build)
