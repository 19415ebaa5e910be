"""The dashboard in a real Chromium, for tests, benchmarks and pictures."""

import contextlib
import os
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

lazy from selenium.webdriver.chrome.webdriver import WebDriver
lazy from selenium.webdriver.remote.webelement import WebElement

from bench.rig.rest import CLIENT_PORT
from bench.rig.waiting import NotDone, wait_for

DRIVER = Path("/usr/bin/chromedriver")
FLAGS = (
    *("headless", "window-size=1280,900", "hide-scrollbars", "disable-gpu", "disable-quic"),
    *("no-first-run", "disable-background-networking", "disable-component-update", "disable-sync"),
    *("disable-extensions", "disable-smooth-scrolling", "force-prefers-reduced-motion"),
    "disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,InitialWebUI,WebUIReloadButton",
    *("no-proxy-server", "host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.*, EXCLUDE 10.*"),
)
WIDE, PHONE = 1280, 390
HEIGHT_MIN, HEIGHT_MAX = 600, 2000
SHOWN_S = 60.0
FIND = """const [css, text] = arguments;
  return [...document.querySelectorAll(css)].find((each) => each.innerText.includes(text))"""
WARNED = "return document.querySelector('[open] .warned')?.innerText"


@contextlib.contextmanager
def open_page() -> Iterator[Page]:
    # The first tier of the tests imports this file, and does not install Selenium.
    from selenium.webdriver.chrome.options import Options
    from selenium.webdriver.chrome.service import Service
    from selenium.webdriver.chrome.webdriver import WebDriver

    # A new link's IPv6 address becomes valid after a second or two, and Chromium aborts all
    # requests when an address changes.
    wait_for("no address is tentative", lambda: not _tentative_addresses(), every=0.1)
    options = Options()
    for flag in (*FLAGS, *(["no-sandbox"] if os.geteuid() == 0 else [])):
        options.add_argument(f"--{flag}")
    options.accept_insecure_certs = True  # from the pool's own CA
    options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
    with WebDriver(options, Service(str(DRIVER))) as browser:
        try:
            yield Page(browser)
        except NotDone as error:
            console = browser.get_log("browser")  # type: ignore[no-untyped-call]
            lines = [line["message"] for line in console]
            error.add_note("\n".join([f"The console of {browser.current_url}:", *lines]))
            raise


def _tentative_addresses() -> bytes:
    return subprocess.check_output(["ip", "-6", "address", "show", "up", "tentative"])


class Page:
    """A page in the browser. A wait that times out raises NotDone."""

    def __init__(self, browser: WebDriver) -> None:
        self.browser = browser

    def open(self, host: str, page: str = "") -> None:
        self.browser.get(f"http://{host}:{CLIENT_PORT}/ui#/{page}")
        self.find("h1")
        if not self.run("return isSecureContext"):  # The pool accepts plain HTTP.
            self.click("a", "HTTPS")
            self.find("h1")

    def log_in(self, host: str, secret: str, user: str = "gd2") -> None:
        self.open(host)
        self.type("user", user)
        self.type("secret", secret)
        self.click("button", "Log in")
        self.find(".verdict")

    def run(self, script: str, *arguments: object) -> Any:
        return self.browser.execute_script(script, *arguments)

    def find(
        self, css: str, text: str = "", then: Callable[[WebElement], None] = lambda _: None
    ) -> WebElement:
        from selenium.common.exceptions import WebDriverException

        found: list[WebElement] = []

        def shown() -> bool:
            with contextlib.suppress(WebDriverException):  # The page may have been redrawn.
                if element := self.run(FIND, css, text):
                    then(element)
                    found.append(element)
            return bool(found)

        wait_for(f"{css} with {text!r} is shown", shown, SHOWN_S, 0.2)
        return found[0]

    def wait_for_dialog(self) -> None:
        """Wait until no dialog is checking or sending a change, because its button is disabled."""
        self.find("body:not(:has(dialog[aria-busy]))")

    def click(self, css: str, text: str = "") -> None:
        self.find(css, text)
        self.wait_for_dialog()
        self.find(css, text, lambda element: element.click())

    def type(self, name: str, text: str) -> None:
        """Paste all but the last character, because each keystroke redraws the page."""
        self.find(f"[name={name}]")
        self.wait_for_dialog()
        field = self.find(f"[name={name}]", then=lambda element: element.clear())
        self.run("arguments[0].focus()", field)
        self.browser.execute_cdp_cmd("Input.insertText", {"text": text[:-1]})
        field.send_keys(text[-1:])

    def submit(self) -> list[str]:
        """Submit the dialog and accept its warnings, until it closes or shows an error.

        Returns the warnings that it showed, before the change and after it.
        """
        self.find("dialog[open]")
        self.wait_for_dialog()
        warnings: list[str] = []
        while True:
            if shown := self.run(WARNED):
                warnings.append(shown)
            self.click("dialog[open] .buttons button:last-child")
            self.find("body:not(:has(dialog)), [open] .warned, [open] .wrong")
            if not self.run(WARNED):
                return warnings

    def resize(self, width: int, height: int = HEIGHT_MIN) -> None:
        size = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", size)

    def picture(self, file: Path, width: int = WIDE, scheme: str = "light") -> None:
        """Save a picture of the whole page, or of its top if it is very long."""
        features = [{"name": "prefers-color-scheme", "value": scheme}]
        self.browser.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": features})
        self.resize(width)
        self.resize(width, min(HEIGHT_MAX, self.run("return document.body.scrollHeight")))
        file.write_bytes(self.browser.get_screenshot_as_png())
