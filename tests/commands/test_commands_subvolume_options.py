"""The values of the nufa and switch xlators must name subvolumes that the volume has."""

import pytest
from create_kit import created, spread

from gd2raft.commands import option_checks
from gd2raft.core.plan import Refused

pytestmark = pytest.mark.fast

LOCAL, PATTERN = "cluster.local-volume-name", "cluster.switch-pattern"
SWITCHES = {LOCAL: "cluster.nufa", PATTERN: "cluster.switch"}


def check(name: str, value: str, *, switch_last: bool = False) -> None:
    first, last = {SWITCHES[name]: "on"}, {name: value}
    if switch_last:
        first, last = last, first
    option_checks.check(created(name="v", bricks=spread(6), replica=3, options=first), last)


@pytest.mark.parametrize("switch_last", [False, True])
@pytest.mark.parametrize(
    ("name", "value"),
    [
        (LOCAL, "node1"),
        (LOCAL, "other-client-0"),
        (PATTERN, "on"),
        (PATTERN, "*.jpg:v-client-0"),
        (PATTERN, "*.jpg:v-replicate-0;*.mpg:v-replicate-1"),
    ],
)
def test_a_wrong_value_is_refused_in_either_order(name: str, value: str, switch_last: bool) -> None:
    with pytest.raises(Refused, match=name) as refused:
        check(name, value, switch_last=switch_last)
    assert "v-replicate-1" in refused.value.hint


@pytest.mark.parametrize(
    ("name", "value"),
    [(LOCAL, "v-replicate-1"), (LOCAL, "v-client-4"), (PATTERN, "*.jpg:v-replicate-0;*")],
)
def test_a_right_value_is_accepted(name: str, value: str) -> None:
    check(name, value)
