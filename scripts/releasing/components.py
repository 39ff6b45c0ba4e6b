# SPDX-License-Identifier: Apache-2.0
"""The list of components, in CycloneDX.  It is read from what was built, not from what should be in it."""

import json
import re
import subprocess
import tarfile
from collections.abc import Iterator, Mapping, Sequence
from email import message_from_bytes
from pathlib import Path

Component = dict[str, str]
_METADATA = re.compile(r"opt/quorumseal/lib/[^/]+/site-packages/[^/]+\.dist-info/METADATA")


def list_python_packages(layout: Path) -> Iterator[Component]:
    """Those in the image's top layer; what is below is the base's."""

    def blob(descriptor: Mapping[str, str]) -> Path:
        return layout / "blobs" / descriptor["digest"].replace(":", "/")

    (image,) = json.loads((layout / "index.json").read_bytes())["manifests"]
    with tarfile.open(blob(json.loads(blob(image).read_bytes())["layers"][-1])) as layer:
        for entry in layer:
            if _METADATA.fullmatch(entry.name) and (file := layer.extractfile(entry)):
                fields = message_from_bytes(file.read())
                yield _library("pypi", re.sub(r"[-_.]+", "-", fields["Name"]).lower(), fields["Version"])


def list_go_modules(program: Path) -> Iterator[Component]:
    first, *lines = subprocess.check_output(["go", "version", "-m", program], text=True).splitlines()
    yield _library("golang", "stdlib", first.split()[-1].removeprefix("go"))
    for _, name, version, *_ in (line.split() for line in lines if line.startswith("\tdep\t")):
        yield _library("golang", name, version)


def describe_base(base: str, image_id: str) -> Component:
    name = "stand-in" if base.startswith("oci:") else base  # its directory is no part of the release
    return {"bom-ref": "base", "type": "container", "name": name, "version": f"sha256:{image_id}"}


def write_components(version: str, commit: str, inside: Mapping[str, Sequence[Component]]) -> str:
    """``inside`` is by the names of files.  It has no time and no serial number, which would differ."""
    found = {each["bom-ref"]: each for some in inside.values() for each in some}
    files = [{"bom-ref": name, "type": "file", "name": name} for name in sorted(inside)]
    document = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "version": 1,
        "metadata": {
            "component": {"type": "application", "name": "quorumseal", "version": version},
            "properties": [{"name": "quorumseal:commit", "value": commit}],
        },
        "components": [*files, *(found[each] for each in sorted(found))],
        "dependencies": [
            {"ref": name, "dependsOn": sorted(each["bom-ref"] for each in inside[name])}
            for name in sorted(inside)
        ],
    }
    return json.dumps(document, indent=2) + "\n"


def _library(registry: str, name: str, version: str) -> Component:
    address = f"pkg:{registry}/{name}@{version}"
    return {"bom-ref": address, "type": "library", "name": name, "version": version, "purl": address}
