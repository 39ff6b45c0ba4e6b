# SPDX-License-Identifier: Apache-2.0
"""Determines what a container image runs, as which user, and with which settings."""

import re
import shlex
from collections.abc import Iterator
from typing import Final

from quorumseal.artifacts.image_parser import ARTIFACT_TYPE
from signer_agent.inspection.installers.debian import find_system_hooks
from signer_agent.inspection.installers.execution_hooks import ExecutionHook
from signer_agent.inspection.inventory import ArchiveFormat, Inventory

_LOADS_CODE: Final = re.compile(
    r"LD_\w+|GCONV_PATH|BASH_ENV|ENV|PROMPT_COMMAND|\w*(?:_OPTIONS|OPTS?|STARTUP\w*|PROFILER\w*)"
    r"|(?:PYTHON|PERL5?|RUBY|NODE_|CLASS)(?:PATH|LIB|HOME|DB)|GIT_(?:SSH|EXEC|CONFIG|ASKPASS|PROXY)\w*|\w*(?:PROXY|INDEX_URL|REGISTRY|VERIFY\w*|REJECT_UNAUTHORIZED)",
    re.IGNORECASE,
)
"""Matches the environment variables that make programs load extra code or download from other servers."""


_DESCRIPTIVE: Final = re.compile(
    r"""(?:label | [a-z0-9 ]+?\ annotation (?:\ of\ the\ index)?)
      \ org\.(?:opencontainers\.image|label-schema)\.
    | (?:label\ [a-z_-]+ | config\ Image | config\ Hostname | Artifact\ config)$""",
    re.VERBOSE,
)
"""Matches settings that only describe an image, and that often differ between two legitimate builds."""


def _variables(inventory: Inventory) -> dict[str, str]:
    """Return the image's environment. The parser has already rejected variables without exactly one value."""
    try:
        words = shlex.split(inventory.settings.get("Env", ""))
    except ValueError:
        words = []
    return {name: value for name, _, value in (word.partition("=") for word in words)}


def find_execution_hooks(inventory: Inventory) -> Iterator[ExecutionHook]:
    """Yield an image's startup commands, variables that load code, and files that run automatically."""
    settings = inventory.settings
    starts = " ".join(filter(None, (settings.get("Entrypoint"), settings.get("Cmd"))))
    for place, when, command in (
        ("startup command", "when the container starts", starts),
        ("Healthcheck", "as the container's periodic health check", settings.get("Healthcheck")),
        ("OnBuild", "when other images are built from this image", settings.get("OnBuild")),
    ):
        if command:
            yield ExecutionHook(place=place, when=when, command=command)
    for name, value in _variables(inventory).items():
        if _LOADS_CODE.fullmatch(name):
            yield ExecutionHook(place=name, when="inside the container's programs", command=value)

    if inventory.format is ArchiveFormat.IMAGE:
        yield from find_system_hooks(inventory)


def is_root(inventory: Inventory) -> bool:
    """Return whether a container would start as root.

    The result is False for an OCI artifact, which cannot be run.
    """
    if ARTIFACT_TYPE in inventory.settings:
        return False
    user = inventory.settings.get("User", "").partition(":")[0].lstrip("+-0")  # Docker also reads +0 as 0.
    # Some versions of containerd start a container as root if its user ID does not fit into 31 bits.
    return user in ("", "root") or (user.isascii() and user.isdigit() and int(user[:11]) >= 1 << 31)


def find_settings(inventory: Inventory) -> list[tuple[str, str, str]]:
    """Return the kind, name, and value of each setting that runs no code but that a runtime may act on."""
    elsewhere = ("Entrypoint", "Cmd", "Env", "Healthcheck", "OnBuild", "User")
    settings = [item for item in inventory.settings.items() if item[0] not in elsewhere]
    variables = [item for item in _variables(inventory).items() if not _LOADS_CODE.fullmatch(item[0])]
    acted_on = [("setting", name, value) for name, value in settings if not _DESCRIPTIVE.match(name)]
    return acted_on + [("variable", name, value) for name, value in variables]


def list_all_settings(inventory: Inventory) -> dict[str, str]:
    """Return an image's settings, with a separate entry for each environment variable."""
    settings = {name: value for name, value in inventory.settings.items() if name != "Env"}
    return settings | {f"Env {name}": value for name, value in _variables(inventory).items()}


def list_changed_settings(old: Inventory, new: Inventory) -> list[str]:
    """Return every setting that differs, even if it was removed or differs only in a number."""
    before, now = list_all_settings(old), list_all_settings(new)
    names = sorted(before.keys() | now.keys(), key=lambda name: (bool(_DESCRIPTIVE.match(name)), name))
    changed = [name for name in names if before.get(name) != now.get(name)]
    return [f"{name}: {now.get(name, 'none')} (was {before.get(name, 'none')})" for name in changed]
