"""`./dev bench publish`: generate the sections of bench/RESULTS.md from the stored records.

A benchmark that consists of cells stores each attempt of a cell, and is listed in `BY_CELL`. For
any other benchmark, an attempt is a whole run with --write-docs, which `record` stores.
"""

import argparse
import importlib
import shlex
from collections.abc import Callable, Sequence

from bench.common import records, report

BY_CELL = {
    "integrity": "bench.integrity.results",
    "versus": "bench.integrity.versus.records",
    "repair": "bench.repair.results",
    "advice": "bench.advice.run",
    "moves": "bench.moves.results",
    "admin": "bench.admin.run",
}
"""By section, the module that has its `Attempt` and `section(attempts)`."""
FROM_RAW_RESULTS = {"peers": "bench.peers.peers_report"}
"""By section, the module whose `section()` combines the results of several runs."""
WITHOUT_TABLE = ("diagnose-",)
"""The tables of these sections list single cases, which stay in the records."""
UNRECORDED = (
    "This result predates the stored records, so it does not show how often the run was tried."
)
EXIT_NOT_STARTED = 2


class Run(records.Record, frozen=True, kw_only=True):
    arguments: list[str]
    failed: bool
    sections: dict[str, str] = {}
    """The text that the run has reported, by the name of its section."""


def record(name: str, arguments: Sequence[str], run: Callable[[], int]) -> int:
    """Run a benchmark, store the run even if it fails or is interrupted, and publish it."""
    commit, began, status = report.commit(), records.now(), 1
    report.draft = draft = report.Draft()
    try:
        status = run()
    except SystemExit as stop:  # argparse exits after the help or a wrong argument.
        status = EXIT_NOT_STARTED if stop.code in (0, EXIT_NOT_STARTED) else 1
        raise
    finally:
        if status != EXIT_NOT_STARTED and name not in BY_CELL:
            stored = Run(
                commit=commit,
                seed=draft.seed,
                began=began,
                machine=report.machine(),
                arguments=[records.portable(argument) for argument in arguments],
                failed=bool(status),
                sections=draft.sections,
            )
            records.append(records.published(f"{name}.runs"), [stored])
        write()
    return status


def _latest(section: str, runs: Sequence[Run], file: str) -> str:
    """Return a section's latest text, and count its runs and those that reported nothing."""
    own = [run for run in runs if section in run.sections or not run.sections]
    last = [run for run in own if run.sections][-1]
    command = shlex.join(["./dev", "bench", file.removesuffix(".runs.jsonl"), *last.arguments])
    # A section's default command is its name, but one benchmark can write several sections.
    text = last.sections[section].replace(f"`./dev bench {section} --write-docs`", f"`{command}`")
    if section in FROM_RAW_RESULTS:
        text = importlib.import_module(FROM_RAW_RESULTS[section]).section()
    if section.startswith(WITHOUT_TABLE):
        text = text.partition("\n\n|")[0]
    passed = sum(not run.failed for run in own)
    return f"{text}\n\n[Stored runs](results/{file}) without a failure: {passed} of {len(own)}."


def sections() -> dict[str, str]:
    """Return the text of every section that has records."""
    found = {}
    for name, module_name in BY_CELL.items():
        module, path = importlib.import_module(module_name), records.published(name)
        if path.exists() and (attempts := records.load(path, module.Attempt)):
            found[name] = module.section(attempts)
    for path in sorted(report.RESULTS.glob("*.runs.jsonl")):
        runs = records.load(path, Run)
        found |= {name: _latest(name, runs, path.name) for run in runs for name in run.sections}
    return {name: text for name, text in found.items() if name not in report.ONLY_STORED}


def differing() -> list[str]:
    """Name the sections that neither follow from records nor say that they have none."""
    generated = sections()
    shown: dict[str, str] = {}
    for page in report.pages():
        shown |= report.read_sections(page)
    claimed = {name for name, text in shown.items() if text and UNRECORDED not in text}
    return sorted(name for name in {*claimed, *generated} if shown.get(name) != generated.get(name))


def write() -> None:
    for name, text in sections().items():
        report.replace_section(report.page_of(name), name, text)


def main(words: list[str]) -> int:
    argparse.ArgumentParser(prog="bench publish", description=__doc__).parse_args(words)
    write()
    return 0
