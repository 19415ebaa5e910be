"""`./dev` as a user runs it: it starts with nothing installed, is documented, and locks its setup."""

import importlib.machinery
import importlib.metadata
import importlib.util
import re
import subprocess
import sys
import tomllib
from pathlib import Path
from types import ModuleType, SimpleNamespace

import pytest
from packaging.requirements import Requirement

pytestmark = pytest.mark.fast

ROOT = Path(__file__).resolve().parents[2]
COMMANDS = (
    "demo",
    "test",
    "setup",
    "check",
    "bench",
    "docs",
    "csi",
    "release",
    "bundle",
    "package",
    "audit",
    "ansible",
    "clean",
    "lock",
)


def bare_python() -> str:
    """Return a Python without our packages: Debian's python3, or else the base of .venv."""
    debian = Path("/usr/bin/python3")
    return str(debian) if debian.exists() else str(Path(sys.base_prefix) / "bin" / "python3")


def dev(*words: str) -> subprocess.CompletedProcess[str]:
    # -I: no environment, no user packages; -S: no site-packages.
    return subprocess.run(
        [bare_python(), "-I", "-S", ROOT / "dev", *words],
        capture_output=True,
        text=True,
        timeout=60,
    )


class Parts:
    """Finds a name in any part of `./dev`, and replaces it in all parts that have imported it."""

    def __init__(self, script: ModuleType) -> None:
        parts = [part for name, part in sys.modules.items() if name.startswith("devtools.")]
        for part in (*parts, script):
            vars(self).update(vars(part), parts=(*parts, script))

    def __setattr__(self, name, value):
        vars(self)[name] = value
        for part in self.parts:
            if hasattr(part, name):
                setattr(part, name, value)


@pytest.fixture
def module(monkeypatch, tmp_path) -> Parts:
    """`./dev` as a module whose root is an empty directory."""
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    loader = importlib.machinery.SourceFileLoader("dev", str(ROOT / "dev"))
    spec = importlib.util.spec_from_loader("dev", loader)
    assert spec is not None
    monkeypatch.setattr(sys, "path", list(sys.path))
    loader.exec_module(script := importlib.util.module_from_spec(spec))
    loaded = Parts(script)
    for name, path in {
        "ROOT": ".",
        "TOOLS": ".dev",
        "DOWNLOADS": ".dev/downloads",
        "LONG_TESTS": "long.jsonl",
        "VENV": ".venv",
        "PYTHON": ".venv/bin/python",
        "LOCK_FILE": "lock",
    }.items():
        monkeypatch.setattr(loaded, name, tmp_path / path)
    (tmp_path / ".venv").mkdir()
    (tmp_path / "lock").write_text((ROOT / "requirements.lock").read_text())
    (tmp_path / "pyproject.toml").write_text((ROOT / "pyproject.toml").read_text())
    return loaded


@pytest.mark.parametrize("words", [(), ("--help",)])
def test_help_works_with_a_bare_python_and_names_every_command(words):
    result = dev(*words)
    assert result.returncode == 0, result.stderr
    assert [
        line.split()[0] for line in result.stdout.partition("commands:\n")[2].splitlines()
    ] == list(COMMANDS)


@pytest.mark.parametrize("command", COMMANDS)
def test_the_help_of_a_command_installs_nothing(module, monkeypatch, capsys, command):
    monkeypatch.setattr(sys, "argv", ["dev", command, "--help"])
    for name in ("one_at_a_time", "become"):
        monkeypatch.setattr(module, name, lambda *_: pytest.fail("the command was run"))
    assert module.main() == 0
    assert module.COMMANDS[command].__doc__ in capsys.readouterr().out


def test_an_unknown_command_is_a_usage_error_that_names_it():
    result = dev("dmeo")
    assert result.returncode == 2
    assert "dmeo" in result.stderr


def test_a_command_without_parameters_refuses_arguments():
    result = dev("clean", "everything")
    assert result.returncode == 1
    assert result.stderr == "dev: ./dev clean takes no arguments, got: everything\n"


def test_bench_without_a_name_lists_the_benchmarks_with_nothing_set_up():
    result = dev("bench")
    assert result.returncode == 2
    assert re.search(r"^  commands +\S", result.stdout, re.M), result.stdout + result.stderr


@pytest.mark.parametrize("command", COMMANDS)
def test_the_docs_mention_every_command(command):
    text = "".join(
        path.read_text() for path in [ROOT / "README.md", *(ROOT / "docs").rglob("*.md")]
    )
    assert f"./dev {command}" in text


def test_the_first_two_commands_of_the_readme_are_demo_and_test():
    assert list(dict.fromkeys(re.findall(r"\./dev (\w+)", (ROOT / "README.md").read_text())))[
        :2
    ] == ["demo", "test"]


def test_every_locked_package_has_a_hash_and_no_registry_is_named():
    lock = (ROOT / "requirements.lock").read_text()
    entries = re.split(r"\n(?=\S)", lock.strip())
    assert [e.splitlines()[0] for e in entries if "--hash=sha256:" not in e] == []
    assert "://" not in lock
    assert re.findall(r"^\s*--(?!hash=)\S+", lock, re.M) == []


def test_the_locked_versions_lie_within_the_bounds_of_the_project():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    locked = dict(re.findall(r"^([\w-]+)==(\S+)", (ROOT / "requirements.lock").read_text(), re.M))
    bounds = {r.name.lower(): r.specifier for r in map(Requirement, project["dependencies"])}
    assert [name for name, allowed in bounds.items() if locked[name] not in allowed] == []
    assert "99" not in bounds["aiohttp"], "rest/protocol.py uses aiohttp's private fields"


def test_the_demo_gets_the_daemons_dependencies_and_the_build_tools_only(module):
    def needed(name: str) -> set[str]:
        requirements = map(Requirement, importlib.metadata.requires(name) or [])
        direct = [r.name for r in requirements if not r.marker or r.marker.evaluate({"extra": ""})]
        return {module.package_name(name)}.union(*map(needed, direct))

    wanted = needed("gd2raft") - {"gd2raft"} | set(module.BUILD_TOOLS)
    # The lock also records that apprise asks for tzdata on Windows.
    assert set(module.locked_entries("")) == wanted | {"tzdata"}


def test_the_first_tier_gets_no_type_checker_plotter_or_browser(module):
    names = set(module.locked_entries("test"))
    assert {"pytest", "execnet", "aiohttp"} <= names
    assert not names & {"mypy", "ruff", "matplotlib", "selenium"}


@pytest.fixture
def installed(module, monkeypatch) -> list[str]:
    """Replace pip, and return the list of what it installs from now on. The demo is set up."""
    names: list[str] = []
    site = module.VENV / "lib/python3.15/site-packages"

    def pip(venv: Path, command: str, *words: object) -> None:
        if "-e" in words:
            names.append("gd2raft")
        elif command == "install":
            text = Path(str(words[words.index("-r") + 1])).read_text()
            for name, version in re.findall(r"^([\w-]+)==(\S+)", text, re.M):
                info = site / f"{name.replace('-', '_')}-{version}.dist-info"
                info.mkdir(parents=True, exist_ok=True)
                (info / "INSTALLER").touch()
                names.append(name)

    module.PYTHON.parent.mkdir()
    module.PYTHON.touch()
    monkeypatch.setattr(module, "pip", pip)
    monkeypatch.setattr(module, "venv_is_sound", lambda venv: True)
    module.ensure_python_packages(module.VENV, "")
    assert tuple(names[: len(module.BUILD_TOOLS)]) == module.BUILD_TOOLS
    names.clear()
    return names


def test_a_later_command_installs_only_what_is_missing_and_says_so(module, installed, capsys):
    module.ensure_python_packages(module.VENV, "")
    assert installed == []
    module.ensure_python_packages(module.VENV, "test")
    assert set(installed) == set(module.locked_entries("test")) - set(module.locked_entries(""))
    assert f"into .venv: {' '.join(installed)}\n" in capsys.readouterr().err


def test_only_changed_packages_are_installed_again(module, installed):
    module.LOCK_FILE.write_text(re.sub(r"\nyarl==\S+", "\nyarl==99", module.LOCK_FILE.read_text()))
    module.ensure_python_packages(module.VENV, "")
    assert installed == ["yarl"]
    with (module.ROOT / "pyproject.toml").open("a") as file:
        file.write("# changed\n")
    module.ensure_python_packages(module.VENV, "")
    assert installed == ["yarl", "gd2raft"]


def test_a_package_whose_installation_was_interrupted_is_installed_again(module, installed):
    next(module.VENV.glob("lib/*/*/yarl-*/INSTALLER")).unlink()
    module.ensure_python_packages(module.VENV, "")
    assert installed == ["yarl"]


def test_a_checkout_that_moved_gets_a_new_venv(module):
    module.PYTHON.parent.mkdir()
    module.PYTHON.write_text("#!/bin/sh\n")
    module.PYTHON.chmod(0o755)
    assert module.venv_is_sound(module.VENV)
    module.write_stamp(module.VENV, {"root": "/somewhere/else"})
    assert not module.venv_is_sound(module.VENV)


def test_without_root_one_line_says_which_packages_to_install(module, monkeypatch):
    monkeypatch.setattr(module.os, "geteuid", lambda: 1000)
    monkeypatch.setattr(module.shutil, "which", lambda program, path=None: None)
    with pytest.raises(module.Stop, match=r"as root, apt-get install binutils git$"):
        module.cmd_package([])


def test_a_32_bit_system_is_refused_before_anything_is_installed(module, monkeypatch):
    monkeypatch.setattr(module.sys, "maxsize", (1 << 31) - 1)
    with pytest.raises(module.Stop, match="needs a 64-bit system"):
        module.cmd_package([])


def test_only_the_services_of_new_packages_are_disabled(module, monkeypatch, tmp_path):
    etc, units = tmp_path / "etc", tmp_path / "units"
    monkeypatch.setattr(module, "ETC", etc)
    monkeypatch.setattr(module, "UNIT_DIRECTORIES", [units])
    monkeypatch.setattr(module, "SYSTEMD_RUNNING", tmp_path / "absent")
    for directory in (units, etc / "init.d", etc / "rc2.d", etc / "systemd/system/a.target.wants"):
        directory.mkdir(parents=True)

    def install(name: str) -> None:
        (units / f"{name}.service").touch()
        (etc / "init.d" / name).touch()
        (etc / f"rc2.d/S01{name}").symlink_to(f"../init.d/{name}")
        for link in (f"a.target.wants/{name}.service", f"{name}-alias.service"):
            (etc / "systemd/system" / link).symlink_to(units / f"{name}.service")

    install("old")
    with pytest.raises(KeyboardInterrupt), module.new_services_disabled():
        install("new")
        raise KeyboardInterrupt
    links = {path.name for path in etc.rglob("*") if path.is_symlink()}
    assert links == {"old.service", "old-alias.service", "S01old", "K01new"}


def test_no_service_starts_while_packages_are_installed(module, monkeypatch, tmp_path):
    monkeypatch.setattr(module, "POLICY", tmp_path / "policy-rc.d")
    with pytest.raises(KeyboardInterrupt), module.no_services_started():
        assert subprocess.run([module.POLICY], timeout=60).returncode == 101
        raise KeyboardInterrupt
    assert not module.POLICY.exists()


def test_the_administrators_own_service_policy_is_left_alone(module, monkeypatch, tmp_path):
    monkeypatch.setattr(module, "POLICY", tmp_path / "policy-rc.d")
    module.POLICY.write_text("#!/bin/sh\nexit 0\n")
    with module.no_services_started():
        assert module.POLICY.read_text() == "#!/bin/sh\nexit 0\n"
    assert module.POLICY.exists()


def test_a_python_that_cannot_create_a_venv_gives_a_one_line_error(module, monkeypatch):
    monkeypatch.setattr(module.importlib.util, "find_spec", lambda name: None)
    monkeypatch.setattr(module.os, "geteuid", lambda: 1000)
    with pytest.raises(module.Stop, match=r"as root, apt-get install python3\.\d+-venv$"):
        module.ensure_venv_module()


@pytest.mark.parametrize("works", [True, False])
def test_an_installed_python_is_used_if_it_works_and_otherwise_one_is_installed(
    module, monkeypatch, works
):
    shim = module.ROOT / f"python{module.VERSION}"
    shim.write_text(f'#!/bin/sh\nexec {sys.executable if works else "/bin/false"} "$@"\n')
    shim.chmod(0o755)
    monkeypatch.setenv("PATH", str(module.ROOT))
    monkeypatch.setattr(module, "ensure_locked_python", lambda machine: Path("/locked"))
    locked = Path("/locked/bin", shim.name)
    assert module.find_python() == (Path(sys.executable).resolve() if works else locked)


def test_a_venv_of_another_python_version_is_created_again(module, monkeypatch):
    module.PYTHON.parent.mkdir()
    module.PYTHON.write_text(f'#!/bin/sh\nexec {sys.executable} "$@"\n')
    module.PYTHON.chmod(0o755)
    assert module.venv_is_sound(module.VENV)
    monkeypatch.setattr(module, "VERSION", "3.99")
    assert not module.venv_is_sound(module.VENV)


def test_the_locked_python_has_the_projects_version_and_a_hash_for_each_platform(module):
    lines = [line.split() for line in module.PYTHON_LOCK.read_text().splitlines()]
    assert all(re.fullmatch(r"[0-9a-f]{64}", line[4]) for line in lines)
    pythons = {line[0]: line[2].rpartition(".")[0] for line in lines if line[1] == "python"}
    assert pythons == dict.fromkeys(module.CONDA_PLATFORMS.values(), module.VERSION)


def test_only_one_setup_runs_at_a_time(module):
    with module.one_at_a_time():
        second = subprocess.run(
            ["flock", "-n", module.ROOT / ".dev" / "setup.lock", "true"], timeout=60
        )
        assert second.returncode == 1
    assert (
        subprocess.run(
            ["flock", "-n", module.ROOT / ".dev" / "setup.lock", "true"], timeout=60
        ).returncode
        == 0
    )


def test_a_checkout_of_another_user_gives_a_one_line_error(
    module: Parts, monkeypatch: pytest.MonkeyPatch
) -> None:
    def denied(path: Path, *_: object, **__: object) -> None:
        raise PermissionError(13, "Permission denied", str(path))

    monkeypatch.setattr(module.Path, "mkdir", denied)
    with (
        pytest.raises(
            module.Stop, match=r"\.dev can't be written: this checkout was set up by another user"
        ),
        module.one_at_a_time(),
    ):
        pass


@pytest.mark.parametrize(
    ("free", "available", "chosen"), [(9, 9, True), (7, 9, False), (9, 7, False)]
)
def test_tests_keep_their_directories_in_memory_by_default_if_there_is_room(
    module: Parts, monkeypatch: pytest.MonkeyPatch, free: int, available: int, chosen: bool
) -> None:
    # Record the current value so that it is restored afterwards.
    monkeypatch.setenv("PYTEST_DEBUG_TEMPROOT", "")
    monkeypatch.delenv("PYTEST_DEBUG_TEMPROOT")
    monkeypatch.setattr(module.os, "geteuid", lambda: 0)
    monkeypatch.setattr(module.os, "setxattr", lambda path, name, value: None)
    monkeypatch.setattr(module.shutil, "disk_usage", lambda path: SimpleNamespace(free=free << 30))
    monkeypatch.setattr(module, "memory_available", lambda: available << 30)
    module.keep_tests_in_memory()
    assert (module.os.environ.get("PYTEST_DEBUG_TEMPROOT") == "/dev/shm") is chosen
    monkeypatch.setenv("PYTEST_DEBUG_TEMPROOT", "/elsewhere")
    module.keep_tests_in_memory()
    assert module.os.environ["PYTEST_DEBUG_TEMPROOT"] == "/elsewhere"


def test_a_tmpfs_without_extended_attributes_is_not_used(
    module: Parts, monkeypatch: pytest.MonkeyPatch
) -> None:
    def none(path: object, name: str, value: bytes) -> None:
        raise OSError(95, "Operation not supported")

    # Record the current value so that it is restored afterwards.
    monkeypatch.setenv("PYTEST_DEBUG_TEMPROOT", "")
    monkeypatch.delenv("PYTEST_DEBUG_TEMPROOT")
    monkeypatch.setattr(module.os, "geteuid", lambda: 0)
    monkeypatch.setattr(module.os, "setxattr", none)
    monkeypatch.setattr(module, "MEMORY_FREE_MIN", 0)
    module.keep_tests_in_memory()
    assert "PYTEST_DEBUG_TEMPROOT" not in module.os.environ


@pytest.mark.parametrize(
    ("command", "packages", "extra"),
    [
        ("demo", "curl glusterfs-client glusterfs-server", ""),
        ("test", "git glusterfs-client glusterfs-server procps", "test"),
        ("check", "", "dev"),
        ("docs", "", ""),
        ("package", "binutils git rpm", "csi"),
        ("bundle", "binutils git", "csi"),
    ],
)
def test_each_command_installs_only_what_it_needs(module, monkeypatch, command, packages, extra):
    installed, extras = [], []
    monkeypatch.delenv("GD2_LONG", raising=False)
    monkeypatch.setattr(module.os, "geteuid", lambda: 0)
    monkeypatch.setattr(module.shutil, "which", lambda name, path=None: {"apt-get": name}.get(name))
    monkeypatch.setattr(module, "apt_install", installed.extend)
    monkeypatch.setattr(module, "ensure_python_packages", lambda _, extra: extras.append(extra))
    for name in ("become", "run", "keep_tests_in_memory"):
        monkeypatch.setattr(module, name, lambda *words, **_: 0)
    module.COMMANDS[command]([])
    assert (installed, extras) == (packages.split(), [extra])


def test_a_release_lists_the_tests_that_have_not_passed_since_the_previous_one(
    module, monkeypatch, capsys
):
    for release in ("1.9.0", "1.10.0"):
        (module.ROOT / "tests/released" / release / "commit").mkdir(parents=True)
    history = {"good": "failed passed skipped", "bad": "passed failed", "unable": "skipped"}
    for test, outcomes in history.items():
        for outcome in outcomes.split():
            module.append(
                module.LONG_TESTS, module.Attempt(test, outcome, "why", "c", "1.10.0", "")
            )
    module.append(module.LONG_TESTS, module.Attempt("old", "passed", "", "b", "1.9.0", ""))
    monkeypatch.setattr(module, "long_tests", lambda: [*history, "old"])
    for name in ("set_up", "become"):
        monkeypatch.setattr(module, name, lambda *words, **_: 0)
    assert module.cmd_release([]) == 0
    assert capsys.readouterr().err.splitlines() == [
        "dev: failed at c: bad (why)",
        "dev: skipped at c: unable (why)",
        "dev: not run since 1.10.0: old",
    ]
