"""Runs pytest on a small project, in a fork of a process that has already imported it."""

import multiprocessing.forkserver
import os
import subprocess
import sys
from pathlib import Path

import pytest

FORKS = multiprocessing.get_context("forkserver")
FORKS.set_forkserver_preload(["pytest", "hypothesis", "psutil", "structlog"])


def run(project: Path, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
    plain = {"CI": "", "GD2_LONG": "", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    words = ["-v", "--basetemp=temporary", *arguments]
    process = FORKS.Process(target=_main, args=(project, words, plain | variables), daemon=True)
    process.start()
    process.join()
    outputs = ((project / name).read_text() for name in ("stdout", "stderr"))
    return subprocess.CompletedProcess(words, process.exitcode, *outputs)


def stop() -> None:
    """Stop the fork server and wait for it, so that its CPU time counts for the test run."""
    multiprocessing.forkserver._forkserver._stop()


def _main(project: Path, words: list[str], variables: dict[str, str]) -> None:
    os.chdir(project)
    os.environ.update(variables)
    for number, name in enumerate(("stdout", "stderr"), 1):
        with open(name, "w") as file:
            os.dup2(file.fileno(), number)
    sys.exit(pytest.main(words))
