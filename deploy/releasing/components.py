# SPDX-License-Identifier: Apache-2.0
"""The software bill of materials (SBOM) in CycloneDX format, which is read from the built files."""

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
    """Yield the Python packages in the image's top layer. The lower layers belong to the base image."""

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
    # A local base image's path is omitted, because it differs between builds.
    name = "stand-in" if base.startswith("oci:") else base
    return {"bom-ref": "base", "type": "container", "name": name, "version": f"sha256:{image_id}"}


def write_components(version: str, commit: str, inside: Mapping[str, Sequence[Component]]) -> str:
    """Return the SBOM as JSON. ``inside`` maps each release file's name to the components in that file.

    The SBOM has no timestamp or serial number, because they would make the build irreproducible.
    """
    found = {component["bom-ref"]: component for components in inside.values() for component in components}
    files = [{"bom-ref": name, "type": "file", "name": name} for name in sorted(inside)]
    document = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "version": 1,
        "metadata": {
            "component": {"type": "application", "name": "quorumseal", "version": version},
            "properties": [{"name": "quorumseal:commit", "value": commit}],
        },
        "components": [*files, *(found[reference] for reference in sorted(found))],
        "dependencies": [
            {"ref": name, "dependsOn": sorted(component["bom-ref"] for component in inside[name])}
            for name in sorted(inside)
        ],
    }
    return json.dumps(document, indent=2) + "\n"


def _library(registry: str, name: str, version: str) -> Component:
    address = f"pkg:{registry}/{name}@{version}"
    return {"bom-ref": address, "type": "library", "name": name, "version": version, "purl": address}
