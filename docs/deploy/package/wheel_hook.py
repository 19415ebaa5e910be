"""A hatchling build hook that adds the system files to the wheel, under share/gd2raft/root/. The
installer copies that directory, with the manual, man pages, shell completion and units, to /.

An editable installation omits these files, because it is for developers who change the commands.
"""

import sys
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class SharedFiles(BuildHookInterface[Any]):
    """Generates the files in a temporary directory that lasts for the build."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        if version == "editable":
            return
        root = Path(self.root)
        sys.path[:0] = [str(root), str(root / "cli"), str(root / "docs/deploy/package")]
        import documents
        import manual

        for file in documents.files():
            target = f"share/gd2raft/root/{documents.INSTALLED}/{file}"
            build_data["shared_data"][str(root / file)] = target
        self.staging = Path(tempfile.mkdtemp(prefix="gd2-share-"))
        for path, text in manual.files().items():
            made = self.staging / path
            made.parent.mkdir(parents=True, exist_ok=True)
            made.write_text(text)
            build_data["shared_data"][str(made)] = f"share/gd2raft/root/usr/local/share/{path}"

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        if hasattr(self, "staging"):
            import shutil

            shutil.rmtree(self.staging, ignore_errors=True)
