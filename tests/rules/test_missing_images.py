# SPDX-License-Identifier: Apache-2.0
"""A requester who forgot an image learns which repository the target takes its images from."""

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.publishers import PYPI, with_targets


def test_the_error_for_a_missing_image_names_the_staging_repository() -> None:
    staging = "registry.acme.example/staging/widget"
    target = replace(PYPI, files=(), staging=staging, location="oci:registry.acme.example/widget")
    org = InMemoryOrg(**with_targets(target))

    with pytest.raises(QuorumsealError) as raised:
        org.submit_request()

    assert raised.value.facts == {"target": target.name, "staging": staging}
    assert not org.state.open_ceremonies
