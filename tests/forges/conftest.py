# SPDX-License-Identifier: Apache-2.0
import pytest

from quorumseal_addons.forges.clients import archive, unpacker


@pytest.fixture
def unpacked_here(monkeypatch: pytest.MonkeyPatch) -> None:
    """Spare the child process, which takes longer than most tests."""
    monkeypatch.setattr(archive, "_run_unpacker", unpacker.unpack)
