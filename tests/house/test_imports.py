"""Import rules: the layers in pyproject.toml, third-party packages, and calls forbidden in pure
code.
"""

import ast
import graphlib
import importlib
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import grimp
import pytest

pytestmark = pytest.mark.fast

ROOT = Path(__file__).resolve().parents[2]
DIRECTORIES = ("gd2raft", "cli/gd2cli", "volgen/gd2volgen")

# Package -> the only directories and files that may import it.
ONLY_IN = {
    "pysyncobj": ("gd2raft/store/raft",),
    "aiohttp": ("gd2raft/rest", "gd2raft/store/etcd", "gd2raft/webhook_sender.py"),
    "apprise": ("gd2raft/features/alerts",),
    "cbor2": ("gd2raft/rpc", "gd2raft/store"),
    "jinja2": ("volgen/gd2volgen",),
    "click": ("cli/gd2cli",),
    "grpclib": ("cli/gd2cli/csi",),
    "google": ("cli/gd2cli/csi",),
    "rich": (),  # only bench/ uses it
    "pickle": ("gd2raft/features/georep/programs",),  # It restricts what gsyncd may unpickle.
    "marshal": (),
    "shelve": (),
}

PURE = (
    "gd2raft/core",
    "gd2raft/commands",
    "gd2raft/features/*/commands",
    "gd2raft/features/*/rules",
)
# Calls that read the environment although they need no import, or only one that is allowed for
# types (uuid). The caller must pass in their values.
IMPURE_CALLS = {"open", "print", "input", "exec", "eval", "__import__", "uuid1", "uuid4"}

# One file per forbidden dependency: its path, and the offending line.
PLANTED = {
    "gd2raft/core/planted.py": "import gd2raft.commands",
    "gd2raft/core/planted_clock.py": "import time",
    "gd2raft/features/check/rules/gate/planted.py": "import gd2raft.features.check.rules.names",
    "gd2raft/commands/planted.py": "import gd2raft.store",
    "gd2raft/rest/planted.py": "import gd2raft.rpc",
    "gd2raft/peers/planted.py": "import gd2raft.daemon",
    "gd2raft/healing/planted.py": "import gd2raft.rest.call",
    "gd2raft/gluster/planted.py": "import gd2raft.steps",
    "gd2raft/transaction/planted.py": "import gd2raft.devices",
    "gd2raft/process/planted.py": "import gd2volgen",
    "volgen/gd2volgen/planted.py": "import gd2raft.steps",
    "cli/gd2cli/planted.py": "import gd2raft.store",
    "gd2raft/daemon/planted.py": "import gd2raft.features.quota",
    "gd2raft/features/check/rules/gate/planted_clock.py": "import time",
    "gd2raft/features/bitrot/commands/planted.py": "import time",
    "gd2raft/steps/planted.py": "import gd2cli",
}


def lint_imports(root: Path) -> subprocess.CompletedProcess[str]:
    """Run import-linter on the packages under root, not on the installed ones."""
    command = [
        sys.executable,
        "-c",
        "from importlinter.cli import lint_imports_command as c; c()",
        "--no-logo",
        "--no-cache",
    ]
    env = {
        **os.environ,
        "PYTHONPATH": os.pathsep.join(str(root / part) for part in (".", "cli", "volgen")),
    }
    return subprocess.run(command, cwd=root, env=env, capture_output=True, text=True, timeout=100)


def imported(tree: ast.AST) -> Iterator[str]:
    """Return the top-level names that a file imports, including inside functions."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from (alias.name.partition(".")[0] for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            yield node.module.partition(".")[0]


def wrong_packages(name: str, source: str) -> list[str]:
    """Return the forbidden packages that this file imports. The name is relative to the root."""
    named = {
        package
        for package, directories in ONLY_IN.items()
        if package in source and not any(map(Path(name).is_relative_to, directories))
    }
    return sorted(named.intersection(imported(ast.parse(source)))) if named else []


def impure_calls(source: str) -> list[str]:
    if IMPURE_CALLS.isdisjoint(re.findall(r"\b\w+(?=\()", source)):  # Parsing takes much longer.
        return []
    calls = (node.func for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Call))
    names = (
        f.id if isinstance(f, ast.Name) else f.attr if isinstance(f, ast.Attribute) else ""
        for f in calls
    )
    return sorted(IMPURE_CALLS.intersection(names))


def sources(directories: tuple[str, ...]) -> dict[str, str]:
    return {
        str(p.relative_to(ROOT)): p.read_text()
        for directory in directories
        for p in sorted(ROOT.glob(f"{directory}/**/*.py"))
    }


def test_every_forbidden_dependency_between_layers_is_found(tmp_path):
    """`./dev check` verifies that the real tree has none."""
    for directory in DIRECTORIES:
        shutil.copytree(
            ROOT / directory, tmp_path / directory, ignore=shutil.ignore_patterns("__pycache__")
        )
    shutil.copy(ROOT / "pyproject.toml", tmp_path)
    for name, line in PLANTED.items():
        (tmp_path / name).write_text(line + "\n")
    result = lint_imports(tmp_path)
    modules = {
        name: name.removesuffix(".py")
        .removeprefix("cli/")
        .removeprefix("volgen/")
        .replace("/", ".")
        for name in PLANTED
    }
    unseen = [name for name, module in modules.items() if f" {module} -> " not in result.stdout]
    assert (result.returncode, unseen) == (1, []), result.stdout + result.stderr
    assert "0 kept" in result.stdout, (
        "a contract that no planted import breaks is not shown to work"
    )


def import_cycle(graph: grimp.ImportGraph) -> list[str]:
    """Return the modules of one import cycle, or an empty list."""
    imports = {module: graph.find_modules_directly_imported_by(module) for module in graph.modules}
    try:
        graphlib.TopologicalSorter(imports).prepare()
    except graphlib.CycleError as error:
        return list(error.args[1])
    return []


def test_no_modules_import_each_other():
    """Imports inside functions and under TYPE_CHECKING count too."""
    graph = grimp.build_graph("gd2raft", "gd2cli", "gd2volgen", "bench", cache_dir=None)
    assert import_cycle(graph) == []
    graph.add_import(importer="gd2raft.core.records", imported="gd2raft.core.model")
    assert "gd2raft.core.records" in import_cycle(graph)


def test_the_benchmarks_import_nothing_from_the_tests():
    graph = grimp.build_graph("bench", include_external_packages=True, cache_dir=None)
    assert "gd2raft" in graph.modules
    assert graph.modules.isdisjoint({"tests", "kit", "pytest"})


def undeclared_imports(graph: grimp.ImportGraph) -> set[str]:
    found = set()
    for feature in graph.find_children("gd2raft.features"):
        own = {feature, *graph.find_descendants(feature)}
        used = {each for module in own for each in graph.find_modules_directly_imported_by(module)}
        required = importlib.import_module(f"{feature}.manifest").FEATURE.requires
        allowed = own | {f"gd2raft.features.{name}.records" for name in required}
        found |= {each for each in used - allowed if each.startswith("gd2raft.features.")}
    return found


def test_a_feature_imports_only_the_records_of_the_features_that_it_requires():
    graph = grimp.build_graph("gd2raft", cache_dir=None)
    assert undeclared_imports(graph) == set()
    planted = {"gd2raft.features.check.runner", "gd2raft.features.share.records"}
    for module in planted:
        graph.add_import(importer="gd2raft.features.kept.health", imported=module)
    assert undeclared_imports(graph) == planted


def test_no_feature_spells_the_key_prefix_of_another():
    for name, source in sources(("gd2raft/features",)).items():
        assert set(re.findall(r"FEATURES}(\w+)", source)) <= {name.split("/")[2]}, name


def test_third_party_packages_are_imported_only_where_allowed():
    wrong = {
        name: found
        for name, source in sources(DIRECTORIES).items()
        if (found := wrong_packages(name, source))
    }
    assert wrong == {}


@pytest.mark.parametrize(
    "line",
    [
        "import pysyncobj.node",
        "from aiohttp import web",
        "def f():\n    import cbor2",
        "import pickle",
    ],
)
def test_a_forbidden_import_is_found(line):
    assert wrong_packages("gd2raft/steps/planted.py", line) != []
    assert wrong_packages("gd2raft/store/raft/planted.py", line) == [
        p for p in ("aiohttp", "pickle") if p in line
    ]


def test_pure_code_reads_nothing_but_its_arguments():
    wrong = {
        name: found for name, source in sources(PURE).items() if (found := impure_calls(source))
    }
    assert wrong == {}


@pytest.mark.parametrize("line", ["x = open('/etc/hosts')", "import uuid\nx = uuid.uuid4()"])
def test_a_call_that_reads_the_environment_is_found(line):
    assert impure_calls(line) != []
