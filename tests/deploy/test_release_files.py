"""What accompanies the packages: the manual, the list of libraries, checksums and the audit."""

import ast
import json
import os
import platform
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import tomllib
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from importlib.metadata import metadata, packages_distributions, version
from pathlib import Path

import pytest

from gd2raft.core.findings import catalog

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "docs/deploy/package"))

import bill_of_materials  # noqa: E402
import building  # noqa: E402
import checksums  # noqa: E402
import documents  # noqa: E402
import file_tree  # noqa: E402
import wheels  # noqa: E402

INSTALLED = set(documents.files())
DEADLINE_S = 280.0
PYTHON, OPENSSL = "https://github.com/python/cpython.git", "https://github.com/openssl/openssl.git"


def locked() -> dict[str, str]:
    """Return the bundled versions. This needs packages that the first tier does not install."""
    return dict(re.findall(r"^([\w.-]+)==(\S+)", wheels.bundled_requirements(), re.M))


def run(*words: str | Path, cwd: Path = ROOT, **variables: str) -> subprocess.CompletedProcess[str]:
    env = os.environ | variables
    return subprocess.run(
        words, cwd=cwd, env=env, capture_output=True, text=True, timeout=DEADLINE_S
    )


@pytest.mark.fast
def test_every_link_works_in_the_installed_manual() -> None:
    pages = [path for path in INSTALLED if path.suffix == ".md"]
    present = INSTALLED | {parent for path in INSTALLED for parent in path.parents}
    broken = [
        f"{page}: {target}"
        for page in pages
        for target in re.findall(r"\]\((?!https?:)([^)#]+)", (ROOT / page).read_text())
        if Path(os.path.normpath(page.parent / target)) not in present
    ]
    assert len(pages) > 100 and broken == []
    assert Path("docs/deploy/kubernetes/driver.yaml") in INSTALLED


def messages(source: str) -> Iterator[str]:
    """Yield the string literals of a module, except its docstrings."""
    nodes = list(ast.walk(ast.parse(source)))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    return (str(n.value) for n in nodes if isinstance(n, ast.Constant) and n not in docstrings)


@pytest.mark.fast
def test_messages_name_pages_by_their_installed_paths() -> None:
    sources = (p.read_text() for name in ("gd2raft", "cli") for p in (ROOT / name).rglob("*.py"))
    texts = [text for source in sources if "docs/" in source for text in messages(source)]
    texts += [code.do for code in catalog().values()]
    texts.append((ROOT / "docs/deploy/package/debian/postrm").read_text())
    # The links in a code's meaning are for the reference. The REST API removes them.
    named = {path for text in texts for path in re.findall(r"[\w./-]*docs/[\w./-]+\.md", text)}
    named |= {code.name for code in catalog().values() if ".md" in code.do and "](" in code.do}
    assert len(named) >= 3
    assert named - {f"/{documents.INSTALLED}/{path}" for path in INSTALLED} == set()


@pytest.fixture
def keyring(monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """A new key in its own directory, whose path is short enough for the agent's sockets."""
    with tempfile.TemporaryDirectory(prefix="gd2-gpg-") as home:
        monkeypatch.setenv("GNUPGHOME", home)
        try:
            made = run("gpg", "--batch", "--passphrase=", "--quick-generate-key", "test", "ed25519")
            assert made.returncode == 0, made.stderr
            yield "test"
        finally:
            run("gpgconf", "--kill", "gpg-agent")


@pytest.mark.system
def test_the_signed_checksums_cover_the_packages_and_the_list_of_libraries(
    tmp_path: Path, keyring: str
) -> None:
    package = tmp_path / f"gd2raft_{version('gd2raft')}_amd64.deb"
    for file in (package, tmp_path / "gd2raft_0.9.0_amd64.deb"):
        file.write_text(file.name)
    verify = ("gpg", "--verify", checksums.SIGNATURE, checksums.SUMS)
    with building.alone():
        tree = file_tree.foundation(file_tree.PACKAGE_HOME, platform.machine())
    document = (tree / file_tree.BILL_OF_MATERIALS).read_bytes()
    listing, listed = checksums.write(tmp_path, document, keyring)
    assert listed == package.name
    libraries = json.loads((tmp_path / listing).read_text())["components"]
    versions = {each["name"]: each["version"] for each in libraries}
    assert versions.items() >= locked().items() and "pip" in versions
    script = (
        "import platform, ssl; print(platform.python_version(), ssl.OPENSSL_VERSION.split()[1])"
    )
    carried = run(tree / "bin/python3", "-B", "-c", script).stdout.split()
    assert [versions["python"], versions["openssl"]] == carried
    assert "GPL" not in json.dumps([each["licenses"] for each in libraries])
    assert run(*verify, cwd=tmp_path).returncode == 0
    assert run("sha256sum", "--check", checksums.SUMS, cwd=tmp_path).returncode == 0
    package.write_text("changed")
    assert run("sha256sum", "--check", checksums.SUMS, cwd=tmp_path).returncode == 1

    checksums.write(tmp_path, document)
    assert not (tmp_path / checksums.SIGNATURE).exists(), "the old signature is removed"
    refused = run(ROOT / "dev", "package", "--sign", "nobody")
    assert refused.returncode == 1 and "has no secret key nobody" in refused.stderr


class Database(BaseHTTPRequestHandler):
    """Answers as OSV does. The path selects the answer."""

    asked: dict[str, str] = {}

    def do_POST(self) -> None:
        query = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.asked[query["package"]["name"]] = query["version"]
        ranges = [{"type": "ECOSYSTEM", "events": [{"introduced": "0"}, {"fixed": "99.0"}]}]
        fault = {"id": "TEST-1", "affected": [{"package": query["package"], "ranges": ranges}]}
        name, tag = query["package"]["name"], query["version"]
        affected = self.path == "/vulnerable" and name in ("jinja2", OPENSSL)
        if tag in ("v3.11.0", "openssl-3.0.0"):
            affected = self.path != "/only-pypi"
        body = json.dumps({"vulns": [fault]} if affected else {})
        self.send_response(503 if self.path == "/failing" else 200)
        self.end_headers()
        self.wfile.write(b"<p>Log in first" if self.path == "/portal" else body.encode())

    def log_message(self, format: str, *arguments: object) -> None:
        pass


@pytest.fixture
def database() -> Iterator[str]:
    with HTTPServer(("127.0.0.1", 0), Database) as server:
        threading.Thread(target=server.serve_forever).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def audit(url: str) -> subprocess.CompletedProcess[str]:
    return run(ROOT / "dev", "audit", "--database", url, no_proxy="127.0.0.1")


@pytest.mark.system
def test_the_audit_tells_clean_and_vulnerable_and_unchecked_apart(database: str) -> None:
    clean = audit(f"{database}/clean")
    assert clean.returncode == 0 and f"affect 0 of {len(locked()) + 2}" in clean.stdout, (
        clean.stderr
    )
    assert Database.asked.pop(PYTHON).startswith("v3.15.")
    openssl = Database.asked.pop(OPENSSL).removeprefix("openssl-")
    assert f" openssl {openssl} " in (ROOT / "docs/deploy/package/python.lock").read_text()
    assert Database.asked == locked()
    partial = audit(f"{database}/only-pypi")
    assert partial.returncode == 3 and "OPENSSL WERE NOT CHECKED" in partial.stderr
    found = audit(f"{database}/vulnerable")
    assert found.returncode == 1
    assert f"jinja2 {locked()['jinja2']}: TEST-1, fixed in 99.0" in found.stdout
    assert f"openssl {openssl}: TEST-1" in found.stdout
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        refusing = f"http://127.0.0.1:{closed.getsockname()[1]}/"
        for url in (refusing, f"{database}/failing", f"{database}/portal"):
            failed = audit(url)
            assert (failed.returncode, failed.stdout) == (3, "")
            assert "NOTHING WAS CHECKED" in failed.stderr and url in failed.stderr
            assert "Traceback" not in failed.stderr


@pytest.mark.long
@pytest.mark.timeout(900)
def test_two_checkouts_build_the_same_debian_package(tmp_path: Path) -> None:
    """The copy has other times, modes and paths, and builds its own wheels."""
    first = run(ROOT / "dev", "package", tmp_path / "first.deb")
    assert first.returncode == 0, first.stderr
    copy = tmp_path / "another checkout"
    listing = run("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").stdout
    for name in filter(None, listing.split("\0")):
        (copy / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(ROOT / name, copy / name)
    assert run("dpkg-deb", "--extract", "first.deb", "first", cwd=tmp_path).returncode == 0
    # A cache that is newer than the commit would hide this difference.
    link = tmp_path / "first/usr/lib/gd2raft/bin/python"
    assert link.is_symlink() and link.lstat().st_mtime == file_tree.CACHED_TIME
    # The package contains the record of the long tests, which has grown since the first build.
    record = "bench/results/long-tests.jsonl"
    shutil.copyfile(tmp_path / "first/usr/share/doc/gd2raft" / record, copy / record)
    shutil.copytree(wheels.DOWNLOADS, copy / ".dev/downloads")
    build = 'umask 077 && exec "$0" docs/deploy/package/debian.py ../second.deb'
    repository = run("git", "rev-parse", "--absolute-git-dir").stdout.strip()
    second = run("sh", "-c", build, sys.executable, cwd=copy, GIT_DIR=repository, TZ="XXX-9")
    assert second.returncode == 0, second.stderr
    compared = run("cmp", "first.deb", "second.deb", cwd=tmp_path)
    assert compared.returncode == 0, compared.stdout


@pytest.mark.system
def test_every_bundled_library_is_listed_with_a_licence() -> None:
    found = {name: bill_of_materials.licences(metadata(name)) for name in locked()}
    assert [name for name, licences in found.items() if not licences] == []
    assert found["requests"] == [{"expression": "Apache-2.0"}]


def test_pip_gets_every_library_that_the_build_of_a_wheel_imports() -> None:
    script = (
        "import sys; before = set(sys.modules); import documents, manual; manual.files()"
        "; print(*set(sys.modules) - before)"
    )
    directory = Path(documents.__file__).parent
    modules = subprocess.check_output(
        [sys.executable, "-c", script], cwd=directory, text=True
    ).split()
    owners = packages_distributions()
    imported = {name for module in modules for name in owners.get(module, ())}
    imported -= {"gd2raft", "typing_extensions"}  # msgspec uses the latter only if it is installed.
    requirements = tomllib.loads((ROOT / "pyproject.toml").read_text())["build-system"]["requires"]
    assert "click" in imported
    assert imported <= {re.split("[=<>]", each)[0] for each in requirements}
