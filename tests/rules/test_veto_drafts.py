# SPDX-License-Identifier: Apache-2.0
"""An agent can tell that a veto is not allowed without trying to append it to the log."""

from quorumseal.replay.statement_checks import read_statement
from quorumseal.rules.admission import check_admissible
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import key
from tests.kernel.results import answer


def test_a_veto_by_a_signer_without_a_veto_role_is_not_admissible() -> None:
    org = InMemoryOrg()
    veto = read_statement(org.signed_veto("rita").payload)

    result = answer(check_admissible, veto, key("rita"), org.state, org.store, at=org.now)

    assert result == "decision.not_allowed no_role"
