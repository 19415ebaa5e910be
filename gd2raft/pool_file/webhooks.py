"""The `webhooks` section."""

import itertools
from collections.abc import Iterator
from typing import Annotated, Literal

from gd2raft.commands.webhook_add import WebhookAdd, check_url
from gd2raft.commands.webhook_remove import WebhookRemove
from gd2raft.core import model
from gd2raft.core.monitoring.events.webhooks import WEBHOOKS, Webhook, without_secrets
from gd2raft.core.plan import View
from gd2raft.core.pool_file import Action, Entry, Invalid, PoolSection, described, located
from gd2raft.core.security.secret_options import HIDDEN

HIDDEN_PATH = f"/{HIDDEN}"


class WebhookEntry(Entry, frozen=True, kw_only=True):
    secret: Annotated[str | None, described("Signs a token for each event. Use !file or !env.")] = (
        None
    )
    token: Annotated[str | None, described("Sent as the bearer token. Use !file or !env.")] = None
    ca: Annotated[str | None, described("The PEM certificates to trust for this URL.")] = None
    state: Annotated[Literal["present", "absent"], described("absent removes it.")] = "present"


Webhooks = list[str] | dict[str, WebhookEntry]


def _actions(view: View, wanted: Webhooks) -> Iterator[Action]:
    for index, url in enumerate(wanted):
        key, entry = (index, WebhookEntry()) if isinstance(wanted, list) else (url, wanted[url])
        with located(key):
            if HIDDEN_PATH in url:
                _check_unchanged(_as_shown(view).get(url), entry)
                continue
            check_url(url)
            old = model.read(view.reader, WEBHOOKS + url, Webhook)
            absent = entry.state == "absent"
            if old and (absent or _needs_replacing(old, entry)):
                what = f"{'removes' if absent else 'replaces'} webhook {url}"
                yield Action(WebhookRemove(url=url), ("webhook", "remove", url), (key,), what)
            if not absent and view.reader.get(WEBHOOKS + url) is None:
                yield _addition(key, url, entry, old.ca if old else "")


def _check_unchanged(old: Webhook | None, entry: WebhookEntry) -> None:
    """Refuse an entry with a hidden URL, unless it describes a webhook exactly as it is stored."""
    if old is None or entry.state == "absent" or _needs_replacing(old, entry):
        raise Invalid(
            "`gd2 spec` has hidden a part of this URL, so the webhook cannot be added or changed",
            hint="write the whole URL, which `gd2 webhook list` shows, or remove the entry",
        )


def _needs_replacing(old: Webhook, entry: WebhookEntry) -> bool:
    """Compare the settings that the file gives. A stored secret is never copied into a plan."""
    same_ca = entry.ca is None or entry.ca.strip() == old.ca.strip()
    if same_ca and entry.secret in (None, old.secret) and entry.token in (None, old.token):
        return False
    if (old.secret or old.token) and entry.secret is None and entry.token is None:
        raise Invalid(
            "changing ca replaces the webhook, which would lose its secret or token",
            hint="also give the secret or token, with !file or !env",
        )
    return True


def _addition(key: str | int, url: str, entry: WebhookEntry, old_ca: str) -> Action:
    ca = old_ca if entry.ca is None else entry.ca
    request = WebhookAdd(url=url, secret=entry.secret or "", token=entry.token or "", ca=ca)
    arguments = ["webhook", "add", url]
    arguments += ["secret", "-"] if entry.secret else ["token", "-"] if entry.token else []
    return Action(request, (*arguments, *(("ca", "FILE") if ca else ())), (key,))


def _as_shown(view: View) -> dict[str, Webhook]:
    """Return the webhooks by their URLs without the path and the query, which may be secret."""
    found: dict[str, Webhook] = {}
    for hook in model.read_all(view.glance.reader, WEBHOOKS, Webhook):
        origin = without_secrets(hook.url)
        shown = hook.url if hook.url in (origin, f"{origin}/") else origin + HIDDEN_PATH
        numbered = (f"{shown}{number}" for number in itertools.count(2))
        found[next(url for url in itertools.chain([shown], numbered) if url not in found)] = hook
    return found


def _export(view: View) -> Webhooks:
    found = {url: WebhookEntry(ca=hook.ca or None) for url, hook in _as_shown(view).items()}
    return found if any(entry.ca for entry in found.values()) else list(found)


SECTION = PoolSection(
    key="webhooks",
    type=Webhooks,
    summary="The URLs that receive events, either in a list or as keys with their settings.",
    export=_export,
    actions=_actions,
    role="admin",
)
