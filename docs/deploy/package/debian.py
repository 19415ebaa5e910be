"""Builds dist/gd2raft_VERSION_ARCHITECTURE.deb. The one package works on every Debian and Ubuntu
release whose Python version is in PYTHONS.

    .venv/bin/python docs/deploy/package/debian.py [FILE]

file_tree.py lays out the files, and the maintainer scripts are in debian/. The build is reproducible.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from importlib.metadata import version
from pathlib import Path

import bundle
import file_tree
from bundle import PYTHONS
from file_tree import committed, names, packed, write

PARTS = bundle.ROOT / "docs/deploy/package/debian"
COMPRESSION = {"DPKG_DEB_COMPRESSOR_TYPE": "xz", "DPKG_DEB_COMPRESSOR_LEVEL": "2"}
"""Defaults for the variables of dpkg-deb(1), which the environment can override."""


def documentation(root: Path) -> None:
    directory = root / "usr/share/doc/gd2raft"
    write(directory / "copyright", (PARTS / "copyright").read_bytes())
    entry = f"gd2raft ({version('gd2raft')}) stable; urgency=medium\n\n  * See CHANGELOG.md.\n\n"
    entry += f" -- {maintainer()}  {committed('%cD')}\n"
    write(directory / "changelog.gz", packed(entry.encode()))
    write(root / "usr/share/lintian/overrides/gd2raft", (PARTS / "lintian-overrides").read_bytes())


# ---- control files for dpkg


def maintainer() -> str:
    return str(re.findall(r"^Maintainer: (.*)$", (PARTS / "control").read_text(), re.M)[0])


def control(root: Path, wheels: list[Path]) -> None:
    directory = root / "DEBIAN"
    directory.mkdir()
    architecture = subprocess.run(
        ["dpkg", "--print-architecture"], check=True, capture_output=True, text=True
    ).stdout.strip()
    files = sorted(
        path for path in root.rglob("*") if path.is_file() and directory not in path.parents
    )
    told = {
        "VERSION": version("gd2raft"),
        "ARCHITECTURE": architecture,
        "PYTHON_MIN": names(PYTHONS[0]),
        "PYTHON_END": names((PYTHONS[-1][0], PYTHONS[-1][1] + 1)),
        "LIBC": file_tree.libc_needed(wheels),
        "SIZE": str(sum(path.lstat().st_size for path in files) // 1024),
    }
    text = (PARTS / "control").read_text()
    for key, value in told.items():
        text = text.replace(f"@{key}@", value)
    (directory / "control").write_text(text)
    conffiles = [path for path in files if path.is_relative_to(root / "etc")]
    (directory / "conffiles").write_text("".join(f"/{f.relative_to(root)}\n" for f in conffiles))
    for name in ("preinst", "postinst", "prerm", "postrm"):
        (directory / name).write_bytes((PARTS / name).read_bytes())
        (directory / name).chmod(0o755)
    (directory / "md5sums").write_text(md5sums(root, files))


def md5sums(root: Path, files: list[Path]) -> str:
    import hashlib

    return "".join(
        f"{hashlib.md5(path.read_bytes()).hexdigest()}  {path.relative_to(root)}\n"
        for path in files
        if not path.is_symlink()
    )


def build(own: Path, here: list[Path], target: Path | None) -> Path:
    with tempfile.TemporaryDirectory(prefix="gd2-deb-") as temporary:
        root = Path(temporary) / "root"
        root.mkdir()
        file_tree.lay_out(root, own, here)
        (root / "usr/share/zsh/site-functions").rename(root / "usr/share/zsh/vendor-completions")
        documentation(root)
        file_tree.tidy(root)
        control(root, here)
        made = Path(temporary) / "made"
        made.mkdir()
        words = ["dpkg-deb", "--root-owner-group", "--build", str(root), str(made)]
        environment = {**COMPRESSION, **os.environ, "SOURCE_DATE_EPOCH": committed("%ct")}
        subprocess.run(words, check=True, env=environment, stdout=subprocess.DEVNULL)
        (file,) = made.iterdir()
        return file_tree.publish(file, target)


def main(words: list[str]) -> None:
    if absent := [name for name in ("dpkg-deb", "strip") if shutil.which(name) is None]:
        raise SystemExit(f"package: needs {' and '.join(absent)} (Debian: dpkg, binutils)")
    file_tree.run_builder(build, words)


if __name__ == "__main__":
    main(sys.argv[1:])
