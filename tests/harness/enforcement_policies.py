# SPDX-License-Identifier: Apache-2.0
"""Fills in the guide's example policies for Kyverno and podman, as a reader of the guide would."""

import re
from pathlib import Path
from typing import Final

_GUIDE: Final = Path(__file__).parents[2] / "docs/how-to/enforce-on-kubernetes.md"


def kyverno_policy(repository: str, key_file: Path) -> str:
    """Return the Kyverno policy for a repository, which is written as ``HOST/NAME``."""
    host, _, name = repository.partition("/")
    key = "".join(key_file.read_text().splitlines()[1:-1])
    policy = _first_example("yaml").replace("PUBLIC_KEY", key).replace("registry.acme.example", host)
    return policy.replace("repository() == 'widget'", f"repository() == '{name}'")


def podman_policy(repository: str, key_file: Path) -> str:
    """Return the policy that podman, skopeo, and CRI-O read."""
    policy = _first_example("json").replace("registry.acme.example/widget", repository)
    return policy.replace("/etc/containers/acme.pem", str(key_file))


def _first_example(language: str) -> str:
    return str(re.findall(rf"(?s)```{language}\n(.*?)```", _GUIDE.read_text(encoding="utf-8"))[0])
