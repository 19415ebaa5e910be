"""Installs the programs of the Kubernetes lab once, in the cache that all checkouts share.

No image registry is needed. Kubernetes comes from conda-forge, the container runtime from Debian,
and the CSI programs are built from their Go modules.
"""

import fcntl
import re
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

from bench.debian import CACHE

KUBERNETES = "1.34.3"
LIBRARIES = "36.3"
"""The minor and patch version of the Kubernetes libraries that the sidecars are built with."""
GO_PROGRAMS = {
    "csi-sanity": ("github.com/kubernetes-csi/csi-test/v5", "v5.6.0"),
    "csi-provisioner": ("github.com/kubernetes-csi/external-provisioner/v6", "v6.4.1"),
    "csi-resizer": ("github.com/kubernetes-csi/external-resizer/v2", "v2.3.1"),
}
RUNTIME = ("containerd", "runc", "containernetworking-plugins", "busybox-static")
INSTALL_S = 3600


def why_not(*programs: str) -> str:
    """Return which of these installers are missing, or ""."""
    missing = [program for program in programs if not shutil.which(program)]
    return f"the Kubernetes tests need {' and '.join(missing)}" if missing else ""


def kubernetes() -> Path:
    """Return the directory with etcd, kubectl and the programs of a cluster."""

    def install(directory: Path) -> None:
        packages = [f"kubernetes-{part}={KUBERNETES}" for part in ("server", "node", "client")]
        create = ("micromamba", "create", "-qy", "--override-channels", "-c", "conda-forge")
        _run(directory, *create, "-p", directory / "conda", *packages, "etcd")

    return _once(f"kubernetes-{KUBERNETES}", install) / "conda/bin"


def runtime() -> Path:
    """Return a directory in which the packages of the container runtime are unpacked."""

    def unpack(directory: Path) -> None:
        _run(directory, "apt-get", "download", *RUNTIME)
        for package in list(directory.glob("*.deb")):
            _run(directory, "dpkg", "--extract", package, ".")
            package.unlink()

    return _once("container-runtime", unpack)


def go_program(name: str) -> Path:
    """Return one of GO_PROGRAMS. It is not optimised, which shortens the build."""
    module, version = GO_PROGRAMS[name]

    def build(directory: Path) -> None:
        (directory / "go.mod").write_text(_go_mod(directory))
        flags = ("-mod=mod", "-gcflags=all=-N -l -dwarf=false", "-ldflags=-s -w")
        _run(directory, "env", "CGO_ENABLED=0", "go", "build", *flags, f"{module}/cmd/{name}")

    return _once(f"{name}-{version}", build) / name


def _go_mod(directory: Path) -> str:
    """Describe a module for all programs, because `go install` refuses their `replace` lines."""
    kubernetes = f"k8s.io/kubernetes@v1.{LIBRARIES}"
    theirs = Path(_run(directory, "go", "list", "-m", "-f", "{{.GoMod}}", kubernetes)).read_text()
    lines = ["module lab", "go 1.27.0", f"require {kubernetes.replace('@', ' ')}"]
    lines += [f"require {module} {version}" for module, version in GO_PROGRAMS.values()]
    # Kubernetes requires its own libraries at v0.0.0, which is not a published version.
    for library in re.findall(r"(\S+) => \./staging", theirs):
        lines.append(f"replace {library} => {library} v0.{LIBRARIES}")
    return "\n".join(lines) + "\n"


def _once(name: str, make: Callable[[Path], None]) -> Path:
    directory = CACHE / name
    CACHE.mkdir(parents=True, exist_ok=True)
    with (CACHE / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (directory / ".complete").exists():
            shutil.rmtree(directory, ignore_errors=True)
            directory.mkdir()
            make(directory)
            (directory / ".complete").touch()
    return directory


def _run(directory: Path, *command: str | Path) -> str:
    done = subprocess.run(command, cwd=directory, capture_output=True, text=True, timeout=INSTALL_S)
    assert done.returncode == 0, f"{command}: {done.stderr[-3000:]}"
    return done.stdout.strip()
