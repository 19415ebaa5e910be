"""Kept copies over REST: the replies are as described, and roles and bad requests are checked."""

from typing import Any

import pytest
from rest_kit import Rest
from users_kit import added
from volumes_kit import V1, code_of, good, started

pytestmark = pytest.mark.fast

PATH, ROUTE = f"{V1}/kept", "/v1/volumes/{volume}/kept"


def test_the_replies_are_as_described(rest: Rest) -> None:
    started(rest)
    assert good(rest, "GET", PATH, ROUTE)["items"] == []
    assert good(rest, "POST", f"{PATH}/purge", f"{ROUTE}/purge", {"all": True})["count"] == 0
    assert code_of(rest, "GET", f"{PATH}/restore") == (404, "kept-not-found")
    body = {"id": "0123456789ab", "to": "//a/./b"}
    good(rest, "POST", f"{PATH}/restore", f"{ROUTE}/restore", body, 202)
    assert good(rest, "GET", f"{PATH}/restore", f"{ROUTE}/restore")["state"] == "running"
    assert code_of(rest, "POST", f"{PATH}/restore", body) == (409, "restore-running")


@pytest.mark.parametrize(
    ("route", "body", "code"),
    [
        ("purge", {}, "bad-parameter"),
        ("purge", {"all": True, "ids": ["a"]}, "bad-parameter"),
        ("purge", {"ids": ["a"]}, "kept-not-found"),
        ("restore", {"id": "a", "to": "relative"}, "bad-path"),
        ("restore", {"id": "a", "to": "/a/../../etc"}, "bad-path"),
        ("restore", {"id": "a", "to": "/./.glusterfs/x"}, "bad-path"),
        ("restore", {"id": "a", "to": "/" + "x" * 256}, "bad-path"),
        ("restore", {"id": "a", "source": "node1:/no/brick"}, "brick-not-found"),
    ],
)
def test_a_bad_request_is_refused(rest: Rest, route: str, body: dict[str, Any], code: str) -> None:
    started(rest)
    assert code_of(rest, "POST", f"{PATH}/{route}", body)[1] == code


def test_only_an_admin_of_the_volume_restores_and_purges(rest: Rest) -> None:
    started(rest)
    operator, own = added(rest, "operator", "operator"), added(rest, "own", "admin", "v1")
    assert operator("GET", PATH, None).status == 200
    for route, body, status in (("purge", {"all": True}, 200), ("restore", {"id": "a"}, 202)):
        assert operator("POST", f"{PATH}/{route}", body).status == 403
        assert own("POST", f"/v1/volumes/v2/kept/{route}", body).status == 403
        assert own("POST", f"{PATH}/{route}", body).status == status
    assert own("GET", "/v1/volumes/v2/kept", None).status == 403
