"""Locks and installs conda-forge's Python, which `./dev` and the packages use.

    .dev/rattler/bin/python .ci/devtools/conda.py lock
    .dev/rattler/bin/python .ci/devtools/conda.py install PLATFORM DIRECTORY HOME

This program runs in an environment of its own that has py-rattler, with any Python from 3.11 on.
Each line of python.lock holds a platform, and a package's name, version, build and SHA-256.
"""

import asyncio
import sys
from pathlib import Path

import rattler

ROOT = Path(__file__).resolve().parents[2]
LOCK = ROOT / "docs" / "deploy" / "package" / "python.lock"
CACHE = ROOT / ".dev" / "conda"
PLATFORMS = ("linux-64", "linux-aarch64")
OLDEST_SYSTEM = {"__glibc": "2.34", "__linux": "5.14", "__unix": "0"}  # RHEL 9


async def solve(platform: str, specs: list[str]) -> list[rattler.RepoDataRecord]:
    system = [
        rattler.GenericVirtualPackage(
            rattler.PackageName(name), rattler.Version(version), rattler.BuildString("0")
        )
        for name, version in OLDEST_SYSTEM.items()
    ]
    records: list[rattler.RepoDataRecord] = await rattler.solve(
        ["conda-forge"],
        specs,
        gateway=rattler.Gateway(cache_dir=CACHE / "index"),
        platforms=[rattler.Subdir(platform), "noarch"],
        virtual_packages=system,
    )
    return records


async def lock() -> None:
    """Pin the latest release of the project's Python version, and the libraries that it needs."""
    version = (ROOT / ".python-version").read_text().strip()
    # This build string excludes the free-threaded interpreter.
    wanted = f"python {version}.* *_cp{version.replace('.', '')}"
    lines = []
    for platform in PLATFORMS:
        for record in await solve(platform, [wanted]):
            assert record.sha256 is not None
            package = f"{record.name.normalized} {record.version} {record.build}"
            lines.append(f"{platform} {package} {record.sha256.hex()}\n")
    LOCK.write_text("".join(sorted(lines)))


async def install(platform: str, directory: Path, home: Path) -> None:
    """Install the locked packages, which will run in `home`. rattler verifies each download's hash."""
    specs = []
    for line in LOCK.read_text().splitlines():
        locked_for, name, version, build, sha256 = line.split()
        if locked_for == platform:
            specs.append(f"{name} =={version} {build}[sha256={sha256}]")
    await rattler.install(
        await solve(platform, specs),
        directory,
        alternative_target_prefix=home,
        cache_dir=CACHE / "packages",
        platform=rattler.Subdir(platform),
        execute_link_scripts=False,
        show_progress=False,
    )


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["lock"]:
            asyncio.run(lock())
        case ["install", platform, directory, home] if platform in PLATFORMS:
            asyncio.run(install(platform, Path(directory).absolute(), Path(home)))
        case _:
            sys.exit(
                f"usage: conda.py lock | conda.py install {'|'.join(PLATFORMS)} DIRECTORY HOME"
            )
