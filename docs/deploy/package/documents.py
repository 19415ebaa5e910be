"""Selects the files of the manual that the wheel carries and that every installation provides.

They keep their places relative to each other, and include the source files that a page links to,
so that all links work without a checkout or a network.
"""

import re
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
INSTALLED = "usr/share/doc/gd2raft"
"""Messages name this directory, so the packages and the bundle all use it."""
PATTERNS = (
    *("README.md", "CHANGELOG.md", "LICENSE", "Vagrantfile", "bench/**/*.md"),
    *(f"docs/**/*.{suffix}" for suffix in ("md", "png", "svg", "json", "cddl", "yaml", "yml")),
    *(f"docs/deploy/**/*.{suffix}" for suffix in ("conf", "j2", "service", "toml")),
    *("docs/*.txt", "docs/deploy/Containerfile", "docs/deploy/package/logrotate/*"),
)


def _linked(page: Path) -> Iterator[Path]:
    """Yield the files that a page links to, and the sources in the directories that it links to."""
    for target in re.findall(r"\]\((?!https?:)([^)#]+)", page.read_text(encoding="utf-8")):
        path = (page.parent / target).resolve()
        yield from [path] if path.is_file() else [*path.glob("**/*.py"), *path.glob("*.toml")]


def files() -> list[Path]:
    """Return the paths, relative to the checkout."""
    own = {path for pattern in PATTERNS for path in ROOT.glob(pattern)}
    linked = {path for page in own if page.suffix == ".md" for path in _linked(page)}
    return sorted(path.relative_to(ROOT) for path in own | linked)
