"""Lists the bundled Python libraries in the CycloneDX format, for vulnerability scanners.

The list has no time and no serial number, so that the packages that contain it stay reproducible.
"""

from __future__ import annotations

import json
import zipfile
from email.parser import BytesHeaderParser
from importlib.metadata import version
from pathlib import Path

import bundle

Component = dict[str, object]


def component(wheel: Path) -> Component:
    """Describe a library by the metadata in its wheel."""
    with zipfile.ZipFile(wheel) as archive:
        name = min((n for n in archive.namelist() if n.endswith(".dist-info/METADATA")), key=len)
        metadata = BytesHeaderParser().parsebytes(archive.read(name))
    name = bundle.normal(metadata["Name"])
    url = f"pkg:pypi/{name}@{metadata['Version']}"
    found: Component = {"type": "library", "name": name, "version": metadata["Version"]}
    found |= {"bom-ref": url, "purl": url}
    if expression := metadata["License-Expression"]:
        found["licenses"] = [{"expression": expression}]
    return found


def document(wheels: list[Path]) -> bytes:
    """Return the list for a package that bundles `wheels`."""
    own = {"type": "application", "name": "gd2raft", "version": version("gd2raft")}
    listing = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {"component": {**own, "licenses": [{"expression": "Apache-2.0"}]}},
        "components": sorted(map(component, wheels), key=lambda each: str(each["name"])),
    }
    return json.dumps(listing, indent=1).encode() + b"\n"
