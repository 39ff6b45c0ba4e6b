# SPDX-License-Identifier: Apache-2.0
"""The child process that an agent asks: a ``DiffParams`` on its input, the drawn change on its output."""

import json
import sys
import time
from pathlib import PurePosixPath

from quorumseal.addon_api.diffs import MAX_DIFF_SECONDS, DiffParams
from quorumseal.addon_api.inspectors import InspectionInput, LocalFile
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.terminal.layout import OutputStyle
from quorumseal_addons.inspect.contents.inventory_cache import InventoryCache
from quorumseal_addons.inspect.contents.release import match_artifacts
from quorumseal_addons.inspect.contents.source_files import SourceFiles, read_source_files
from quorumseal_addons.inspect.diff.model import ReleaseDiff
from quorumseal_addons.inspect.diff.packages import DiffBuilder, Package
from quorumseal_addons.inspect.diff.screen import draw_in_form
from quorumseal_addons.inspect.findings import warning


def read_release(inputs: InspectionInput, source: SourceFiles | None, *, until: float) -> ReleaseDiff:
    reader, memory = DiffBuilder(source, until=until), InventoryCache(inputs.memory)
    pairs = match_artifacts(inputs)

    def open_package(file: LocalFile) -> Package | None:
        name = PurePosixPath(file.name).name
        if file.path:
            return Package.open(file.path, name, source, until)
        remembered = memory.find(file.key)
        return Package(name=name, inventory=remembered, path=None) if remembered else None

    for artifact in inputs.artifacts:
        earlier = pairs.get(artifact.name)
        if earlier and earlier.path is None:
            says = "The release before is not on this machine: put it beside the new one to see what changed"
            reader.findings.append(warning("baseline-missing", says, [earlier.name]))
        if artifact.path and (new := open_package(artifact)):
            place = artifact.name if len(inputs.artifacts) > 1 else None
            reader.add(open_package(earlier) if earlier else None, new, place=place)
        else:
            why = "an image in a registry" if artifact.uri else "not on this machine with the requested bytes"
            reader.findings.append(warning("not-shown", f"Not looked into: {why}", [artifact.name]))
    since = f"{inputs.baseline.version} to " if inputs.baseline else ""
    return reader.finish(f"{inputs.product} {since}{inputs.version}")


def main() -> None:
    params = DiffParams.read(FieldReader(json.load(sys.stdin.buffer)))
    source = read_source_files(params.source) if params.source else None
    change = read_release(params.sample, source, until=time.monotonic() + MAX_DIFF_SECONDS / 2)
    sys.stdout.buffer.write(
        draw_in_form(change, params.form, OutputStyle(width=params.width, color=params.color)).encode()
    )


if __name__ == "__main__":
    main()
