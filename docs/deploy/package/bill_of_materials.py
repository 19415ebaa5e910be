"""Lists the carried Python and the bundled libraries in the CycloneDX format, for vulnerability scanners.

The list has no time and no serial number, so that the packages that contain it stay reproducible.
"""

import contextlib
import json
import zipfile
from email.message import Message
from email.parser import BytesHeaderParser
from importlib.metadata import version
from pathlib import Path

from carried_python import Package
from packaging.licenses import InvalidLicenseExpression, canonicalize_license_expression
from wheels import normal

Component = dict[str, object]
CPE_NAMES = {
    "bzip2": "bzip:bzip2",
    "libexpat": "libexpat_project:libexpat",
    "libffi": "libffi_project:libffi",
    "liblzma": "tukaani:xz",
    "libsqlite": "sqlite:sqlite",
    "libzlib": "zlib:zlib",
    "openssl": "openssl:openssl",
    "python": "python:python",
    "zstd": "facebook:zstandard",
}
"""Scanners match native code by vendor and product, because databases do not list conda packages."""


def native_component(package: Package) -> Component:
    """Describe the interpreter or one of its shared libraries."""
    url = f"pkg:conda/{package.name}@{package.version}"
    url += f"?build={package.build}&channel=conda-forge&subdir={package.subdir}"
    found: Component = {"type": "library", "name": package.name, "version": package.version}
    found |= {"bom-ref": url, "purl": url, "licenses": [{"expression": package.license}]}
    found["hashes"] = [{"alg": "SHA-256", "content": package.sha256}]
    if package.name in CPE_NAMES:
        found["cpe"] = f"cpe:2.3:a:{CPE_NAMES[package.name]}:{package.version}:*:*:*:*:*:*:*"
    return found


def component(wheel: Path) -> Component:
    """Describe a library by the metadata in its wheel."""
    with zipfile.ZipFile(wheel) as archive:
        name = min((n for n in archive.namelist() if n.endswith(".dist-info/METADATA")), key=len)
        metadata = BytesHeaderParser().parsebytes(archive.read(name))
    name = normal(metadata["Name"])
    url = f"pkg:pypi/{name}@{metadata['Version']}"
    found: Component = {"type": "library", "name": name, "version": metadata["Version"]}
    return found | {"bom-ref": url, "purl": url, "licenses": licences(metadata)}


def licences(metadata: Message) -> list[Component]:
    """Prefer an SPDX expression, which older wheels keep in `License`, to classifiers and text."""
    text = str(metadata.get("License-Expression") or metadata.get("License") or "").strip()
    with contextlib.suppress(InvalidLicenseExpression):
        return [{"expression": canonicalize_license_expression(text)}]
    classifiers = (each.split(" :: ") for each in metadata.get_all("Classifier", []))
    names = [each[-1] for each in classifiers if each[0] == "License" and len(each) > 2]
    return [{"license": {"name": name}} for name in names or text.splitlines()[:1]]


def document(wheels: list[Path], native: list[Package]) -> bytes:
    """Return the list for a package that contains these wheels and conda packages."""
    components = [*map(component, wheels), *map(native_component, native)]
    own = {"type": "application", "name": "gd2raft", "version": version("gd2raft")}
    listing = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {"component": {**own, "licenses": [{"expression": "Apache-2.0"}]}},
        "components": sorted(components, key=lambda each: str(each["name"])),
    }
    return json.dumps(listing, indent=1).encode() + b"\n"
