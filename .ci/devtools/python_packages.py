"""Creates Python environments, and installs the locked packages into them."""

from __future__ import annotations

import hashlib
import importlib.util
import itertools
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from devtools.base import (
    PYTHON,
    ROOT,
    TOOLS,
    VENV,
    Stop,
    run,
    say,
)
from devtools.debian_packages import (
    apt_install,
    may_install,
)

LOCK_FILE = ROOT / "requirements.lock"
STAMP = "gd2raft-setup.stamp"  # In each environment. It records the checkout that is installed.
DOWNLOADS = TOOLS / "downloads"  # The packages in .venv. docs/deploy/package/bundle.py reads them.
ZCBOR_LOCK = ROOT / "docs" / "rpc" / "codegen" / "zcbor.lock"
ANSIBLE, ANSIBLE_LOCK = TOOLS / "ansible", ROOT / "docs" / "deploy" / "requirements.lock"
AUDIT, AUDIT_LOCK = TOOLS / "audit", ROOT / "docs" / "deploy" / "package" / "audit.lock"
MKDOCS, MKDOCS_LOCK = TOOLS / "mkdocs", ROOT / "docs" / "site" / "requirements.lock"
SOURCES = ("gd2raft", "cli", "volgen")
SYSTEM_PYTHON = Path("/usr/bin/python3")
# These packages build our editable install and the dependencies that have no wheel. They are
# installed first, so that the rest can be built without build isolation.
BUILD_TOOLS = (
    *("editables", "hatchling", "packaging", "pathspec", "pluggy"),
    *("setuptools", "tomlkit", "trove-classifiers"),
)


def digest(*parts: bytes) -> str:
    return hashlib.sha256(b"\0".join(parts)).hexdigest()


def package_name(requirement: str) -> str:
    """Return the normalized name at the start of a requirement."""
    return re.sub(r"[-_.]+", "-", re.split(r"[^\w.-]", requirement)[0]).lower()


def locked_entries(extra: str) -> dict[str, str]:
    """Return the lock file's entries for the daemon, the build tools and `extra`, by package.

    The "via" comment of an entry lists the packages that depend on it. If the version of a package
    depends on Python's, its entry holds all versions, and pip chooses one by their markers.
    """
    import tomllib  # An older Python lacks it, and must get as far as check_python.

    pins = re.split(r"\n(?=\S)", LOCK_FILE.read_text().strip())
    pins = [pin for pin in pins if "; sys_platform == 'win32' " not in pin]
    entries = {name: "\n".join(group) for name, group in itertools.groupby(pins, package_name)}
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
        if installed.isdisjoint(re.findall(r"(?m)^\S+", entry))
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


def ensure_venv_module() -> None:
    """Install python3-venv if needed, because Debian's python3 does not include ensurepip."""
    if importlib.util.find_spec("ensurepip") is not None:
        return
    package = f"python{sys.version_info.major}.{sys.version_info.minor}-venv"
    if not may_install():
        raise Stop(f"this python3 cannot create a .venv: as root, apt-get install {package}")
    apt_install([package])
    importlib.invalidate_caches()
    if importlib.util.find_spec("ensurepip") is None:
        raise Stop(
            f"{sys.executable} has no ensurepip, even with {package} installed. Run ./dev with Debian's /usr/bin/python3."
        )


def venv_is_sound(venv: Path) -> bool:
    """Check that pip works, and that the checkout has not moved, as scripts hold absolute paths."""
    python = venv / "bin" / "python"
    if not python.exists() or read_stamp(venv).get("root", str(ROOT)) != str(ROOT):
        return False
    return not subprocess.run([python, "-m", "pip", "--version"], capture_output=True).returncode


def python_for_venv() -> str | Path:
    """Choose the interpreter for .venv.

    Prefer Debian's Python, unless it is unsuitable or the user named another one, as in
    `python3.13 ./dev setup`. Many PATHs find a pyenv build first, which takes a third longer
    because it lacks Debian's profile-guided optimisation.
    """
    if Path(sys.orig_argv[0]).name == "python3" and SYSTEM_PYTHON.exists():
        would_do: list[str | Path] = [
            SYSTEM_PYTHON,
            "-c",
            "import ensurepip, sys; sys.exit(sys.version_info < (3, 11))",
        ]
        if not subprocess.run(would_do, capture_output=True).returncode:
            return SYSTEM_PYTHON
    ensure_venv_module()
    return sys.executable


def make_venv(folder: Path, python: str | Path | None = None) -> None:
    python = python or python_for_venv()
    say(f"creating {folder.relative_to(ROOT)} with {python}")
    if run(python, "-m", "venv", "--clear", folder):
        raise Stop(f"{python} -m venv failed. See the error above.")


def pip(venv: Path, command: str, *words: str | Path) -> None:
    quiet = ("--quiet", "--disable-pip-version-check", "--no-input", "--no-deps")
    as_root = ("--root-user-action=ignore",) if command == "install" else ()
    if run(venv / "bin" / "python", "-m", "pip", command, *quiet, *as_root, *words):
        raise Stop(
            "pip could not install the locked packages. See the error above. If PyPI is unreachable, set PIP_INDEX_URL or HTTPS_PROXY."
        )


def install_entries(venv: Path, entries: list[str]) -> None:
    with tempfile.NamedTemporaryFile("w", suffix=".txt") as file:
        file.write("\n".join(entries))
        file.flush()
        locked = ("--require-hashes", "--no-build-isolation", "--use-pep517", "-r", file.name)
        if venv != VENV:
            pip(venv, "install", *locked)
            return
        # Keep the downloads for `bundle` and `package`, because querying the index is slow.
        pip(venv, "download", *locked, "--dest", DOWNLOADS)
        pip(venv, "install", *locked, "--no-index", "--find-links", DOWNLOADS)


def ensure_python_packages(venv: Path, extra: str, version: str = "") -> None:
    """Install this checkout and the locked packages for `extra`, unless `venv` has them."""
    stamp = {"root": str(ROOT), "project": digest((ROOT / "pyproject.toml").read_bytes())}
    current = read_stamp(venv) == stamp and (venv / "bin" / "python").exists()
    if current and not missing_entries(venv, extra):
        return
    if not venv_is_sound(venv):
        make_venv(venv, find_python(version) if version else None)
    if missing := missing_entries(venv, extra):
        say(f"installing Python packages into {venv.relative_to(ROOT)}: {' '.join(missing)}")
    tools = [missing.pop(name) for name in BUILD_TOOLS if name in missing]
    for entries in filter(None, (tools, list(missing.values()))):
        install_entries(venv, entries)
    if read_stamp(venv) != stamp:
        pip(venv, "install", "--no-build-isolation", "-e", ROOT)
        write_stamp(venv, stamp)


def find_python(version: str) -> str | Path:
    """Return a working Python `version`, installing it from conda-forge if needed. Raises Stop.

    Each candidate is run first, because pyenv also has shims for versions that do not work.
    """
    folder = TOOLS / f"python{version}"
    installed = folder / "bin" / "python"
    for found in (installed, shutil.which(f"python{version}")):
        if (
            found
            and Path(found).exists()
            and not subprocess.run(
                [found, "-c", "import ctypes, ensurepip"], capture_output=True
            ).returncode
        ):
            return found
    conda = next(filter(None, map(shutil.which, ("micromamba", "mamba", "conda"))), None)
    if conda is None:
        raise Stop(f"Python {version} is not installed, and neither is conda or micromamba")
    say(f"installing Python {version} from conda-forge into {folder.relative_to(ROOT)} (once)")
    shutil.rmtree(folder, ignore_errors=True)
    channel = ("--override-channels", "--channel", "conda-forge")
    if run(conda, "create", "--yes", "--quiet", "--prefix", folder, *channel, f"python={version}"):
        raise Stop(f"{conda} could not install Python {version} (see the error above)")
    return installed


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
    python = str(
        SYSTEM_PYTHON.resolve()
    ).encode()  # `--debian 13` changes it under the same checkout.
    stamp, want = venv / "stamp", digest(str(ROOT).encode(), lock.read_bytes(), python)
    if stamp.exists() and stamp.read_text() == want:
        return
    say(f"installing {lock.relative_to(ROOT)} into {venv.relative_to(ROOT)} (once)")
    make_venv(venv)
    pip(venv, "install", "--require-hashes", "-r", lock)
    stamp.write_text(want)
