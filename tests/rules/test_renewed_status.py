# SPDX-License-Identifier: Apache-2.0
"""A status entry out of turn."""

from tests.stage.documents import MINUTE
from tests.stage.office import Office


def test_a_status_is_renewed_only_once_the_last_is_too_old() -> None:
    office, written = Office(), []
    for minutes in (59, 1, 0):
        office.wait(minutes * MINUTE)
        with office.step() as step:
            step.renew_status(60 * MINUTE)
        written.append(sum(each.entry.type == "status" for each in office.store.entries))
    assert written == [1, 2, 2]
