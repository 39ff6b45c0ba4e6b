# SPDX-License-Identifier: Apache-2.0
"""A lab is a throwaway Debian server on which the real Docker Engine, Kubernetes, and systemd can run.

The lab has its own mount, network, PID, UTS, IPC, and cgroup namespaces, so several labs can run at once. It
has no route to the outside, and its sysctls are read-only, except for those of its own network. It protects
the computer from accidents, but it is not a sandbox for hostile code.

The script ``prepare`` downloads the server's files once. The script ``boot`` mounts an overlay on them, and
keeps the lab running until its standard input is closed. The lab is therefore removed even if the test
process is killed.

Inside, the server has the address 10.77.0.1, pip installs from the downloaded wheels, and the working tree's
files are in ``/root/quorumseal``. A container runtime can keep its overlays in ``/lab/disk``.
"""

import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from docs.tools.project_files import list_project_files
from tests.harness.waiting import MAX_WAIT_SECONDS

CHECKOUT: Final = "/root/quorumseal"
CLIENT: Final = "/opt/client/bin/quorumseal"
HOST: Final = "releases.acme.internal"
"""For a name that ends in ``.internal``, Caddy uses its own certificate authority."""

_SCRIPTS: Final = Path(__file__).resolve().parent
_REPOSITORY: Final = _SCRIPTS.parents[2]
_FILES: Final = {
    "etc/hosts": f"127.0.0.1 localhost\n10.77.0.1 lab {HOST} db.acme.example s3.acme.example\n",
    "etc/resolv.conf": "nameserver 10.77.0.1\n",
    "etc/pip.conf": "[global]\nno-index=true\nfind-links=http://10.77.0.1:8099/\ntrusted-host=10.77.0.1\n",
}
_ENTER: Final = """
while read -r group; do echo $$ >"$group/cgroup.procs"; done <"$1"
exec nsenter --target "$2" --mount --net --pid --uts --ipc --cgroup \
    setpriv --bounding-set -sys_module,-sys_time,-sys_boot,-sys_rawio \
    env --ignore-environment --chdir=/root HOME=/root LANG=C.UTF-8 NO_COLOR=1 COLUMNS=200 \
    PATH=/usr/local/bin:/usr/sbin:/usr/bin:/lab/tools/bin bash -euo pipefail -c "$3"
"""
# As in the official image, Caddy runs as root, has a file capability, and keeps its data in /data.
_IMPORT_BASE_IMAGES: Final = """
tar --create -C /lab/base . -C / etc/pip.conf etc/ssl/certs/ca-certificates.crt |
    docker import --change 'ENV PATH=/usr/local/bin:/usr/bin:/bin' - python:3.14-slim-bookworm
cd "$(mktemp -d)"
chmod 755 .
mkdir -p etc/caddy data/caddy config/caddy srv
mkdir -m 1777 tmp
install -D /lib64/ld-linux-x86-64.so.2 lib64/ld-linux-x86-64.so.2
install -D /lab/tools/bin/caddy usr/bin/caddy
setcap cap_net_bind_service=+ep usr/bin/caddy
tar --create --xattrs --xattrs-include='*' . | docker import \
    --change 'ENV PATH=/usr/bin XDG_CONFIG_HOME=/config XDG_DATA_HOME=/data' --change 'WORKDIR /srv' \
    --change 'CMD ["caddy", "run", "--config", "/etc/caddy/Caddyfile", "--adapter", "caddyfile"]' - caddy:2
"""


class LabError(Exception):
    """This computer cannot run a lab, or could not remove one."""


class Lab:
    """A running lab. Use ``open_lab`` to get one."""

    def __init__(self, directory: Path) -> None:
        parent = (directory / "pid").read_text().strip()
        self._pid = subprocess.check_output(["pgrep", "--parent", parent], text=True).strip()
        self.cgroups_file = directory / "cgroups"
        self.root = Path(f"/proc/{self._pid}/root")
        """The lab's files. Do not follow an absolute symbolic link there, because it leads out of the lab."""

    def run(self, script: str, *, exit_code: int = 0) -> str:
        """Run a script as root with ``bash -euo pipefail``, and return its output and its error output."""
        # With a pipe instead of a file, this would also wait for the script's background processes.
        with tempfile.TemporaryFile("a+", errors="replace") as file:
            command = ["sh", "-ec", _ENTER, "sh", str(self.cgroups_file), self._pid, script]
            done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=file, stderr=file, check=False)
            file.seek(0)
            output = file.read()
        sys.stdout.write(f"$ {script.strip()}\n{output}\n")
        assert done.returncode == exit_code, f"The exit code was {done.returncode}:\n{script}\n{output}"
        return output

    def wait_for(self, script: str, *, seconds: int = MAX_WAIT_SECONDS) -> str:
        """Repeat a script until it succeeds, and return its last output."""
        return self.run(
            f"until output=$(bash -euo pipefail -c {shlex.quote(script)} 2>&1); do\n"
            f'    ((SECONDS < {seconds})) || {{ echo "$output"; exit 1; }}; sleep 0.5\n'
            'done; echo "$output"'
        )

    def daemon(self, name: str, command: str) -> None:
        """Start a shell command in the background, with its output in ``/var/log/NAME.log``."""
        self.run(f"setsid --fork bash -c {shlex.quote(command)} >>/var/log/{name}.log 2>&1")

    def start_docker(self) -> None:
        """Start the Docker Engine, and create substitutes for the official images of Python and Caddy."""
        self.daemon("dockerd", "dockerd --exec-opt native.cgroupdriver=cgroupfs")
        self.wait_for("docker version || { tail /var/log/dockerd.log; false; }")
        self.run(_IMPORT_BASE_IMAGES)

    def build_image(self, tag: str) -> None:
        """Build the shipped Containerfile from the lab's checkout."""
        self.run(f"cd {CHECKOUT}; docker build --quiet --file deploy/container/Containerfile --tag {tag} .")

    def install_client(self) -> None:
        """Install the signers' copy of Quorumseal as ``CLIENT``. It includes the operator's commands."""
        self.run(f"""
            cd {CHECKOUT}
            python3 -m venv --without-pip /opt/client
            install() {{ python3 -m pip --python /opt/client/bin/python install --quiet --no-compile "$@"; }}
            install --require-hashes -r requirements/programs.txt -r requirements/coordinator.txt
            install --no-deps --no-build-isolation .
        """)

    def change_version(self, version: str) -> None:
        """Make the lab's checkout a later build, as ``git pull`` would."""
        self.run(f"""sed -i -E 's/"[0-9]+\\.[0-9]+\\.[^"]+"/"{version}"/' {CHECKOUT}/quorumseal/version.py""")


@contextmanager
def open_lab() -> Iterator[Lab]:
    """Start a lab, and afterward remove all of its processes, mounts, cgroups, and files.

    Raises:
        LabError: This computer cannot run a lab, or the lab could not be removed.
    """
    _check_computer()
    listing = subprocess.check_output([_SCRIPTS / "prepare"], text=True)
    downloads = dict(line.split(" ", 1) for line in listing.splitlines())
    directory = Path(tempfile.mkdtemp(prefix="quorumseal-lab-", dir=Path(downloads["server"]).parent))
    # The new session keeps Ctrl-C from interrupting the removal.
    with subprocess.Popen(
        [_SCRIPTS / "boot", directory],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        env={**os.environ, **downloads},
        start_new_session=True,
    ) as boot:
        assert boot.stdin
        assert boot.stdout
        try:
            if boot.stdout.readline() != b"ready\n":
                raise LabError("This computer could not start a lab. The error output gives the reason.")
            lab = Lab(directory)
            _fill(lab)
            yield lab
        finally:
            boot.stdin.close()
            if boot.wait() != 0:
                raise LabError(f"The lab in {directory} could not be removed completely.")


def _check_computer() -> None:
    if os.geteuid() != 0:
        raise LabError("Only root can run a lab, because it creates namespaces and cgroups.")
    if not Path("/sys/fs/cgroup/freezer").is_dir():
        raise LabError("A lab needs cgroup v1 in /sys/fs/cgroup. It does not support cgroup v2 alone yet.")


def _fill(lab: Lab) -> None:
    """Give a new lab its settings, the working tree's files, and a package index."""
    for name, text in _FILES.items():
        (lab.root / name).unlink(missing_ok=True)
        (lab.root / name).write_text(text)
    for name in list_project_files(_REPOSITORY):
        copy = lab.root / CHECKOUT.lstrip("/") / name
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(_REPOSITORY / name, copy)
    lab.daemon("wheels", "python3 -m http.server --bind 10.77.0.1 --directory /lab/wheels 8099")
    lab.wait_for("curl --fail --silent --output /dev/null http://10.77.0.1:8099/")
