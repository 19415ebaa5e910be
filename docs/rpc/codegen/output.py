"""Writes generated files or compares them with the existing ones, without interpreting them."""

from collections.abc import Mapping
from pathlib import Path


def differing(directory: Path, files: Mapping[str, str]) -> list[str]:
    """Return the names of the files that are missing or have different contents."""
    return sorted(name for name, text in files.items() if _read(directory / name) != text)


def write(directory: Path, files: Mapping[str, str]) -> list[str]:
    """Write the files that differ, and return their names."""
    changed = differing(directory, files)
    for name in changed:
        path = directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(files[name])
    return changed


def _read(path: Path) -> str | None:
    try:
        return path.read_text()
    except FileNotFoundError:
        return None
