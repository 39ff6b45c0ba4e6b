# SPDX-License-Identifier: Apache-2.0
"""Finds missing libraries, and builds the command that installs them into the running Python.

A plain installation has every library, but a minimal one has only those of one program. This module must load
in any installation, so it depends on no library itself.

The commands name the libraries, and never Quorumseal. Quorumseal is not on PyPI, so a package of that name
could be an attacker's (dependency confusion). If ``scripts/install`` made this installation, they name that
script instead, because pip would install a library's newest release, even a hijacked one.
"""

import os
import sys
from collections.abc import Mapping
from importlib.util import find_spec
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.terminal.untrusted_text import shell_quote

# Each table maps the name of a module to the package that provides it.
VERIFIER_LIBRARIES: Final = {"cryptography": "cryptography", "msgspec": "msgspec", "nacl": "pynacl"}
AIR_GAPPED_LIBRARIES: Final = {
    **VERIFIER_LIBRARIES,
    "Crypto": "pycryptodome",
    "jinja2": "jinja2",
    "tomlkit": "tomlkit",
}
AGENT_LIBRARIES: Final = {
    **AIR_GAPPED_LIBRARIES,
    "google.protobuf": "protobuf",
    "google.rpc": "googleapis-common-protos",
    "grpc": "grpcio",
    "jwt": "pyjwt",
}
ALL_LIBRARIES: Final = {
    **AGENT_LIBRARIES,
    "alembic": "alembic",
    "grpc_health": "grpcio-health-checking",
    "grpc_reflection": "grpcio-reflection",
    "prometheus_client": "prometheus-client",
    "segno": "segno",
    "sqlalchemy": "sqlalchemy",
    "starlette": "starlette",
    "uvicorn": "uvicorn",
}

_CLOUD_KMS_PACKAGES: Final = {f"securesystemslib[{service}]" for service in ("awskms", "azurekms", "gcpkms")}
# These are the lists in requirements/ that a hint can name, each with the packages that it is named for.
_PINNED_LISTS: Final = {
    "agent": set(AGENT_LIBRARIES.values()),
    "programs": set(ALL_LIBRARIES.values()),
    "coordinator": {"obstore", "psycopg[binary]"},
    "publisher": {"twine"},
    "kms": {"securesystemslib[vault]", *_CLOUD_KMS_PACKAGES},
}


def list_missing(libraries: Mapping[str, str]) -> list[str]:
    """Return the packages from one of this module's tables that are not installed, without loading any."""
    return sorted(package for module, package in libraries.items() if not _is_installed(module))


def check_installed(libraries: Mapping[str, str], needed_by: str) -> None:
    """Raise ``usage.install`` if a library from one of this module's tables is missing."""
    if missing := list_missing(libraries):
        raise missing_library_error(needed_by, *missing)


def missing_library_error(needed_by: str, *packages: str) -> UserFacingError:
    """Return the error for a command or a feature whose packages are not installed."""
    libraries = "a library that is" if len(packages) == 1 else "libraries that are"
    reason = f"{needed_by} needs {libraries} not installed"
    return UserFacingError("usage.install", reason, "To fix this, run:", command=install_command(*packages))


def install_command(*arguments: str) -> str:
    """Return a shell command that runs ``pip install`` with these arguments, or its equivalent here."""
    if lists := _read_installed_lists():
        # No list pins a cloud provider's own library, so pip adds it once the list "kms" is installed.
        needs_pip = "kms" in lists and _CLOUD_KMS_PACKAGES.issuperset(arguments)
        if not needs_pip:
            return _install_script_command(arguments)

    source = os.path.realpath(os.path.join(__file__, "../../.."))
    script = os.path.join(source, "scripts", "environment")
    is_virtual_environment = sys.prefix != sys.base_prefix
    if os.name == "posix" and os.path.exists(script) and not is_virtual_environment:
        # The system's Python is running the source directory, and most systems do not let pip change it.
        activate = os.path.join(source, ".venv", "bin", "activate")
        return f"{shell_quote(script)} && . {shell_quote(activate)}"

    from shutil import which  # This import would slow down every run of ``verify``.

    python = shell_quote(sys.executable)
    quoted_arguments = " ".join(shell_quote(argument) for argument in arguments)
    # Without -P, Python would run a downloaded pip.py in the current directory.
    with_pip = f"{python} -P -m pip install {quoted_arguments}"
    if _is_installed("pip"):
        return with_pip

    search_path = os.pathsep.join(_list_program_directories())
    if uv := which("uv", path=search_path):
        # Without --directory, a downloaded uv.toml in the current directory could choose the package index.
        return f"{shell_quote(uv)} pip install --directory / --python {python} {quoted_arguments}"

    # ensurepip starts another Python, to which it passes on -I but not -P.
    return f"{python} -I -m ensurepip && {with_pip}"


def upgrade_command() -> str:
    """Return the command to run in a newer version's source directory, or "" if it is not known."""
    return "scripts/install" if _read_installed_lists() else ""


def permanent_python() -> str:
    """Return a path to this installation's Python that stays valid after an upgrade."""
    if _read_installed_lists():
        return os.path.join(os.path.dirname(sys.prefix), "current", "bin", "python")
    return sys.executable


def _read_installed_lists() -> list[str]:
    """Return the lists from which ``scripts/install`` made this installation, or none if it did not."""
    try:
        with open(os.path.join(sys.prefix, "quorumseal-lists"), encoding="utf-8") as file:
            return file.read().split()
    except FileNotFoundError:
        return []


def _install_script_command(packages: tuple[str, ...]) -> str:
    source = os.path.realpath(os.path.join(sys.prefix, "quorumseal-source"))
    script = shell_quote(os.path.join(source, "scripts", "install"))
    for name, pinned_packages in _PINNED_LISTS.items():
        if pinned_packages.issuperset(packages):
            return f"{script} {name}"
    return script


def _list_program_directories() -> list[str]:
    absolute = [directory for directory in os.get_exec_path() if os.path.isabs(directory)]
    return [os.path.dirname(sys.executable), *absolute]


def _is_installed(module: str) -> bool:
    try:
        return find_spec(module) is not None
    except ModuleNotFoundError:  # The module's parent package is missing too.
        return False
