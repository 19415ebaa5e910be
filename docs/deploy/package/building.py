"""What the builders of the Debian package, the RPM and the bundle have in common."""

import argparse
import fcntl
import os
import platform
import shutil
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import carried_python
from wheels import BUILD_S, GLIBC_MINOR, ROOT

HERE = Path(__file__).parent
LOCKED = ROOT / ".dev" / "package.lock"
POLL_S = 0.1


@contextmanager
def alone(path: Path = LOCKED, wait_s: float = BUILD_S) -> Iterator[None]:
    """Take the build lock, because all builds share the cached trees."""
    path.parent.mkdir(parents=True, exist_ok=True)
    end = time.monotonic() + wait_s
    with path.open("a") as file:
        while True:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            except BlockingIOError:
                if time.monotonic() > end:
                    raise SystemExit(
                        f"package: another build has held {path} for {wait_s:.0f} s. Stop it if it is stuck."
                    ) from None
                time.sleep(POLL_S)
        yield


def filled(name: str, **values: str) -> str:
    """Return a script or a control file of this directory, with its @NAMES@ replaced."""
    values |= {"UPGRADE_FUNCTIONS": (HERE / "upgrade.sh").read_text(), "LIBC": f"2.{GLIBC_MINOR}"}
    text = (HERE / name).read_text()
    for key, value in values.items():
        text = text.replace(f"@{key}@", value)
    return text


def run(build: Callable[[Path, str], Path]) -> None:
    """Call `build` with an empty directory and the processor, and publish the file that it returns."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--machine", choices=carried_python.PACKAGES, default=platform.machine())
    parser.add_argument("file", nargs="?", type=Path)
    arguments = parser.parse_args()
    os.umask(0o022)  # The modes in a package must not depend on the builder.
    # The directory must be on the file system of the cached trees, which it links to.
    with alone(), tempfile.TemporaryDirectory(prefix="build-", dir=LOCKED.parent) as directory:
        made = build(Path(directory), arguments.machine)
        target = arguments.file or ROOT / "dist" / made.name
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.move(made, new := target.with_suffix(".new"))
        new.replace(target)
    print(f"package: {target} for {arguments.machine}")
