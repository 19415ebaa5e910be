"""Another release of Debian on this machine: its GlusterFS and its tools, with this checkout.

    .venv/bin/python -m bench.debian 13 gluster --version
    .venv/bin/python -m bench.debian 13 .venv/bin/pytest tests/e2e/test_e2e_quota.py

These have only what a server needs. `./dev test --debian 13` and `./dev bench NAME --debian 13` use
a larger copy of the release, with the tools of all tests and benchmarks.

debootstrap makes the release once, in a cache that all checkouts share. `switch` mounts its /usr
over ours in one mount namespace. All other paths stay what they are, so the same command lines work
before and after, and .venv keeps its interpreter as the packages do. Processes that run already
keep their old programs, as they do when a real system is upgraded.
"""

import argparse
import contextlib
import fcntl
import hashlib
import os
import runpy
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable, Sequence
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parent.parent
CACHE = Path(os.environ.get("GD2_DEBIAN_CACHE", "/var/cache/gd2raft-dev"))
STEP_DEADLINE_S = 1500.0
CODENAMES = {11: "bullseye", 12: "bookworm", 13: "trixie"}
"""They have GlusterFS 9.2, 10.3 and 11.1."""
CLIENTS_ONLY = {11}
"""Its GlusterFS is too old for the daemon."""
CLIENT_PACKAGES = ("glusterfs-client", "attr", "iproute2", "procps")
SERVER_PACKAGES = (
    "glusterfs-server",
    "glusterfs-cli",
    "python3-venv",
    "nftables",
    "xfsprogs",
    "openssl",
    "openssh-server",
    "rsync",
)
ROOT_VARIABLE = "GD2_DEBIAN_ROOT"
"""`command` sets it to the root of the release, for `system_root`."""
_PRIVATE = ("unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc")
"""In namespaces of its own, a program leaves no mount or process behind, however it ends."""

# The argument is the release's root.
_SWITCH = """
set -e
root=$1
mount --bind -o ro "$root/usr" "$root/usr"
mount --rbind /usr/local "$root/usr/local"
for path in /etc/alternatives /etc/glusterfs /etc/debian_version /etc/ld.so.cache; do
  if [ -e "$root$path" ] && [ -e $path ]; then mount --bind -o ro "$root$path" $path; fi
done
mount --rbind "$root/usr" /usr
"""


class DebianError(RuntimeError):
    """The release could not be made; the text says why."""


def running() -> int:
    """Return the Debian release that this process sees, or 0 on another system."""
    try:
        return int(Path("/etc/debian_version").read_text().partition(".")[0])
    except OSError, ValueError:
        return 0


def switch(release: int, packages: Sequence[str] = ()) -> list[str]:
    """The command that turns the mount namespace in which it runs into that release.

    Never run it in the machine's own namespace: see `command` and `Host.install_debian`.
    """
    if sys.base_prefix == "/usr":
        raise DebianError(
            f"Debian {release} would hide the Python of .venv, which is in /usr. "
            "Create .venv with a Python in another directory."
        )
    return ["sh", "-c", _SWITCH, "sh", str(_root_for(release, packages))]


def _root_for(release: int, packages: Sequence[str]) -> Path:
    """A process that has already switched to the release keeps the tools that it has there."""
    has_switched = release == running() and system_root() != Path("/")
    return system_root() if has_switched and not packages else root_with(release, packages)


def command(
    release: int, words: Sequence[str | os.PathLike[str]], packages: Sequence[str] = ()
) -> list[str]:
    """Return a command that runs `words` in that release, in a new mount namespace, by exec."""
    variable = f"{ROOT_VARIABLE}={_root_for(release, packages)}"
    return _after(switch(release, packages), ["env", variable, *words])


def tools() -> list[str]:
    """Return the Debian packages that `./dev setup` installs for the tests and benchmarks."""
    needs = runpy.run_path(str(CHECKOUT / ".ci/devtools/needs.py"))["EVERYTHING"]
    return sorted({*needs.programs.values(), *needs.packages})


def chosen(arguments: Sequence[str]) -> tuple[int | None, list[str]]:
    """Return the release that `--debian N` names, if any, and the other arguments."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False, usage="--debian {12,13}")
    parser.add_argument("--debian", type=int, choices=(12, 13))
    options, others = parser.parse_known_args(arguments)
    return options.debian, others


def restart_in(release: int | None, words: Sequence[str]) -> None:
    """Replace this process with `words` in the release, unless it already runs there."""
    if release and release != running():
        os.execvp("unshare", command(release, words, tools()))


def system_root() -> Path:
    """Return the directory with the whole system whose programs this process sees.

    An overlay of / would lack the mounts of `switch`, and show this machine's own programs.
    """
    return Path(os.environ.get(ROOT_VARIABLE, "/"))


def root(release: int) -> Path:
    """Return the release's root, creating it if needed. It is shared, so change only an overlay."""
    packages = CLIENT_PACKAGES + (() if release in CLIENTS_ONLY else SERVER_PACKAGES)
    directory = CACHE / f"debian{release}-{_digest(*packages)}"
    return once(directory, lambda: _bootstrap(release, directory, packages))


def root_with(release: int, packages: Sequence[str]) -> Path:
    """Return a copy of the release's root that has further packages. It is shared too."""
    base = root(release)
    if not packages:
        return base
    directory = base.with_name(f"{base.name}-{_digest(*packages)}")

    def make() -> None:
        print(f"adding packages to Debian {release} in {directory} (once)", file=sys.stderr)
        _run(["cp", "--archive", "--reflink=auto", base, directory])
        (directory / ".complete").unlink()
        _install(directory, packages)

    return once(directory, make)


def mirror() -> str:
    """Return the Debian mirror that this machine's apt uses."""
    targets = ["apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian"]
    if not (found := _run(targets).split()):
        raise DebianError("apt knows no mirror of Debian: run apt-get update, on a Debian system")
    return found[0]


def network_variables() -> dict[str, str]:
    """Return the variables that pip needs in another root to reach PyPI as this machine does."""
    names = ("PIP_INDEX_URL", "HTTPS_PROXY", "https_proxy", "http_proxy", "no_proxy")
    return {name: os.environ[name] for name in names if name in os.environ}


def minimal_root(release: int) -> Path:
    """Return a system with only python3 and git, as on a newcomer's machine. It is shared too."""
    directory = CACHE / f"debian{release}-minimal"
    return once(directory, lambda: _bootstrap(release, directory, ("python3", "git")))


def fresh_server(release: int, downloads: Sequence[str]) -> Path:
    """Return a shared system with only systemd, sshd and Python, as on a newly installed server.

    apt can install the packages in `downloads` there without a network.
    """
    packages = ("systemd-sysv", "openssh-server", "python3-apt")
    directory = CACHE / f"debian{release}-fresh-{_digest(*packages, *downloads)}"

    def make() -> None:
        _bootstrap(release, directory, packages)
        _apt(directory, "install", "--download-only", "--no-install-recommends", *downloads)
        (directory / "usr/sbin/policy-rc.d").unlink()

    return once(directory, make)


def _bootstrap(release: int, directory: Path, packages: Sequence[str]) -> None:
    print(f"making Debian {release} in {directory} (once, a few minutes)", file=sys.stderr)
    base = ["debootstrap", "--variant=minbase", "--merged-usr", CODENAMES[release]]
    _run([*_PRIVATE, *base, directory, mirror()])
    (directory / "etc/apt/apt.conf.d/90host").write_text(_run(["apt-config", "dump", "Acquire"]))
    (directory / "etc/dpkg/dpkg.cfg.d/no-fsync").write_text("force-unsafe-io\n")
    shutil.copy("/etc/hosts", directory / "etc/hosts")
    no_services = directory / "usr/sbin/policy-rc.d"
    no_services.write_text("#!/bin/sh\nexit 101\n")
    no_services.chmod(0o755)
    _install(directory, packages)


def _install(directory: Path, packages: Sequence[str]) -> None:
    _apt(directory, "update")
    _apt(directory, "install", "--no-install-recommends", *packages)
    _apt(directory, "clean")


def _apt(directory: Path, *arguments: str) -> None:
    inside = [*_PRIVATE, f"--root={directory}", "env", "DEBIAN_FRONTEND=noninteractive"]
    _run([*inside, "apt-get", "-qy", *arguments])


def _after(first: Sequence[str], words: Sequence[str | os.PathLike[str]]) -> list[str]:
    script = f'{shlex.join(first)} && exec "$@"'
    private = ["unshare", "--mount", "--propagation", "private"]
    return [*private, "sh", "-c", script, "sh", *(os.fspath(word) for word in words)]


def once(directory: Path, make: Callable[[], None]) -> Path:
    """Build the directory in one process while others wait. An incomplete one is rebuilt."""
    done = directory / ".complete"
    if done.exists():
        return directory
    if os.geteuid() != 0:
        raise DebianError("another release of Debian can only be made and used by root")
    directory.parent.mkdir(parents=True, exist_ok=True)
    with directory.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not done.exists():
            with contextlib.suppress(FileNotFoundError):
                shutil.rmtree(directory)
            make()
            done.touch()
    return directory


def _digest(*parts: str) -> str:
    return hashlib.sha256("\0".join(parts).encode()).hexdigest()[:8]


def _run(words: Sequence[str | Path]) -> str:
    line = shlex.join(map(str, words))[-300:]
    try:
        done = subprocess.run(
            words, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=STEP_DEADLINE_S
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise DebianError(f"{line}: {error}") from error
    if done.returncode:
        raise DebianError(f"{line}: exit {done.returncode}: {(done.stdout + done.stderr)[-1500:]}")
    return done.stdout


if __name__ == "__main__":
    if len(sys.argv) < 3 or sys.argv[1] not in map(str, CODENAMES):
        sys.exit(f"usage: python -m bench.debian {'|'.join(map(str, CODENAMES))} COMMAND ...")
    try:
        os.execvp("unshare", command(int(sys.argv[1]), sys.argv[2:]))
    except DebianError as error:
        sys.exit(str(error))
