"""Creates users, and sends requests in their names."""

from collections.abc import Callable
from typing import Any

from rest_kit import HttpAnswer, Rest, make_token

As = Callable[..., HttpAnswer]


def added(rest: Rest, name: str, role: str, volume: str = "") -> As:
    """Create a user, and return a function that sends that user's requests."""
    answer = rest.ask("POST", "/v1/users", {"name": name, "role": role, "volume": volume})
    assert answer.status == 201, answer.body
    return asking(rest, name, answer.json["secret"])


def asking(rest: Rest, name: str, secret: str) -> As:
    def ask(method: str, path: str, body: Any = None) -> HttpAnswer:
        token = make_token(method, path, secret=secret.encode(), iss=name)
        return rest.ask(method, path, body, token=token)

    return ask
