# SPDX-License-Identifier: Apache-2.0
"""``docs/examples/sign`` with the real signers and verifiers."""

import shlex

import pytest

from tests.release_key.native.formats import FORMATS
from tests.release_key.native.workshop import find_missing, open_workshop


@pytest.mark.slow
def test_each_stock_verifier_accepts_the_signed_file_and_refuses_the_unsigned() -> None:
    if missing := find_missing(FORMATS):
        pytest.skip(f"native signatures, for want of {', '.join(missing)}")
    with open_workshop(QUORUMSEAL_PRODUCT="widget", QUORUMSEAL_VERSION="1.0") as workshop:
        workshop.prepare(FORMATS)
        workshop.run("cp -r dist/. signed")
        for file in [each for each in (workshop.folder / "signed").rglob("*") if each.is_file()]:
            workshop.run(f"signing/sign {shlex.quote(str(file))}")
        for each in FORMATS:
            workshop.check_verifier(each)
