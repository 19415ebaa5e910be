"""Writes the list of bundled libraries and SHA256SUMS next to the packages in dist/.

    .venv/bin/python docs/deploy/package/checksums.py MACHINE [KEY]

With the name of an OpenPGP key, it signs SHA256SUMS, and thereby every file that is listed there.
"""

import hashlib
import subprocess
import sys
from importlib.metadata import version
from pathlib import Path

import building
import file_tree
from wheels import BUILD_S, ROOT

SUMS, SIGNATURE = "SHA256SUMS", "SHA256SUMS.asc"


def write(directory: Path, listing: bytes, key: str = "") -> list[str]:
    """Write the files, and return the names that SHA256SUMS lists. Other versions are left out."""
    release = version("gd2raft")
    (directory / SIGNATURE).unlink(missing_ok=True)  # It would not match the new checksums.
    (directory / f"gd2raft-{release}.cdx.json").write_bytes(listing)
    patterns = (f"_{release}_*.deb", f"-{release}-*.rpm", f"-{release}.tar", f"-{release}.cdx.json")
    files = sorted(file for pattern in patterns for file in directory.glob(f"gd2raft{pattern}"))
    lines = (f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n" for file in files)
    (directory / SUMS).write_text("".join(lines))
    if key:
        sign(directory, key)
    return [file.name for file in files]


def sign(directory: Path, key: str) -> None:
    words = ["gpg", f"--local-user={key}", "--armor", "--detach-sign", "-o", SIGNATURE, SUMS]
    if subprocess.run(words, cwd=directory, timeout=BUILD_S).returncode:
        (directory / SIGNATURE).unlink(missing_ok=True)
        raise SystemExit(
            f"package: gpg could not sign with the key {key}, so the files in {directory} are not "
            "signed. See the error above."
        )


def main(machine: str, key: str = "") -> None:
    directory = ROOT / "dist"
    with building.alone():
        tree = file_tree.foundation(file_tree.PACKAGE_HOME, machine)
        names = write(directory, (tree / file_tree.BILL_OF_MATERIALS).read_bytes(), key)
    signed = f"is signed in {SIGNATURE}" if key else "is not signed"
    print(f"package: {directory / SUMS} lists {', '.join(names)}, and {signed}")


if __name__ == "__main__":
    main(*sys.argv[1:])
