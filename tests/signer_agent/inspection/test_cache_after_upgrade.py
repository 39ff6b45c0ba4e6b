# SPDX-License-Identifier: Apache-2.0
"""A cache that another version wrote does not keep a review from comparing two releases."""

import zlib

import pytest

from signer_agent.inspection import inspector_runner
from signer_agent.inspection.inspector_runner import INVENTORY_FORMAT, LocalFile
from tests.harness.cli_org import CliOrg
from tests.signer_agent.inspection.archives import npm

pytestmark = [pytest.mark.slow, pytest.mark.inspected]


def test_the_first_review_after_the_format_of_the_cache_changes_compares_the_files(people: CliOrg) -> None:
    for version in "1.0", "1.1":
        people.build(npm({"index.js": version}), f"widget-{version}.tgz")
    people.run("rita", "request widget@1.0 widget-1.0.tgz --yes")
    for name in "alice", "carol":
        people.run(name, "approve widget@1.0 widget-1.0.tgz --yes")

    (artifact,) = people.ceremony_states()[-1].request.artifacts
    file = LocalFile(name=artifact.name, sha256=artifact.digest.sha256.hex())
    cache = people.agent_factory.home("rita").inspected_directory
    (cache / file.key).unlink()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(inspector_runner, "INVENTORY_FORMAT", INVENTORY_FORMAT - 1)
        (cache / file.key).write_bytes(zlib.compress(b"an inventory in the earlier format"))

    assert "1 changed" in people.run("rita", "request widget@1.1 widget-1.1.tgz --yes").text
