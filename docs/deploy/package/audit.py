"""Looks up the bundled versions of our libraries in the OSV database, with pip-audit.

    .venv/bin/python docs/deploy/package/audit.py PIP_AUDIT [URL]

pip-audit exits with 1 both for a vulnerability and for a failure, so only its report is trusted.
"""

import json
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import bundle

DATABASE = "https://api.osv.dev/v1/query"
REQUEST_S = 20
CLEAN, VULNERABLE, NOT_CHECKED = 0, 1, 3


class NotChecked(Exception):
    """pip-audit wrote no report. The message is its last error."""


def report(program: str, database: str) -> list[dict[str, Any]]:
    """Return pip-audit's entry for each bundled library. Raises NotChecked."""
    with tempfile.TemporaryDirectory(prefix="gd2-audit-") as directory:
        pinned = Path(directory, "requirements.txt")
        pinned.write_text(bundle.bundled_requirements())
        words = [program, f"--requirement={pinned}", "--disable-pip", "--strict", "--format=json"]
        words += ["--vulnerability-service=osv", f"--osv-url={database}", f"--timeout={REQUEST_S}"]
        words += [f"--cache-dir={directory}/cache", "--progress-spinner=off"]
        done = subprocess.run(words, capture_output=True, text=True, timeout=bundle.BUILD_S)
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
    affected = [library for library in libraries if library["vulns"]]
    for library in affected:
        for fault in library["vulns"]:
            fixed = ", ".join(fault["fix_versions"]) or "no version yet"
            print(f"{library['name']} {library['version']}: {fault['id']}, fixed in {fixed}")
    print(f"audit: known vulnerabilities affect {len(affected)} of {len(libraries)} libraries")
    if affected:
        print("audit: upgrade each with `./dev lock -P NAME`, and build the packages again")
    return VULNERABLE if affected else CLEAN


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
