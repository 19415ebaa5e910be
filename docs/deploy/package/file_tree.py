"""Lays out the files that the Debian package and the RPM have in common.

The packages include all Python dependencies in their locked versions, so they install offline.
/usr/lib/gd2raft is a virtual environment like that of `python3 -m venv`, but it has site-packages
for several Python versions. The system's Python therefore finds matching packages even after an
upgrade. Files that are the same for several versions are stored once, in `shared`.

    /usr/lib/gd2raft/bin/                           python3, and the commands that /usr/bin links to
    /usr/lib/gd2raft/shared/                        gd2raft, and packages for any Python
    /usr/lib/gd2raft/lib/python3.N/site-packages/   packages compiled for Python 3.N
"""

import gzip
import io
import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import zipfile
from collections import Counter
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import bill_of_materials
import bundle
import documents
from bundle import PYTHONS

GLIBC_MINOR_MAX = 34
"""RHEL 9 has glibc 2.34, the oldest among the supported systems. No wheel may need a later one."""
HOME = Path("usr/lib/gd2raft")
SHARED = HOME / "shared"
PROGRAMS = {
    "gd2": "gd2cli.main",
    "gd2raft": "gd2raft.main",
    "gd2raft-glusterd": "gd2raft.as_glusterd",
}
OWN_FILES = re.compile(r"gd2raft-[^/]*\.data/data/share/gd2raft/root/(.*[^/])")
LIBC = re.compile(r"manylinux_2_(\d+)_")


def names(python: tuple[int, int]) -> str:
    return f"{python[0]}.{python[1]}"


def platforms() -> list[str]:
    """Return the wheel platforms for this processor, best first, whichever glibc runs here."""
    machine = platform.machine()
    current = [f"manylinux_2_{minor}_{machine}" for minor in range(GLIBC_MINOR_MAX, 4, -1)]
    return [*current, *(f"manylinux{year}_{machine}" for year in (2014, 2010, 1))]


def is_universal(name: str) -> bool:
    """Return whether a locked package has no files but its source and one wheel for every Python."""
    return bundle.locked({name}).count("--hash=") <= 2


def wheels_for(python: tuple[int, int], here: list[Path]) -> list[Path]:
    """Return the wheels that this Python needs. The Python that runs has no influence on them.

    The universal ones are taken from `here`. The others are downloaded once for each lock file.
    """
    needed = bundle.needed(python)
    universal = set(filter(is_universal, needed))
    same = [wheel for wheel in here if bundle.normal(wheel.name.split("-")[0]) in universal]
    directory = here[0].parent.with_name(f"for-{names(python)}")
    if not directory.exists():
        print(f"package: fetching wheels for Python {names(python)} (once)", file=sys.stderr)
        download(bundle.locked(needed - universal), python, directory)
    return sorted([*same, *directory.glob("*.whl")])


def download(requirements: str, python: tuple[int, int], directory: Path) -> None:
    new = directory.with_name(f"{directory.name}.new")
    shutil.rmtree(new, ignore_errors=True)
    with tempfile.NamedTemporaryFile("w", suffix=".txt") as file:
        file.write(requirements)
        file.flush()
        words = [sys.executable, "-m", "pip", "download", "--quiet", "--disable-pip-version-check"]
        words += ["--no-deps", "--require-hashes", "--only-binary=:all:", "--dest", str(new)]
        words += [f"--python-version={names(python)}", "--implementation=cp"]
        words += [f"--abi=cp{python[0]}{python[1]}", "--abi=abi3", "--abi=none"]
        words += [f"--platform={each}" for each in platforms()]
        bundle.run([*words, "-r", file.name])
    new.rename(directory)


# ---- the tree of files


def unpack(wheel: Path, target: Path) -> None:
    """Unpack a wheel. None of our dependencies has data, scripts or translations that we need."""
    with zipfile.ZipFile(wheel) as archive:
        members = [name for name in archive.namelist() if ".data/" not in name.split("/")[0] + "/"]
        archive.extractall(target, [name for name in members if not name.endswith(".mo")])


def wheels_by_python(here: list[Path]) -> dict[tuple[int, int], list[Path]]:
    """Return the wheels of every Python. Downloads mostly wait for the index, so they overlap."""
    with ThreadPoolExecutor(len(PYTHONS)) as threads:
        return dict(zip(PYTHONS, threads.map(lambda p: wheels_for(p, here), PYTHONS), strict=True))


def to_share(sets: Iterable[list[Path]]) -> dict[str, Path]:
    """Choose, by file name, each package's most used wheel, if several Pythons use it.

    A Python that needs another wheel finds it first, in its own site-packages.
    """
    wheels = [wheel for each in sets for wheel in each]
    uses = Counter(wheel.name for wheel in wheels)
    by_package: dict[str, Path] = {}
    for wheel in sorted(wheels, key=lambda wheel: (-uses[wheel.name], wheel.name)):
        if uses[wheel.name] > 1:
            by_package.setdefault(wheel.name.split("-")[0], wheel)
    return {wheel.name: wheel for wheel in by_package.values()}


def lay_out(root: Path, own: Path, here: list[Path]) -> None:
    sets = wheels_by_python(here)
    shared = to_share(sets.values())
    for wheel in (own, *shared.values()):
        unpack(wheel, root / SHARED)
    for python, wheels in sets.items():
        packages = root / HOME / "lib" / f"python{names(python)}" / "site-packages"
        packages.mkdir(parents=True)
        (packages / "shared.pth").write_text(f"/{SHARED}\n")
        for wheel in wheels:
            if wheel.name not in shared:
                unpack(wheel, packages)
    (root / HOME / "pyvenv.cfg").write_text(
        "home = /usr/bin\ninclude-system-site-packages = false\n"
    )
    programs(root)
    files_of_the_machine(root, own)
    write(root / documents.INSTALLED / "libraries.cdx.json", bill_of_materials.document(here))


def programs(root: Path) -> None:
    directory = root / HOME / "bin"
    directory.mkdir()
    (directory / "python3").symlink_to("/usr/bin/python3")
    (root / "usr/bin").mkdir()
    for name, module in PROGRAMS.items():
        text = (
            f"#!/{HOME}/bin/python3\nimport sys\n\nfrom {module} import main\n\nsys.exit(main())\n"
        )
        (directory / name).write_text(text)
        (directory / name).chmod(0o755)
        (root / "usr/bin" / name).symlink_to(f"../lib/gd2raft/bin/{name}")


def files_of_the_machine(root: Path, own: Path) -> None:
    """Install the units, the manual, the man pages, shell completion and the logrotate file."""
    with zipfile.ZipFile(own) as archive:
        for member in archive.namelist():
            if (found := OWN_FILES.fullmatch(member)) is None:
                continue
            path = found[1].replace("usr/local/", "usr/")
            data = archive.read(member)
            if not path.startswith(documents.INSTALLED):
                data = data.replace(b"/opt/gd2raft/bin/", f"/{HOME}/bin/".encode())
            if path.startswith("usr/share/man/"):
                path, data = f"{path}.gz", packed(data)
            write(root / path, data)


def packed(data: bytes) -> bytes:
    """Compress with the same header on every Python, which `gzip.compress` does not write."""
    result = io.BytesIO()
    with gzip.GzipFile(fileobj=result, mode="wb", mtime=0) as file:
        file.write(data)
    return result.getvalue()


def write(path: Path, data: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data)


def committed(form: str) -> str:
    """Return the last commit's time, which files get so that older bytecode is seen as stale."""
    words = ["git", "log", "-1", f"--format={form}"]
    return subprocess.run(
        words, cwd=bundle.ROOT, check=True, capture_output=True, text=True
    ).stdout.strip()


def tidy(root: Path) -> None:
    """Make modes and times reproducible, and strip debugging symbols."""
    time = int(committed("%ct"))
    libraries = [path for path in root.rglob("*.so*") if path.is_file()]
    subprocess.run(["strip", "--strip-unneeded", *libraries], check=True)
    for path in [root, *root.rglob("*")]:
        if not path.is_symlink():
            program = path.is_dir() or (path.stat().st_mode & 0o100 and path.suffix != ".so")
            path.chmod(0o755 if program else 0o644)
        os.utime(path, (time, time), follow_symlinks=False)


def libc_needed(wheels: list[Path]) -> str:
    """Return the oldest version of glibc on which the wheels for every Python work."""
    every = (wheel for each in wheels_by_python(wheels).values() for wheel in each)
    return f"2.{max(min(map(int, LIBC.findall(wheel.name)), default=0) for wheel in every)}"


def publish(file: Path, target: Path | None) -> Path:
    """Copy a finished package atomically to `target`, or by default to dist/."""
    target = target or bundle.ROOT / "dist" / file.name
    target.parent.mkdir(parents=True, exist_ok=True)
    new = target.with_suffix(".new")
    shutil.copyfile(file, new)
    return new.replace(target)


def run_builder(build: Callable[[Path, list[Path], Path | None], Path], words: list[str]) -> None:
    """Call `build` with our wheel, the wheels of the dependencies, and the file named in `words`."""
    if len(words) > 1 or words[:1] == ["--help"]:
        raise SystemExit("usage: ./dev package [FILE]")
    os.umask(0o022)  # The modes of the control files must not depend on the builder.
    with bundle.alone():
        own = bundle.own_wheel(bundle.ROOT / ".dev" / "wheel")
        made = build(own, bundle.dependencies(), Path(words[0]).absolute() if words else None)
    print(f"package: {made} for Python {', '.join(map(names, PYTHONS))}")
