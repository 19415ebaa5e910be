"""Sends the dashboard's forms in a browser, and proves that a test has sent them with every choice.

A test names its forms in `sending(page, "ID", ...)`. tests/rest/test_rest_ui_forms.py reads these
calls, and fails if the dashboard has a form that no test names.
"""

import contextlib
import os
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from bench.common.browser import PHONE, WIDE, Page, open_page

QUESTIONS_MAX = 5
NAME_LISTS = ("volume", "user", "peer", "zone", "device")
"""These lists offer the names of the pool's objects, so one name stands for all."""
CHOICES = """return [...document.querySelectorAll("dialog[open] [name]:is(select, [type=checkbox]):enabled")]
  .map((each) => each.options
    ? [each.name, [...each.options].map((option) => option.value), each.value]
    : [each.name, ["off", "on"], each.checked ? "on" : "off"])"""
OPTION = """const [list, wanted] = arguments, options = [...list.options];
  return options.find((each) => each.value === wanted) ?? options.find((each) => each.text.startsWith(wanted))"""
TEXT_OF = "return document.querySelector(arguments[0])?.innerText ?? null"
LATER_WARNINGS = "dialog[aria-label='Done, with warnings']"


class Forms:
    """The forms that were sent, with the choices that each has offered and that were made."""

    def __init__(self, page: Page) -> None:
        self.page = page
        self.sent: set[str] = set()
        self.offered: dict[str, set[tuple[str, str]]] = defaultdict(set)
        self.chosen: dict[str, set[tuple[str, str]]] = defaultdict(set)

    def send(self, form: str, button: str, within: str = "main", /, **values: str | bool) -> str:
        """Press the button that opens a form, and submit the form. Return its warnings."""
        self.page.click(f"{within} button", button)
        return self.submit(form, **values)

    def submit(self, form: str, /, **values: str | bool) -> str:
        """Fill in the open form, and confirm it until it has succeeded. Return its warnings."""
        page, css = self.page, f"dialog [data-form={form}]"
        page.find(css)
        page.wait_for_dialog()
        for name, value in values.items():
            self._enter(name, value)
        self._note_choices(form)
        warnings = []
        for _ in range(QUESTIONS_MAX):
            warnings.append(page.run(TEXT_OF, f"{css} .warned"))
            page.click(f"{css} .buttons button:last-child")
            page.find(f"body:not(:has({css})), {css} :is(.warned, .wrong)")
            assert (error := page.run(TEXT_OF, f"{css} .wrong")) is None, f"{form}: {error}"
            if page.run(TEXT_OF, css) is None:
                break
        else:
            raise AssertionError(f"{form} keeps asking: {warnings}")
        if later := page.run(TEXT_OF, LATER_WARNINGS):
            page.click(f"{LATER_WARNINGS} button")
        self.sent.add(form)
        return "\n".join(filter(None, (*warnings, later)))

    def _enter(self, name: str, value: str | bool) -> None:
        field = self.page.find(f"dialog [name={name}]")
        if isinstance(value, bool):
            if field.is_selected() != value:
                # A long dialog's buttons stay at its bottom, where they can cover a checkbox.
                self.page.run("arguments[0].scrollIntoView({block: 'center'})", field)
                field.click()
        elif field.tag_name == "select":
            self.page.run(OPTION, field, value).click()
        else:
            self.page.type(name, value)

    def _note_choices(self, form: str) -> None:
        for name, values, chosen in self.page.run(CHOICES):
            self.offered[form] |= {_choice(name, value) for value in values}
            self.chosen[form].add(_choice(name, chosen))


def _choice(name: str, value: str) -> tuple[str, str]:
    return name, "a name" if value and name in NAME_LISTS else value


@contextlib.contextmanager
def sending(page: Page, *ids: str) -> Iterator[Forms]:
    """Assert that the block sends these forms, and makes each of their choices at least once."""
    forms = Forms(page)
    yield forms
    assert set(ids) <= forms.sent, f"not sent: {set(ids) - forms.sent}"
    untried = {form: forms.offered[form] - forms.chosen[form] for form in ids}
    assert not any(untried.values()), f"choices that were never made: {untried}"


@contextlib.contextmanager
def page_without_script_errors() -> Iterator[Page]:
    with open_page() as opened:
        yield opened
        log = opened.browser.get_log("browser")
        assert [line for line in log if line["source"] != "network"] == []


def visit(page: Page, place: str) -> None:
    """Open a page such as volumes/NAME."""
    page.run("location.hash = arguments[0]", f"#/{place}")


def scene(page: Page, name: str) -> None:
    """Check that users' text created no elements, and that the page fits a phone.

    GD2_PICTURES=DIRECTORY saves the page there: wide and on a phone, light and dark.
    """
    if directory := os.environ.get("GD2_PICTURES"):
        for file, width in ((f"{name}-phone", PHONE), (name, WIDE)):
            page.picture(Path(directory, f"{file}-dark.png"), width, "dark")
            page.picture(Path(directory, f"{file}.png"), width)
    page.resize(PHONE)
    found = page.run("return [document.querySelector('b'), document.documentElement.scrollWidth]")
    assert found == [None, PHONE], name
    page.resize(WIDE)
