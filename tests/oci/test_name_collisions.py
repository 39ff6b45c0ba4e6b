# SPDX-License-Identifier: Apache-2.0
"""An image is named after its repository, and no other artifact of its release can have that name."""

import pytest

from tests.harness.cli_org import CliOrg
from tests.oci.fake_registry import FakeRegistry
from tests.oci.small_image import small_image


@pytest.mark.slow
def test_a_file_cannot_have_the_name_of_an_image(people: CliOrg, registry: FakeRegistry) -> None:
    small_image().place(registry, "1.0")
    people.build(b"program", "widget")
    line = f"request widget@1.0 widget --image {registry.host}/widget:1.0 --yes"

    assert "Two artifacts would have the same name" in people.refused("rita", line, exit_code=2).text
