# SPDX-License-Identifier: Apache-2.0
"""An agent's folder: ``--home``, ``$QUORUMSEAL_HOME`` or ``~/.quorumseal``."""

from pathlib import Path

from quorumseal.kernel.trust import Trust
from quorumseal.value import Value


class AgentSettings(Value):
    """``agent.toml``.  Paths begin in the home."""

    name: str
    organisation: str
    coordinator: str
    certificate: Path | None = None
    key: str | None = None
    """A key source; an auditor has none."""
    next_key: str | None = None
    """It takes over once the policy lists it."""
    passphrase_file: Path | None = None
    agent_key: Path
    artifacts: Path | None = None
    """A folder in which to look for the files of a release."""
    fetch: tuple[str, ...] = ()
    """The beginnings of addresses from which artifacts are downloaded without asking."""
    approve_matching: bool = False
    """A machine's ``agent run`` approves what has the same bytes as its own files."""


class Home:
    """The files of one agent."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder

    @classmethod
    def find(cls, option: str | None) -> "Home":
        raise NotImplementedError

    @property
    def has_joined(self) -> bool:
        raise NotImplementedError

    def read_settings(self) -> AgentSettings:
        raise NotImplementedError

    def write_settings(self, settings: AgentSettings) -> None:
        """Make the folder, too, for its owner alone."""
        raise NotImplementedError

    def read_trust(self) -> Trust | None:
        """Return ``trust.json``, with the root that its owner confirmed; None until then."""
        raise NotImplementedError

    def write_trust(self, trust: Trust) -> None:
        raise NotImplementedError
