# SPDX-License-Identifier: Apache-2.0
"""Assertions on an error's detail text, which tells apart failures that share an error code."""

import re

import pytest

from quorumseal.errors import QuorumsealError


def refuses(kind: type[QuorumsealError], detail: str) -> pytest.RaisesExc[QuorumsealError]:
    """Expect an error of this type whose detail matches the regular expression."""

    def has_detail(error: QuorumsealError) -> bool:
        return re.search(detail, str(error.facts["detail"])) is not None

    return pytest.raises(kind, check=has_detail)
