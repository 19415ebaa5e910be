"""Lets MkDocs build the unchanged manual as a site that needs neither a server nor a network."""

import html
import json
import posixpath
import re
import runpy
import textwrap
import urllib.parse
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page

ROOT = Path(__file__).resolve().parents[2]
INDEX = "docs/README.md"
WORKER = "assets/search-worker.js"
STYLE = "assets/manual.css"
STYLE_RULES = ".md-grid { max-width: 76rem } .md-typeset pre > code { white-space: pre-wrap }"
"""The output of `gd2` has 100 columns or more, which the theme's narrow page would cut off."""
CONSOLE_BLOCK = re.compile(r"^(?P<indent> *)```console\n(?P<text>.*?)^(?P=indent)```$", re.S | re.M)
TASK_BOOST = 3
"""The search ranks the pages of docs/operate this much higher than the others."""
SEARCH_WORDS = {
    "docs/planning.md": ["requirements", "sizing"],
    "docs/operate/replace.md": ["dead", "drive", "hardware"],
    "docs/operate/upgrade.md": ["upgrade", "update"],
}
"""The search ranks a page first for these words, which readers use for its subject."""


def on_config(config: MkDocsConfig) -> None:
    """Take the navigation from the manual's index, and replace the theme's remote script."""
    config.nav = [{"Overview": "README.md"}, {"Contents": INDEX}]
    for section in (ROOT / INDEX).read_text(encoding="utf-8").split("\n## ")[1:]:
        links = re.findall(r"^\* \[(.+?)\]\((.+?)\)", section.replace("`", ""), re.M)
        pages = [{title: posixpath.normpath(f"docs/{path}")} for title, path in links]
        config.nav.append({section.splitlines()[0]: pages})
    config.extra["polyfills"] = [WORKER]
    config.extra_css = [STYLE]


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Select the files that the packages install, so that links which leave docs/ work too."""
    theme = [file for file in files if file.src_dir != config.docs_dir]
    paths = runpy.run_path(str(ROOT / "docs/deploy/package/documents.py"))["files"]()
    manual = [File(str(path), str(ROOT), config.site_dir, False) for path in paths]
    worker = File.generated(config, WORKER, content=_inline_worker(theme))
    return Files([*theme, *manual, worker, File.generated(config, STYLE, content=STYLE_RULES)])


def _inline_worker(theme: list[File]) -> str:
    """Return a script that starts the search from memory. Browsers load no worker from a disk."""
    (worker,) = (file for file in theme if re.search(r"workers/search\..*\.js$", file.src_uri))
    url = f"URL.createObjectURL(new Blob([{json.dumps(worker.content_string)}]))"
    return f"window.Worker = class extends Worker {{ constructor() {{ super({url}) }} }}\n"


def on_page_markdown(markdown: str, page: Page, **_: object) -> str:
    """Rank the page, and translate the two forms that Python-Markdown reads unlike GitHub."""
    if page.file.src_uri.startswith("docs/operate/"):
        page.meta["search"] = {"boost": TASK_BOOST}
    page.meta["tags"] = SEARCH_WORDS.get(page.file.src_uri, [])
    markdown = CONSOLE_BLOCK.sub(_with_commands_to_copy, markdown)
    # The body of a numbered item needs four spaces, and a blank line after it.
    markdown = re.sub(
        r"(?m)^\d+\. .*\n(?:\n*   .*\n)+",
        lambda item: item[0].replace("\n   ", "\n    ") + "\n",
        markdown,
    )
    # Within code in a table, a pipe needs no backslash.
    return re.sub(r"(?m)^\|.*", lambda row: _unescape_pipes(row[0]), markdown)


def _with_commands_to_copy(block: re.Match[str]) -> str:
    """Record a console block's commands, without prompts and output, for its copy button."""
    commands: list[str] = []
    is_in_command = False
    for line in textwrap.dedent(block["text"]).splitlines():
        continues = is_in_command and line.startswith("> ")
        is_in_command = continues or line.startswith(("$ ", "# "))
        if is_in_command:
            commands.append(line[2:])
    encoded = urllib.parse.quote("\n".join(commands), safe="")
    return block[0].replace("```console", f'```{{ .console data-commands="{encoded}" }}', 1)


def on_page_content(content: str, **_: object) -> str:
    """Give each console block the attribute from which the theme's button copies."""

    def decode(attribute: re.Match[str]) -> str:
        return f'data-copy="{html.escape(urllib.parse.unquote(attribute[1]))}"'

    return re.sub(r'data-commands="([^"]*)"', decode, content)


def _unescape_pipes(row: str) -> str:
    return re.sub(r"`[^`]*`", lambda code: code[0].replace(r"\|", "|"), row)
