"""A started volume, and checks of replies, for tests of the REST API."""

from typing import Any

from openapi_kit import check, document_of
from rest_kit import HttpAnswer, Rest

V1 = "/v1/volumes/v1"


def started(rest: Rest) -> dict[str, Any]:
    volume: dict[str, Any] = rest.create("v1", "/b1", "/b2", "/b3", replica=3, force=True).json
    rest.ask("POST", f"{V1}/start")
    return volume


def bricks_of(volume: dict[str, Any]) -> list[dict[str, Any]]:
    return [b for s in volume["subvols"] for b in s["bricks"]]


def good(
    rest: Rest, method: str, path: str, template: str, body: Any = None, status: int = 200
) -> Any:
    answer: HttpAnswer = rest.ask(method, path, body)
    assert answer.status == status, answer.body
    check(document_of(rest), method, template, answer)
    return answer.json


def code_of(rest: Rest, method: str, path: str, body: Any = None) -> tuple[int, str]:
    answer = rest.ask(method, path, body)
    return answer.status, answer.error["fields"]["code"]
