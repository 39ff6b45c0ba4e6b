# SPDX-License-Identifier: Apache-2.0
"""What approvers are shown, and sign, when the inspector looks into a release."""

import pytest

from tests.inspect.releases import junit, package
from tests.stage.people import People

pytestmark = [pytest.mark.inspected, pytest.mark.slow]


def test_a_failed_test_and_a_new_install_script_are_signed_only_by_name(people: People) -> None:
    people.build(package("1.0", postinstall="node setup.js"), "widget-1.0.tgz")
    people.build(junit(411, "tls: rejects an expired certificate"), "tests.xml")
    people.run("rita", "start widget@1.0 widget-1.0.tgz --evidence tests.xml --yes")
    answer = people.refused("alice", "approve widget@1.0 --yes")
    assert "--despite install-script,tests-failed --why TEXT" in answer.err
