"""Programs branch on the symbolic codes of errors, so no released code may disappear."""

import pytest
from promises import error_codes
from releases import ever_listed

pytestmark = pytest.mark.fast


def test_every_released_error_code_is_still_in_use() -> None:
    released = ever_listed("errors.txt")
    assert len(released) > 150
    assert released - set(error_codes()) == set()
