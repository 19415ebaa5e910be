"""Installs the locked Python packages into .venv, and the tools into environments of their own."""

from __future__ import annotations

import re
import tempfile
from pathlib import Path

from devtools.base import (
    PYTHON,
    ROOT,
    TOOLS,
    run,
    say,
)
from devtools.environments import digest, ensure_locked_venv, make_venv, pip, succeeds
from devtools.interpreter import VERSION, find_python

LOCK_FILE = ROOT / "requirements.lock"
STAMP = "gd2raft-setup.stamp"  # In each environment. It records the checkout that is installed.
DOWNLOADS = TOOLS / "downloads"  # The packages in .venv. docs/deploy/package/wheels.py reads them.
ZCBOR_LOCK = ROOT / "docs" / "rpc" / "codegen" / "zcbor.lock"
ANSIBLE, ANSIBLE_LOCK = TOOLS / "ansible", ROOT / "docs" / "deploy" / "requirements.lock"
AUDIT, AUDIT_LOCK = TOOLS / "audit", ROOT / "docs" / "deploy" / "package" / "audit.lock"
MKDOCS, MKDOCS_LOCK = TOOLS / "mkdocs", ROOT / "docs" / "site" / "requirements.lock"
SOURCES = ("gd2raft", "cli", "volgen")
# These packages build our editable install and the dependencies that have no wheel. They are
# installed first, so that the rest can be built without build isolation.
BUILD_TOOLS = (
    *("editables", "hatchling", "packaging", "pathspec", "pluggy"),
    *("setuptools", "tomlkit", "trove-classifiers"),
)


def package_name(requirement: str) -> str:
    """Return the normalized name at the start of a requirement."""
    return re.sub(r"[-_.]+", "-", re.split(r"[^\w.-]", requirement)[0]).lower()


def locked_entries(extra: str) -> dict[str, str]:
    """Return the lock file's entries for the daemon, the build tools and `extra`, by package.

    The "via" comment of an entry lists the packages that depend on it.
    """
    import tomllib  # An older Python lacks it, and must get as far as check_python.

    pins = re.split(r"\n(?=\S)", LOCK_FILE.read_text().strip())
    pins = [pin for pin in pins if "; sys_platform == 'win32' " not in pin]
    entries = {package_name(pin): pin for pin in pins}
    if extra == "dev":
        return entries
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    direct = project["dependencies"] + project["optional-dependencies"].get(extra, [])
    users = {name: entry.rpartition("# via ")[2].split(", ") for name, entry in entries.items()}
    users["pysocks"] = ["selenium"]  # It asks for urllib3[socks], and "via" omits extras.
    wanted = {*BUILD_TOOLS, *map(package_name, direct)}
    while more := {name for name in entries.keys() - wanted if wanted.intersection(users[name])}:
        wanted |= more
    return {name: entry for name, entry in entries.items() if name in wanted}


def missing_entries(venv: Path, extra: str) -> dict[str, str]:
    """Return the locked entries that `venv` lacks, or has in another version."""
    # pip writes INSTALLER after a package's files, so an interrupted installation does not count.
    finished = venv.glob("lib/*/site-packages/*.dist-info/INSTALLER")
    found = (file.parent.stem.rpartition("-") for file in finished)
    installed = {f"{package_name(name)}=={version}" for name, _, version in found}
    return {
        name: entry
        for name, entry in locked_entries(extra).items()
        if entry.split()[0] not in installed
    }


def read_stamp(venv: Path) -> dict[str, str]:
    try:
        return dict(line.split(" ", 1) for line in (venv / STAMP).read_text().splitlines())
    except (OSError, ValueError):
        return {}


def write_stamp(venv: Path, stamp: dict[str, str]) -> None:
    new = (venv / STAMP).with_suffix(".new")
    new.write_text("".join(f"{key} {value}\n" for key, value in stamp.items()))
    new.replace(venv / STAMP)


def venv_is_sound(venv: Path) -> bool:
    """Check the Python version and pip, and that the checkout has not moved.

    The scripts of an environment hold absolute paths.
    """
    if read_stamp(venv).get("root", str(ROOT)) != str(ROOT):
        return False
    check = f"import pip, sysconfig; assert sysconfig.get_python_version() == {VERSION!r}"
    return succeeds(venv / "bin" / "python", check)


def install_entries(venv: Path, entries: list[str]) -> None:
    with tempfile.NamedTemporaryFile("w", suffix=".txt") as file:
        file.write("\n".join(entries))
        file.flush()
        locked = ("--require-hashes", "--no-build-isolation", "--use-pep517", "-r", file.name)
        # Keep the downloads for `bundle` and `package`, because querying the index is slow.
        pip(venv, "download", *locked, "--dest", DOWNLOADS)
        pip(venv, "install", *locked, "--no-index", "--find-links", DOWNLOADS)


def ensure_python_packages(venv: Path, extra: str) -> None:
    """Install this checkout and the locked packages for `extra`, unless `venv` has them."""
    stamp = {"root": str(ROOT), "project": digest((ROOT / "pyproject.toml").read_bytes())}
    current = read_stamp(venv) == stamp and (venv / "bin" / "python").exists()
    if current and not missing_entries(venv, extra):
        return
    if not venv_is_sound(venv):
        make_venv(venv, find_python())
    if missing := missing_entries(venv, extra):
        say(f"installing Python packages into {venv.relative_to(ROOT)}: {' '.join(missing)}")
    tools = [missing.pop(name) for name in BUILD_TOOLS if name in missing]
    for entries in filter(None, (tools, list(missing.values()))):
        install_entries(venv, entries)
    if read_stamp(venv) != stamp:
        pip(venv, "install", "--no-build-isolation", "-e", ROOT)
        write_stamp(venv, stamp)


def ensure_zcbor() -> None:
    """Install zcbor into its own directory, which docs/rpc/codegen/zcbor_tool.py chooses.

    Only the tests of the C code need zcbor, so a failure is not fatal.
    """
    stamp, want = TOOLS / "zcbor.stamp", digest(ZCBOR_LOCK.read_bytes())
    if stamp.exists() and stamp.read_text() == want:
        return
    say("installing zcbor into .dev (once)")
    if run(PYTHON, "-m", "docs.rpc.codegen.zcbor_tool", TOOLS):
        say("zcbor could not be installed (see above), so the C tests of the peer RPC will fail")
    else:
        stamp.write_text(want)


def compile_sources() -> None:
    """Compile our packages to bytecode, which saves 0.2 s at each start of a daemon or of gd2.

    Python does this itself unless PYTHONDONTWRITEBYTECODE is set, as it is in many containers.
    Python still notices when a source file changes.
    """
    run(PYTHON, "-m", "compileall", "-q", *SOURCES)


def ensure_tool(venv: Path, lock: Path) -> None:
    """Install a locked tool, such as Ansible, into a separate environment."""
    ensure_locked_venv(venv, lock, find_python())
