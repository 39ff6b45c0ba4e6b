# SPDX-License-Identifier: Apache-2.0
"""The proofs have four codes, so their tests tell faults apart by the detail."""

import re

import pytest

from quorumseal.errors import QuorumsealError


def refuses(kind: type[QuorumsealError], detail: str) -> pytest.RaisesExc[QuorumsealError]:
    """Expect an error of this kind, in whose detail the pattern is found."""

    def has_detail(error: QuorumsealError) -> bool:
        return re.search(detail, str(error.facts["detail"])) is not None

    return pytest.raises(kind, check=has_detail)
