"""A self-heal daemon that hangs is restarted."""

import asyncio
import signal
import socket
from pathlib import Path
from unittest.mock import Mock

import pytest

from gd2raft.daemon.feature_context import DaemonFeatureContext
from gd2raft.healing import passes


@pytest.mark.parametrize("listens", [True, False])
def test_only_a_daemon_that_accepts_the_request_and_stays_silent_is_killed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, listens: bool
) -> None:
    monkeypatch.setattr(passes, "HANGS_S", 0.2)
    monkeypatch.chdir(tmp_path)  # The full path may be too long for a socket.
    processes, volume = Mock(), Mock(kind="replicate")
    processes.socket_of.return_value = "shd.socket"
    volume.name = "v"
    directories = {"state_dir": tmp_path, "glusterd_workdir": tmp_path}
    context = DaemonFeatureContext(
        Mock(), links=Mock(), processes=processes, mounts=Mock(), services=(), **directories
    )
    with socket.socket(socket.AF_UNIX) as daemon:
        if listens:
            daemon.bind("shd.socket")
            daemon.listen()
        assert not asyncio.run(passes.start_here(context, volume, 0))
    signalled = [call.args for call in processes.signal.call_args_list]
    assert signalled == ([("shd/v", signal.SIGKILL)] if listens else [])
