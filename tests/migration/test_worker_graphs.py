"""The worker's graphs have the options on which a move relies, whatever the clients have."""

import re

import pytest

from gd2raft.migration.volfiles import Volfile

pytestmark = pytest.mark.fast

VOLFILE = """\
volume v-client-0
    type protocol/client
end-volume
volume v-set-0
    type cluster/{kind}
    option {key} {value}
    subvolumes v-client-0
end-volume
volume v-dht
    type cluster/distribute
    subvolumes v-set-0
end-volume
"""


@pytest.mark.parametrize(
    ("kind", "key", "of_clients", "of_worker"),
    [
        ("replicate", "data-self-heal", "on", "off"),
        ("replicate", "metadata-self-heal", "on", "off"),
        ("replicate", "entry-self-heal", "on", "off"),
        ("replicate", "optimistic-change-log", "off", "on"),
        ("replicate", "quorum-type", "auto", "auto"),
        ("disperse", "other-eager-lock", "on", "off"),
        ("disperse", "background-heals", "8", "0"),
    ],
)
def test_a_graph_does_not_heal_or_delay_marks_and_keeps_the_quorum(
    kind, key, of_clients, of_worker
):
    volfile = Volfile(VOLFILE.format(kind=kind, key=key, value=of_clients))
    for graph in (volfile.set_graph("v-set-0"), volfile.volume_graph()):
        assert re.findall(rf"option {key} (\S+)", graph) == [of_worker]
