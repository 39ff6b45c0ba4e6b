# SPDX-License-Identifier: Apache-2.0
"""Finds the user's registry credentials in the places where docker, podman, and oras store them."""

import json
import os
import re
import subprocess
from base64 import b64decode
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Final

from quorumseal.frozen import Frozen, Hidden
from quorumseal.oci.errors import ImageError
from quorumseal.terminal.status_line import STATUS_LINE

_MAX_FILE_BYTES: Final = 1 << 20
_HELPER: Final = re.compile(r"[A-Za-z0-9._-]{1,64}")
_HELPER_TIMEOUT_SECONDS: Final = 30
_HUB: Final = {"docker.io": "https://index.docker.io/v1/"}
_TOKEN: Final = "<token>"  # noqa: S105 - Helpers return this user name to mark an identity token.


class RegistryCredentials(Frozen):
    """Either a user name and a password, or an identity token that replaces both."""

    user: Hidden[str] = ""
    password: Hidden[str] = ""
    token: Hidden[str] = ""


def find_credentials(host: str, *, environment: Mapping[str, str] = os.environ) -> RegistryCredentials | None:
    """Return the credentials for a registry, or None if the user has not logged in to it."""
    names = [_HUB[host]] if host in _HUB else [host, f"https://{host}"]
    for file in _credential_files(environment):
        for name in names:
            if credentials := _read_credentials(file, name):
                return credentials
    return None


def _credential_files(environment: Mapping[str, str]) -> Iterator[Path]:
    """Yield the files that may contain credentials, in order of precedence."""
    if auth_file := environment.get("REGISTRY_AUTH_FILE"):
        yield Path(auth_file)
    yield Path(environment.get("DOCKER_CONFIG") or Path.home() / ".docker") / "config.json"
    if runtime := environment.get("XDG_RUNTIME_DIR"):
        yield Path(runtime) / "containers/auth.json"


def _read_credentials(file: Path, name: str) -> RegistryCredentials | None:
    try:
        with file.open("rb") as opened:
            config = json.loads(opened.read(_MAX_FILE_BYTES))

        helper = config.get("credHelpers", {}).get(name) or config.get("credsStore")
        if helper:
            credentials = _run_helper(str(helper), name)
            if credentials:
                return credentials

        entry = config.get("auths", {}).get(name, {})
        if token := entry.get("identitytoken"):
            return RegistryCredentials(token=str(token))
        user, colon, password = b64decode(entry.get("auth", "")).decode().partition(":")
    except FileNotFoundError:
        return None
    except OSError, ValueError, AttributeError, TypeError:
        reason = f"a registry credentials file is unreadable or malformed: {file}"
        raise ImageError("image.login", reason, "Repair or remove the file, and log in again.") from None

    return RegistryCredentials(user=user, password=password) if colon else None


@STATUS_LINE.hidden()  # The helper may prompt on the terminal.
def _run_helper(helper: str, name: str) -> RegistryCredentials | None:
    """Run a Docker credential helper, and return its credentials for the registry, or None if it has none."""
    if not _HELPER.fullmatch(helper):
        raise ValueError("invalid credential helper name")

    program = f"docker-credential-{helper}"
    try:
        result = subprocess.run(  # noqa: S603 - The user's own credentials file names this program.
            [program, "get"],
            input=name.encode(),
            capture_output=True,
            timeout=_HELPER_TIMEOUT_SECONDS,
            check=False,
        )
        if result.returncode:
            return None
        output: dict[str, Any] = json.loads(result.stdout)
        user = str(output["Username"])
        secret = str(output["Secret"])
    except OSError, ValueError, LookupError, TypeError, subprocess.TimeoutExpired:
        reason = f"the credential helper {program} did not return credentials for {name}"
        next_step = "Check that the helper runs, or remove it from your credentials file and log in again."
        raise ImageError("image.login", reason, next_step) from None

    if user == _TOKEN:
        return RegistryCredentials(token=secret)
    return RegistryCredentials(user=user, password=secret)
