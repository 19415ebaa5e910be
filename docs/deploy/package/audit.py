"""Looks up the carried Python, its OpenSSL and the bundled libraries in the OSV database.

    .venv/bin/python docs/deploy/package/audit.py PIP_AUDIT [URL]

pip-audit looks up the libraries. It exits with 1 both for a vulnerability and for a failure, so only
its report is trusted. OSV does not list conda packages, so Python and OpenSSL are looked up by the
tags of their repositories.
"""

import http.client
import json
import subprocess
import sys
import tempfile
import urllib.request
from pathlib import Path
from typing import Any, NamedTuple

import wheels

DATABASE = "https://api.osv.dev/v1/query"
REQUEST_S = 20
CLEAN, VULNERABLE, NOT_CHECKED = 0, 1, 3


class Source(NamedTuple):
    """Where a conda package comes from. OSV knows vulnerabilities of `vulnerable_version`."""

    repository: str
    tag_prefix: str
    vulnerable_version: str


SOURCES = {
    "python": Source("https://github.com/python/cpython.git", "v", "3.11.0"),
    "openssl": Source("https://github.com/openssl/openssl.git", "openssl-", "3.0.0"),
}


class NotChecked(Exception):
    """The database gave no usable answer. The message is the last error."""


def faults_of(source: Source, version: str, database: str) -> list[str]:
    """Return the ids of the vulnerabilities of that release. Raises NotChecked."""
    package = {"name": source.repository, "ecosystem": "GIT"}
    query = json.dumps({"package": package, "version": source.tag_prefix + version}).encode()
    request = urllib.request.Request(database, query, {"Content-Type": "application/json"})
    try:
        with urllib.request.urlopen(request, timeout=REQUEST_S) as response:
            return [fault["id"] for fault in json.load(response).get("vulns", [])]
    except (OSError, ValueError, http.client.HTTPException) as error:
        raise NotChecked(str(error)) from None


def native_report(database: str) -> list[dict[str, Any]]:
    """Return entries like pip-audit's for the locked Python and OpenSSL. Raises NotChecked."""
    lines = Path(__file__).with_name("python.lock").read_text().splitlines()
    entries = []
    for name, version in sorted({tuple(line.split()[1:3]) for line in lines}):
        if source := SOURCES.get(name):
            # A database that does not know the repository would report every version as clean.
            if not faults_of(source, source.vulnerable_version, database):
                raise NotChecked(f"it knows no vulnerability of {name} {source.vulnerable_version}")
            ids = faults_of(source, version, database)
            faults = [{"id": each, "fix_versions": []} for each in ids]
            entries.append({"name": name, "version": version, "vulns": faults})
    return entries


def report(program: str, database: str) -> list[dict[str, Any]]:
    """Return pip-audit's entry for each bundled library. Raises NotChecked."""
    with tempfile.TemporaryDirectory(prefix="gd2-audit-") as directory:
        pinned = Path(directory, "requirements.txt")
        pinned.write_text(wheels.bundled_requirements())
        words = [program, f"--requirement={pinned}", "--disable-pip", "--strict", "--format=json"]
        words += ["--vulnerability-service=osv", f"--osv-url={database}", f"--timeout={REQUEST_S}"]
        words += [f"--cache-dir={directory}/cache", "--progress-spinner=off"]
        done = subprocess.run(words, capture_output=True, text=True, timeout=wheels.BUILD_S)
    try:
        return list(json.loads(done.stdout)["dependencies"])
    except ValueError:
        raise NotChecked(done.stderr.strip().rpartition("\n")[2]) from None


def main(program: str, database: str = DATABASE) -> int:
    try:
        libraries = report(program, database)
    except NotChecked as error:
        print(
            f"audit: NOTHING WAS CHECKED. The vulnerability database at {database} cannot be "
            "reached, or gave no usable answer. Run the command on a machine that reaches it, set "
            f"HTTPS_PROXY, or name a mirror with --database URL.\naudit: pip-audit reported: {error}",
            file=sys.stderr,
        )
        return NOT_CHECKED
    is_complete = True
    try:
        libraries += native_report(database)
    except NotChecked as error:
        is_complete = False
        print(
            f"audit: PYTHON AND OPENSSL WERE NOT CHECKED with the database at {database}: {error}. "
            "Compare their versions in docs/deploy/package/python.lock with their own advisories.",
            file=sys.stderr,
        )
    affected = [library for library in libraries if library["vulns"]]
    for library in affected:
        for fault in library["vulns"]:
            fixed = ", ".join(fault["fix_versions"])
            advice = f"fixed in {fixed}" if fixed else "see the advisory for a fix"
            print(f"{library['name']} {library['version']}: {fault['id']}, {advice}")
    print(f"audit: known vulnerabilities affect {len(affected)} of {len(libraries)} libraries")
    if affected:
        print("audit: upgrade a library with `./dev lock -P NAME`, or Python with `./dev lock -U`")
        return VULNERABLE
    return CLEAN if is_complete else NOT_CHECKED


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
