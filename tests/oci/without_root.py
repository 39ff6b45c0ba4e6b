# SPDX-License-Identifier: Apache-2.0
"""Lets root run a script as an unprivileged user who has subordinate IDs, as rootless Buildah requires.

The user is ``nobody``. The subordinate IDs exist only in a private mount namespace, so the computer's own
``/etc/subuid`` and ``/etc/subgid`` do not change.
"""

from pathlib import Path
from typing import Final

PROGRAMS: Final = ("newgidmap", "newuidmap", "setpriv", "unshare")
SHARED: Final = "/run/shared"
"""The path at which the user finds the shared directory, whose real parents may be closed to that user."""
_SUBORDINATE_IDS: Final = "nobody:100000:4000000"
"""Most users have only 65,536 IDs, but Buildah then could not unpack the random layers with larger owners."""
_DROP_ROOT: Final = f"""
    mount -t tmpfs -o mode=755 tmpfs /run
    mkdir /run/home /run/user {SHARED}
    mount --bind "$1" /run/home
    mount --bind "$2" {SHARED}
    chown nobody /run/home /run/user

    echo {_SUBORDINATE_IDS} >/run/subordinate-ids
    chmod 644 /run/subordinate-ids
    mount --bind /run/subordinate-ids /etc/subuid
    mount --bind /run/subordinate-ids /etc/subgid

    cd /run/home
    exec setpriv --reuid=nobody --regid="$(id -g nobody)" --clear-groups --reset-env \\
        env HOME=/run/home TMPDIR=/run/home XDG_RUNTIME_DIR=/run/user PATH=/usr/sbin:/usr/bin:/sbin:/bin \\
        sh -ec "$3"
"""


def command_without_root(script: str, *, home: Path, shared: Path) -> list[str]:
    """Return a command that runs a shell script as the unprivileged user.

    Args:
        script: The script, which starts in ``home``.
        home: An empty directory, which the user will own.
        shared: A directory that the script can read at the path ``SHARED``.
    """
    return ["unshare", "--mount", "sh", "-ec", _DROP_ROOT, "sh", str(home), str(shared), script]
