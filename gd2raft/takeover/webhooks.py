"""Converts the webhooks of glustereventsd, which `gluster-eventsapi` keeps the same on all peers."""

import os
from pathlib import Path

import msgspec

from gd2raft.commands.webhook_add import WebhookAdd
from gd2raft.core import model
from gd2raft.core.monitoring.events.webhooks import WEBHOOKS, without_secrets
from gd2raft.core.plan import Refused

FILE = Path("events") / "webhooks.json"


class _Entry(msgspec.Struct):
    token: str | None = None
    secret: str | None = None


def records(workdir: Path) -> tuple[dict[str, model.Record], list[str]]:
    """Return the webhooks' records by key, and a warning for each one that cannot be imported."""
    file = workdir / FILE
    try:
        data = file.read_bytes().strip() or b"{}"
        entries = msgspec.json.decode(data, type=dict[str, _Entry | str | None])
    except FileNotFoundError:
        return {}, []
    except (OSError, ValueError, RecursionError, msgspec.MsgspecError) as error:
        return {}, [f"cannot read {file}: {error}; add its webhooks with `gd2 webhook add`"]
    found: dict[str, model.Record] = {}
    warnings = []
    for url, entry in entries.items():
        try:
            request = _request(file.parent, url, entry)
            request.check_body()
            found[WEBHOOKS + url] = request.webhook()
        except (Refused, OSError, ValueError) as error:
            warnings.append(f"webhook {without_secrets(url)} was not imported: {error}")
    return found, warnings


def _request(directory: Path, url: str, entry: _Entry | str | None) -> WebhookAdd:
    """Build the request. Early versions of the file hold only a token for each URL."""
    given = entry if isinstance(entry, _Entry) else _Entry(token=entry)
    # glustereventsd saves the certificate of a self-signed receiver under this name.
    saved = directory / url.replace("/", "_").strip()
    ca = saved.read_text() if os.path.isfile(saved) else ""
    return WebhookAdd(url=url, token=given.token or "", secret=given.secret or "", ca=ca)
