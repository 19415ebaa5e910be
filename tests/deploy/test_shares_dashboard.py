"""Every form of the dashboard's Shares page is sent with every choice, and a Samba client judges it.

GD2_PICTURES=DIRECTORY saves the page there: wide and on a phone, light and dark.
"""

from collections.abc import Iterator

import pytest
from kit.forms import Forms, page_without_script_errors, scene, sending, visit
from share_kit import put

from bench.share import machines
from bench.share.machines import with_prefix
from bench.share.office import FLOATING, PASSWORD, USER, Office, office

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(1200)]

SWITCHES = ("previous-versions", "streams", "read-only", "guests")
GUEST = "%"
IDA, WEB, NEWS, PUBLIC = (f"tr[data-key={name}]" for name in ("ida", "web", "news", "public"))


@pytest.fixture
def site() -> Iterator[Office]:
    """Provide a pool with a volume, which does not serve SMB yet."""
    if reason := machines.why_not():
        pytest.skip(reason)
    with office() as made:
        yield made


def test_the_dashboard_manages_shares_users_and_groups(site: Office) -> None:
    with (
        site.rig.hosts[3].network(),
        page_without_script_errors() as page,
        sending(
            page,
            "smb-set-up",
            "smb-user-add",
            "smb-user-password",
            "smb-user-remove",
            "smb-group-add",
            "smb-group-change",
            "smb-group-remove",
            "smb-share-add",
            "smb-share-change",
            "smb-share-remove",
        ) as forms,
    ):
        page.log_in(site.servers[0].address, site.run("cat /var/lib/gd2raft/auth"))
        page.browser.get_log("browser")  # Chromium may have complained about plain HTTP.
        visit(page, "access")
        page.click("main a", "Shares page")
        for part in (set_up, admit_users, flip_the_switches, remove_everything):
            part(forms, site)


def set_up(forms: Forms, site: Office) -> None:
    def serving() -> list[str]:
        return sorted(peer["name"] for peer in site.json("share status")["peers"])

    addresses = with_prefix(FLOATING)
    forms.send("smb-set-up", "Set up SMB", addresses=addresses, peers="peer2", force=True)
    assert (serving(), site.holders()) == (["peer2"], [site.servers[1]])
    forms.page.find("tr[data-key=peer2]", FLOATING)
    site.run("gd2 share teardown")
    forms.send("smb-set-up", "Set up SMB", addresses=addresses, interface="eth0")
    assert (serving(), len(site.holders())) == (["peer1", "peer2", "peer3"], 1)


def admit_users(forms: Forms, site: Office) -> None:
    page = forms.page
    page.click("button", "Add a user")
    for name, text in {"name": "ida", "password": "one", "repeated": "two\n"}.items():
        page.type(name, text)
    page.find("dialog .wrong", "differ")
    forms.submit("smb-user-add", repeated="one")
    forms.send("smb-user-add", "Add a user", name=USER, password=PASSWORD, repeated=PASSWORD)
    forms.send("smb-group-add", "Add a group", name="web", members=USER)
    warnings = forms.send("smb-share-add", "Add a share", name="news", path="/news", readers="@web")
    assert "short timeouts" in warnings
    assert site.opens(share="news") and not site.opens(share="news", login="ida%one")
    forms.send("smb-group-change", "Change", WEB, members=f"{USER}, ida")
    assert site.opens(share="news", login="ida%one")
    assert not put(site, "a", b"a", "news", "ida%one")
    forms.send("smb-share-change", "Change", NEWS, writers="ida")
    forms.send("smb-user-password", "Set the password", IDA, password="two", repeated="two")
    assert put(site, "a", b"a", "news", "ida%two") and not put(site, "a", b"a", "news")


def flip_the_switches(forms: Forms, site: Office) -> None:
    """Give each checkbox the other value than the share `news` has, and then change it back."""
    page = forms.page
    site.run("gd2 snapshot config activate-on-create enable")

    def switched_on() -> set[str]:
        (share,) = (each for each in site.json("share list") if each["name"] == "public")
        return {name for name in SWITCHES if share[name]}

    def change(*wanted: str) -> None:
        values = {name: name in wanted for name in SWITCHES}
        forms.send("smb-share-change", "Change", PUBLIC, **values)
        assert switched_on() == set(wanted)

    opened = ("previous-versions", "read-only", "guests")
    values = {name: name in opened for name in SWITCHES}
    forms.send("smb-share-add", "Add a share", name="public", path="/public", **values)
    assert switched_on() == set(opened)
    assert site.opens(share="public", login=GUEST) and not put(site, "a", b"a", "public")
    assert "anyone" in page.find(PUBLIC, "read-only, guests, previous versions").text
    scene(page, "shares-served")

    change("streams")
    assert not site.opens(share="public", login=GUEST)
    assert put(site, "a", b"a", "public") and put(site, "a:stream", b"a", "public")
    page.find(PUBLIC, "streams")
    page.click(f"{PUBLIC} button", "Change")
    scene(page, "dialog-share")
    page.click("dialog button", "Cancel")

    change(*opened)
    assert site.opens(share="public", login=GUEST) and not put(site, "b", b"b", "public")


def remove_everything(forms: Forms, site: Office) -> None:
    forms.send("smb-share-remove", "Remove", NEWS)
    assert not site.opens(share="news") and site.opens(share="public")
    forms.send("smb-group-remove", "Remove", WEB)
    forms.send("smb-user-remove", "Remove", IDA)
    lists = [site.json(f"share {kind} list") for kind in ("", "group", "user")]
    assert {each["name"] for found in lists for each in found} == {"public", USER}
