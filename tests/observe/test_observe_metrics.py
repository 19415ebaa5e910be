"""The metrics of RPC traffic and of the process are valid, and keep their released names."""

import pytest
from prometheus_client.parser import text_string_to_metric_families

from gd2raft.daemon.monitoring.usage_metrics import usage
from gd2raft.rpc.traffic import Traffic

pytestmark = pytest.mark.fast


def test_usage_has_the_traffic_of_each_method_and_the_figures_of_the_process() -> None:
    traffic = Traffic()
    traffic.sent("ping", 10)
    traffic.sent("ping", 5)
    traffic.received("ping", 7)
    samples = [s for f in text_string_to_metric_families(usage(traffic)) for s in f.samples]
    assert {(s.name, s.labels["direction"]): s.value for s in samples if s.labels} == {
        ("gd2raft_rpc_frames_total", "out"): 2,
        ("gd2raft_rpc_frames_total", "in"): 1,
        ("gd2raft_rpc_bytes_total", "out"): 15,
        ("gd2raft_rpc_bytes_total", "in"): 7,
    }
    assert {s.name for s in samples if not s.labels and s.value > 0} == {
        "gd2raft_process_cpu_seconds_total",
        "gd2raft_process_start_time_seconds",
        "gd2raft_process_virtual_memory_bytes",
        "gd2raft_process_resident_memory_bytes",
        "gd2raft_process_open_fds",
        "gd2raft_process_max_fds",
    }
