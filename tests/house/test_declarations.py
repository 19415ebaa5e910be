"""Every route declares whether it changes anything, and every free text what it can reach."""

import asyncio
from pathlib import Path
from unittest.mock import MagicMock

import pytest

from gd2raft.core.options.options import TEXTS
from gd2raft.core.security.option_reach import OPTION_REACH, SECRET_OPTIONS, reach_of_option
from gd2raft.daemon.registry import registry
from gd2raft.features.georep.commands.settings import SETTINGS
from gd2raft.rest.routes import Endpoint
from gd2raft.rest.server import RestServer
from gd2raft.rest.v1 import permissions
from gd2volgen.tables import option_table

pytestmark = pytest.mark.fast
OPTIONS = option_table().options


@pytest.fixture(scope="module")
def endpoints() -> tuple[Endpoint, ...]:
    async def of_server() -> tuple[Endpoint, ...]:
        server = RestServer(MagicMock(), registry().endpoints)
        await server.start()
        await server.close()
        return server.endpoints

    return asyncio.run(of_server())


def test_every_route_declares_whether_it_changes_anything(endpoints: tuple[Endpoint, ...]) -> None:
    undeclared = [each.name for each in endpoints if each.changes is None]
    assert undeclared == [], "replace @ROUTES.add with @ROUTES.read or @ROUTES.change"


def test_no_route_that_changes_anything_admits_a_viewer(endpoints: tuple[Endpoint, ...]) -> None:
    assert [e.name for e in endpoints if e.changes and (e.least_role == "viewer" or e.public)] == []


def test_every_text_that_a_restricted_user_can_send_declares_its_reach(
    endpoints: tuple[Endpoint, ...],
) -> None:
    undeclared = [
        f"{endpoint.name}: {name}"
        for endpoint in filter(permissions.is_open_to_restricted, endpoints)
        for name, declaration in (
            *permissions.url_inputs(endpoint).items(),
            *((each.name, each.declaration) for each in permissions.body_inputs(endpoint)),
        )
        if declaration is None
    ]
    assert undeclared == [], (
        "annotate a request field with VolumeText or reaches(...) from core/security/inputs.py, "
        'give a Parameter a reach, give the route a path_reach, or give it scope="pool"'
    )


def test_every_volume_option_that_takes_free_text_declares_its_reach() -> None:
    free = {name for name, option in OPTIONS.items() if option.type in TEXTS and not option.values}
    assert free - OPTION_REACH.keys() == set(), "add it to core/security/option_reach.py"
    assert {*OPTION_REACH, *SECRET_OPTIONS} <= OPTIONS.keys()


def test_no_option_that_names_a_file_on_a_peer_is_declared_to_stay_in_the_volume() -> None:
    paths = [name for name, option in OPTIONS.items() if option.type == "path"]
    assert {reach_of_option(name) for name in (*paths, *SECRET_OPTIONS)} == {"path", "key"}


def test_every_setting_of_geo_replication_declares_its_reach() -> None:
    assert [name for name, setting in SETTINGS.items() if setting.reach is None] == []


def test_the_manual_lists_every_option_that_reaches_beyond_the_volume() -> None:
    manual = (Path(__file__).parents[2] / "docs/security.md").read_text()
    beyond = (name for name, reach in OPTION_REACH.items() if reach != "volume")
    assert [name for name in beyond if f"`{name}`" not in manual] == []
