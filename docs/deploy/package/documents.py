"""Selects the files of the manual that the wheel carries and that every installation provides.

They keep their places relative to each other, so that the links between the pages work.
"""

from __future__ import annotations

from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
INSTALLED = "usr/share/doc/gd2raft"
"""Messages name this directory, so the packages and the bundle all use it."""
PATTERNS = (
    *("README.md", "CHANGELOG.md", "LICENSE", "Vagrantfile", "bench/RESULTS.md"),
    *(f"docs/**/*.{suffix}" for suffix in ("md", "png", "svg", "json", "cddl", "yaml", "yml")),
    *(f"docs/deploy/**/*.{suffix}" for suffix in ("conf", "j2", "service", "toml")),
    *("docs/*.txt", "docs/deploy/Containerfile", "docs/deploy/package/logrotate/*"),
)


def files() -> list[Path]:
    """Return the paths, relative to the checkout."""
    return sorted({path.relative_to(ROOT) for pattern in PATTERNS for path in ROOT.glob(pattern)})
