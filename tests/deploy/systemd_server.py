# SPDX-License-Identifier: Apache-2.0
"""Boots servers with a real systemd inside a lab. Each has its own disk, and all share the lab's network."""

import shlex
from typing import Final

from tests.deploy.lab import CHECKOUT, Lab

OFFSITE: Final = "/lab/disk/offsite"
"""All servers can reach this directory, which takes the place of copying files to another computer."""

# systemd needs cgroup v2, so the server's mount namespace gets only that hierarchy.
_BOOT: Final = """
mkdir -p {disk}/upper {disk}/work {disk}/root {offsite}
mount -t overlay -o lowerdir=/,upperdir={disk}/upper,workdir={disk}/work overlay {disk}/root
systemctl --root {disk}/root mask --quiet docker.service docker.socket containerd.service \
    postgresql.service dnsmasq.service console-getty.service
umount --recursive /sys/fs/cgroup
mount -t cgroup2 cgroup2 /sys/fs/cgroup
echo $$ >"$(mktemp --directory --tmpdir=/sys/fs/cgroup)/cgroup.procs"
echo $$ >{disk}/pid
exec systemd-nspawn --directory {disk}/root --machine {name} --boot --register=no --keep-unit --console=pipe \
    --resolv-conf=off --timezone=off --link-journal=no \
    --bind-ro {checkout} --bind-ro /lab/tools --bind-ro /lab/node --bind {offsite}
"""


class SystemdServer:
    """A server under ``systemd-nspawn``, on which nothing of Quorumseal is running or set up yet."""

    def __init__(self, lab: Lab, name: str) -> None:
        self._lab = lab
        self._disk = f"/lab/disk/{name}"
        self._name = name
        self._boot()

    def _boot(self) -> None:
        boot = _BOOT.format(disk=self._disk, name=self._name, checkout=CHECKOUT, offsite=OFFSITE)
        self._lab.daemon(self._name, f"unshare --mount bash -ec {shlex.quote(boot)}")
        self._init = self._lab.wait_for(
            f"cat /var/log/{self._name}.log >&2; pgrep --parent $(cat {self._disk}/pid) --exact systemd"
        ).split()[-1]
        self.wait_for("systemctl is-active multi-user.target")

    def run(self, script: str, *, exit_code: int = 0) -> str:
        """Run a script as root, in the top directory of the repository, and return its output."""
        return self._lab.run(self._enter(script), exit_code=exit_code)

    def wait_for(self, script: str) -> str:
        """Repeat a script until it succeeds, and return its last output."""
        return self._lab.wait_for(self._enter(script))

    def write(self, path: str, text: str) -> None:
        """Save a text file as root."""
        self.run(f"printf %s {shlex.quote(text)} >{path}")

    def reboot(self) -> None:
        """Shut the server down in an orderly way, and boot it again from the same disk."""
        self._lab.run(f"kill -s RTMIN+4 {self._init}")
        self._lab.wait_for(f"test ! -e /proc/$(cat {self._disk}/pid)")
        self._boot()

    def destroy(self) -> None:
        """Kill all of the server's processes at once, and delete its disk."""
        self._lab.run(f"kill -KILL {self._init}")
        self._lab.wait_for(f"test ! -e /proc/$(cat {self._disk}/pid)")
        self._lab.run(f"rm -r {self._disk}")

    def _enter(self, script: str) -> str:
        quoted = shlex.quote(f"cd {CHECKOUT}\n{script}")
        return f"nsenter --all --target {self._init} bash -euo pipefail -c {quoted}"
