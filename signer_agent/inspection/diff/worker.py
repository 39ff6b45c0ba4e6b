# SPDX-License-Identifier: Apache-2.0
"""The entry point of the child process that renders a diff during a review.

The process reads ``DiffParams`` as JSON from standard input, and writes the diff to standard output, as
terminal text or as data. It never writes HTML.
"""

import json
import sys
import time
from functools import partial
from pathlib import PurePosixPath

from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.record.finding_types import warning
from quorumseal.terminal.layout import OutputStyle
from signer_agent.inspection.contents.inventory_storage import InventoryCache
from signer_agent.inspection.contents.release_comparison import make_comparer, reassess
from signer_agent.inspection.contents.release_files import list_files, match_artifacts
from signer_agent.inspection.diff.components import add_components
from signer_agent.inspection.diff.encoding import encode_diff
from signer_agent.inspection.diff.images import add_images, insert_summaries
from signer_agent.inspection.diff.model import ReleaseDiff
from signer_agent.inspection.diff.packages import DiffBuilder
from signer_agent.inspection.diff.reading import Package
from signer_agent.inspection.diff.screen import draw_terminal_diff
from signer_agent.inspection.diff_display import MAX_DIFF_SECONDS, DiffParams
from signer_agent.inspection.inspector_runner import InspectionInput, LocalFile, extra_seconds_for


def read_release(inputs: InspectionInput, *, until: float) -> ReleaseDiff:
    """Return the diff between a release and its baseline, with a warning for each unavailable artifact."""
    comparer = make_comparer(inputs, until=until)
    cache = InventoryCache(inputs.memory)
    builder = DiffBuilder(comparer)
    pairs = match_artifacts(inputs)

    def open_package(file: LocalFile) -> Package | None:
        name = PurePosixPath(file.name).name
        inventory = cache.find(file.key)
        if file.path and inventory is None:
            inventory = comparer.read(file.path, name, sha256=file.sha256)
        return Package(name, inventory, file.path) if inventory else None

    for artifact in list_files(inputs.artifacts):
        earlier = pairs.get(artifact.name)
        if earlier and earlier.path is None:
            message = (
                "The previous release was not found. "
                "To see the changes, put it in the new release's directory"
            )
            builder.findings.append(warning("baseline-missing", message, [earlier.name]))

        new = open_package(artifact) if artifact.path else None
        if new is None:
            message = "Not included in the diff: no local file matches the request"
            builder.findings.append(warning("not-shown", message, [artifact.name]))
            continue

        old = open_package(earlier) if earlier else None
        place = artifact.name if len(inputs.artifacts) > 1 else None
        adjust = partial(reassess, inputs=inputs, artifact=artifact, is_compared=old is not None)
        builder.add(old, new, place=place, reassess=adjust)

    summaries = add_images(builder, inputs, comparer, cache)

    has_earlier_image = any(image.earlier_platforms for image in inputs.images)
    is_compared = has_earlier_image or any(file.path for file in pairs.values())
    if inputs.baseline and is_compared:
        title = f"{inputs.product} {inputs.baseline.version} to {inputs.version}"
    else:
        title = f"{inputs.product} {inputs.version}"
    diff = add_components(builder.finish(title), inputs, until=until)
    return insert_summaries(diff, summaries)


def main() -> None:
    """Render one diff and exit."""
    params = DiffParams.read(FieldReader(json.load(sys.stdin.buffer)))
    seconds = MAX_DIFF_SECONDS + extra_seconds_for(params.sample)
    change = read_release(params.sample, until=time.monotonic() + seconds / 2)

    if params.as_json:
        rendered = encode_diff(change)
    else:
        rendered = draw_terminal_diff(change, OutputStyle(width=params.width, color=params.color))
    sys.stdout.buffer.write(rendered.encode())


if __name__ == "__main__":
    main()
