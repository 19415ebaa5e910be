"""The newest etcd, built once from its Go module: Debian's is years behind.

`go install` refuses the module because of its replace directives, so it gets a main package here.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from bench.rig.waiting import NotDone

VERSION = "3.7.4"
MODULE = "go.etcd.io/etcd/server/v3"
MAIN = f"""package main

import (
	"os"

	"{MODULE}/etcdmain"
)

func main() {{ etcdmain.Main(os.Args) }}
"""
BUILD_S = 1800.0


def newest() -> Path:
    """Return the program, from the user's cache if it was built before. Raises NotDone."""
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "gd2raft"
    program = cache / f"etcd-{VERSION}"
    if program.exists():
        return program
    if shutil.which("go") is None:
        raise NotDone(f"building etcd {VERSION} needs Go: install it, or name an etcd by --etcd")
    print(f"building etcd {VERSION} into {cache} (once, some minutes)", file=sys.stderr)
    cache.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=cache) as name:
        directory = Path(name)
        (directory / "main.go").write_text(MAIN)
        _go(directory, "mod", "init", "etcd")
        _go(directory, "get", f"{MODULE}/etcdmain@v{VERSION}")
        _go(directory, "build", "-trimpath", "-ldflags=-s -w", "-o", "etcd")
        (directory / "etcd").replace(program)
    return program


def version_of(program: Path) -> str:
    done = subprocess.run([program, "--version"], capture_output=True, text=True, timeout=60)
    return done.stdout.splitlines()[0].removeprefix("etcd Version: ")


def _go(directory: Path, *words: str) -> None:
    environment = os.environ | {"CGO_ENABLED": "0"}
    done = subprocess.run(
        ["go", *words],
        cwd=directory,
        env=environment,
        capture_output=True,
        text=True,
        timeout=BUILD_S,
    )
    if done.returncode:
        raise NotDone(f"go {' '.join(words)}: {done.stderr[-600:]}")
