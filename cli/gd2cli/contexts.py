"""The contexts that `gd2 login` saves, each with a pool's endpoints, its CA and a credential.

Each context is a directory below ~/.config/gd2/contexts that only its owner can read. It contains
`context.json`, `secret` and, unless the system already trusts the pool, `ca.pem`. The file
`current` beside those directories names the context that applies by default.
"""

import json
import os
import re
from typing import NamedTuple
lazy import shutil
lazy import tempfile
lazy from pathlib import Path

from gd2cli.problems import NOT_FOUND, Problem
from gd2cli.words import WordError

LOCAL = "local"
"""The built-in context, which is the daemon on this machine with the pool's secret."""
NAME = r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}"


class Context(NamedTuple):
    name: str
    endpoints: tuple[str, ...]
    user: str
    insecure: bool = False

    @property
    def secret_file(self) -> Path:
        return _directory(self.name) / "secret"

    @property
    def ca_file(self) -> Path:
        return _directory(self.name) / "ca.pem"


def home() -> Path:
    return Path(_home())


def _home() -> str:
    return os.path.join(os.environ.get("XDG_CONFIG_HOME") or os.path.expanduser("~/.config"), "gd2")


def check_name(name: str) -> None:
    if not re.fullmatch(NAME, name):
        raise WordError(
            f"{name!r} is not a valid context name; use up to 64 letters, digits, dots, hyphens "
            "and underscores"
        )


def _directory(name: str) -> Path:
    check_name(name)
    return home() / "contexts" / name


def names() -> list[str]:
    found = (path.parent.name for path in home().glob("contexts/*/context.json"))
    return sorted(name for name in found if re.fullmatch(NAME, name))


def current() -> str:
    try:  # Every command reads this, so it avoids the import of pathlib.
        with open(f"{_home()}/current", encoding="utf-8-sig", errors="replace") as file:
            return file.read().strip() or LOCAL
    except OSError:
        return LOCAL


def load(name: str) -> Context:
    """Read a saved context, or raise Problem."""
    path = _directory(name) / "context.json"
    try:
        saved = json.loads(path.read_bytes())
        endpoints = tuple(map(str, saved["endpoints"]))
        return Context(name, endpoints, str(saved["user"]), saved.get("insecure") is True)
    except FileNotFoundError:
        raise Problem(
            f"there is no context named {name}",
            exit_code=NOT_FOUND,
            hint="`gd2 context list` shows the contexts, and `gd2 context use local` selects "
            "the daemon on this machine",
        ) from None
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise Problem(
            f"cannot read the context in {path}: {error}",
            hint=f"create it again with `gd2 login {name} --endpoints HOST`",
        ) from None


def save(context: Context, secret: bytes, ca: bytes) -> None:
    """Create or replace a context. `ca` is empty if the system's CAs are enough."""
    described = {key: value for key, value in context._asdict().items() if key != "name"}
    # Without this file, an interrupted save cannot pair one pool's secret with another's address.
    _replace(_directory(context.name) / "context.json", b"")
    _replace(context.secret_file, secret)
    _replace(context.ca_file, ca)
    _replace(_directory(context.name) / "context.json", json.dumps(described, indent=2).encode())


def use(name: str) -> None:
    _replace(home() / "current", b"" if name == LOCAL else f"{name}\n".encode())


def remove(name: str) -> None:
    if name not in names():
        load(name)  # This raises the error for a missing context.
    if current() == name:
        use(LOCAL)
    try:
        shutil.rmtree(_directory(name))
    except OSError as error:
        raise _unwritable(error) from None


def _replace(path: Path, content: bytes) -> None:
    """Replace a private file in one step, or delete it if `content` is empty."""
    try:
        if not content:
            path.unlink(missing_ok=True)
            return
        path.parent.mkdir(0o700, parents=True, exist_ok=True)
        with tempfile.NamedTemporaryFile(dir=path.parent, delete=False) as file:
            file.write(content)
        os.replace(file.name, path)
    except OSError as error:
        raise _unwritable(error) from None


def _unwritable(error: OSError) -> Problem:
    return Problem(
        f"cannot change the saved contexts in {home()}: {error.strerror}",
        hint="check that directory's owner and free space, or set XDG_CONFIG_HOME to another one",
    )
