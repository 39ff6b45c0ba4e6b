# SPDX-License-Identifier: Apache-2.0
"""Follows the troubleshooting guide's advice for a certificate authority that lacks ``keyUsage``."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest
from twine.repository import Repository

from tests.docs.guide import read_page
from tests.harness.company_authority import CompanyAuthority
from tests.harness.web import page, serving

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not shutil.which("openssl"), reason="reissuing a certificate, for lack of openssl"),
]


def test_twine_accepts_a_servers_existing_certificate_only_after_the_authority_is_reissued(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    blocks = re.findall(r"(?s)```sh\n(.*?)```", read_page("how-to/troubleshooting.md"))
    (reissue,) = (block for block in blocks if "keyUsage" in block)
    authority = CompanyAuthority(tmp_path)
    monkeypatch.setenv("no_proxy", "127.0.0.1")

    with (
        serving(lambda _: page(b"index"), authority.certify()) as host,
        Repository(f"https://{host}/", None, None).session as session,
    ):
        with pytest.raises(OSError, match="does not include key usage extension"):
            session.get(f"https://{host}/", verify=str(authority.file))

        subprocess.run(["sh", "-ec", reissue], cwd=tmp_path, check=True)

        assert session.get(f"https://{host}/", verify=str(tmp_path / "new-ca.pem")).content == b"index"
