"""The child process that issues certificates."""

import pytest

from gd2raft.certificates.issuing import CannotIssue, Issuer
from gd2raft.certificates.orders import Order

ORDER = Order("pool", "peers", ("key",), "peer")


def test_one_process_handles_several_orders_and_reports_why_one_fails() -> None:
    issuer = Issuer(stays_s=600)
    first, process = issuer.fill(ORDER), issuer.process
    assert issuer.fill(ORDER).key != first.key and issuer.process is process
    with pytest.raises(CannotIssue, match="PEM"):
        issuer.fill(ORDER._replace(key="no key"))
    assert issuer.process is None


def test_the_process_exits_when_no_order_follows() -> None:
    issuer = Issuer(stays_s=0.1)
    issuer.fill(ORDER)
    process = issuer.process
    assert process is None or process.wait(30) is not None
