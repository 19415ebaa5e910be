"""The session through which a command sends requests, prints results and asks for confirmation.

Results are printed only here.
"""

import contextlib
import os
import stat
import sys
from collections.abc import Callable, Mapping
from typing import Any
lazy import json

lazy import yaml

from gd2cli.output.progress import progress
from gd2cli.output.tables import Paint
from gd2cli.output.terminal import columns_of, fitting
from gd2cli.output.wrapping import clean_lines
from gd2cli.problems import INTERRUPTED, BadShape, OutcomeUnknown, Problem, Unwritable, clean
from gd2cli.settings import Settings
from gd2cli.transport.client import Client, Response

SHAPE_ERRORS = (KeyError, TypeError, AttributeError, IndexError, ValueError, RecursionError)


class Session:
    """The context of one command. `what` is the command's name, for use in messages."""

    def __init__(self, settings: Settings, what: str) -> None:
        self.settings = settings
        self.what = what
        self.client = Client(settings)
        self.client.will_ask = self.can_ask()
        self.paint = Paint(wants_colour(), columns_of(sys.stdout))
        self._warned: set[str] = set()
        self._streams = contextlib.ExitStack()

    def __enter__(self) -> Session:
        if self.settings.output == "table":
            self._streams.enter_context(fitting("stdout"))
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: object
    ) -> None:
        """Report that a write which was interrupted by Ctrl-C may still be executed."""
        self._streams.close()
        if kind is KeyboardInterrupt and self.client.writing:
            raise Problem(
                "interrupted after the request was sent, so it may still be executed",
                exit_code=INTERRUPTED,
                hint=self.client.walking_hint(),
                trail=[("request id", self.client.request_id)],
            ) from None

    def get(
        self, *path: str, query: Mapping[str, str] | None = None, brief: bool = False
    ) -> Response:
        with progress(self.what):
            return self._heard(self.client.get(*path, query=query, brief=brief))

    def write(
        self,
        method: str,
        *path: str,
        body: Any = None,
        query: Mapping[str, str] | None = None,
        if_match: str = "",
        confirm: str = "",
    ) -> Response:
        """Send a change. At a terminal, ask about each harm that it would cause.

        `confirm` is a warning that the user must confirm first, unless the change would be refused.
        The daemon's account of what becomes of the files is added to it.
        """

        def send() -> Response:
            with progress(self.what, quiet=self.settings.output != "table") as show:
                return self._heard(
                    self.client.write(
                        method, *path, body=body, query=query, if_match=if_match, on_progress=show
                    )
                )

        if confirm and not self.settings.script:
            storage = self._preview(method, path, body).get("storage", ())
            self.confirm("\n".join([confirm, *(f"This {clean(text)}." for text in storage)]))
        while True:
            try:
                return send()
            except Problem as problem:
                is_new = not self.client.accepted.issuperset(problem.accept)
                if not is_new or self.settings.script or not self.can_ask():
                    raise
                self.client.writing = False
                texts = filter(None, (clean(problem.message), clean_lines(problem.advice)))
                self.confirm("\n".join(f"{text[:1].upper()}{text[1:]}." for text in texts))
                self.client.accepted.update(problem.accept)

    def _preview(self, method: str, path: tuple[str, ...], body: Any) -> dict[str, Any]:
        """Return a dry run of the change, or raise its Problem so that nobody confirms in vain."""
        try:
            with progress(self.what):
                return dict(self.client.preview(method, *path, body=body).data or {})
        except OutcomeUnknown:
            return {}  # The dry run got no answer, which says nothing about the change.

    def can_ask(self) -> bool:
        """Return whether a person can confirm a risk, or could without --dry-run."""
        return (not self.settings.script or self.settings.previews_dialog) and has_terminal()

    def inquire(self, *path: str, body: Any) -> Response:
        """Send a POST request that changes nothing."""
        with progress(self.what):
            return self._heard(self.client.inquire(*path, body=body))

    def report(self, *path: str, text: Callable[[Any, Paint], str]) -> None:
        """Send a GET request and show the response."""
        self.show(self.get(*path), lambda data: text(data, self.paint))

    def _heard(self, answer: Response) -> Response:
        self.warn(answer.warnings)
        return answer

    def warn(self, warnings: tuple[str, ...]) -> None:
        for warning in warnings:
            if warning in self._warned:
                continue  # Warn once per command, however many requests it sends.
            self._warned.add(warning)
            print(f"gd2: {self.what}: warning: {clean(warning)}", file=sys.stderr)

    def show(self, answer: Response, render: Callable[[Any], str]) -> None:
        """Print a response as unchanged JSON, as YAML, or as the text that `render` makes of its
        data.
        """
        if self.settings.output == "json":
            emit(answer.text)
        else:
            self.show_data(answer.data, render)

    def show_secret(
        self, answer: Response, field: str, explain: Callable[[Any], str], *, on_line: int = 1
    ) -> None:
        """Print a response that contains a new secret in `field`.

        Only the secret goes to standard output, so that `> FILE` creates a usable file. That file
        is made private first. Empty lines put the secret on line `on_line`.
        """
        make_output_private()
        if self.settings.output == "table":
            print(self._rendered(answer.data, explain), file=sys.stderr)
        self.show(answer, lambda data: "\n" * (on_line - 1) + str(data[field]))

    def show_data(self, data: Any, render: Callable[[Any], str]) -> None:
        """Print data that was assembled from several responses, in the selected format."""
        if self.settings.output == "json":
            emit(json.dumps(data, ensure_ascii=False))
        elif self.settings.output == "yaml":
            emit("" if data is None else to_yaml(data))
        else:
            emit(self._rendered(data, render))

    def _rendered(self, data: Any, render: Callable[[Any], str]) -> str:
        try:
            return render(data)
        except SHAPE_ERRORS as error:
            hint = (
                "the daemon may have a different version; use --json to see the response unchanged"
            )
            raise BadShape(
                f"the answer has an unexpected shape ({type(error).__name__}: {error})", hint=hint
            ) from error

    def confirm(self, warning: str) -> None:
        """Ask for confirmation before a destructive action, and raise Problem unless it is given.

        A closed or empty standard input does not count as yes. Scripts must pass -y.
        """
        if self.settings.script:
            return
        if self.settings.context:
            warning += f"\nThis applies to the pool of context {self.settings.context}."
        print(f"{warning}\nContinue? (y/n) ", end="", file=sys.stderr, flush=True)
        answer = read_answer()
        if not answer:
            print(file=sys.stderr)
            raise Problem(
                "nothing was done: the confirmation prompt was not answered",
                hint="use -y (or --mode=script) to skip the confirmation",
            )
        if answer.strip().lower() not in ("y", "yes"):
            raise Problem(
                "nothing was done", hint="answer y to proceed, or use -y to skip the confirmation"
            )


def make_output_private() -> None:
    """If standard output is redirected to a file, let only that file's owner read it."""
    with contextlib.suppress(OSError, ValueError, AttributeError):
        if stat.S_ISREG(os.fstat(sys.stdout.fileno()).st_mode):
            os.fchmod(sys.stdout.fileno(), 0o600)


def has_terminal() -> bool:
    """Return whether a person can see a question and answer it."""
    try:
        return sys.stdin.isatty() and sys.stderr.isatty()
    except AttributeError, ValueError:  # A stream is missing or closed.
        return False


def read_answer() -> str:
    """Read a line from standard input, or return "" if none can be read."""
    try:
        return sys.stdin.readline() if sys.stdin is not None else ""
    except OSError, ValueError:  # It is closed, is a directory, or does not contain text.
        return ""


def emit(text: str) -> None:
    if not text:
        return
    try:
        print(text.rstrip("\n"))
    except BrokenPipeError:
        raise
    except OSError as error:
        raise Unwritable(error.errno, error.strerror) from error


def to_yaml(data: Any) -> str:
    return yaml.safe_dump(data, allow_unicode=True, sort_keys=False, default_flow_style=False)


def wants_colour() -> bool:
    """Return whether output should be coloured, following https://no-color.org."""
    return (
        not os.environ.get("NO_COLOR")
        and os.environ.get("TERM") != "dumb"
        and sys.stdout is not None
        and sys.stdout.isatty()
    )
