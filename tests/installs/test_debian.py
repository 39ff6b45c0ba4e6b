# SPDX-License-Identifier: Apache-2.0
"""The production guide gives a minimal Debian system a Python that the services can use."""

import re
import shlex
import shutil
import subprocess
from hashlib import sha256
from pathlib import Path

import pytest

from tests.deploy.systemd_guides import PRODUCTION, block
from tests.installs.computer import ROOT

pytestmark = [
    pytest.mark.slow,
    pytest.mark.deep("installs"),
    pytest.mark.timeout(3600),
    pytest.mark.skipif(not shutil.which("mmdebstrap"), reason="a minimal Debian, for lack of mmdebstrap"),
]

AS_SERVICE = "setpriv --reuid nobody --regid nogroup --clear-groups /opt/quorumseal/bin"


def _with_local_micromamba(commands: str, directory: Path) -> str:
    """Replace the download from GitHub with a copy of this computer's micromamba, which may be newer."""
    copy = directory / "micromamba"
    shutil.copyfile(shutil.which("micromamba") or "micromamba", copy)

    commands = re.sub(r'"\$releases/\S+"', "file:///root/micromamba", commands)
    return re.sub(r"sum=\w+", f"sum={sha256(copy.read_bytes()).hexdigest()}", commands)


@pytest.mark.parametrize("release", ["bookworm", "trixie"])
def test_an_unprivileged_user_can_run_what_the_guide_installs(tmp_path: Path, release: str) -> None:
    # The guide's other commands for the server need systemd.
    lines = block(PRODUCTION, "requirements/coordinator.txt").splitlines()
    install = "\n".join(line for line in lines if "/opt/quorumseal" in line)
    script = f"""
        mkdir /root/source && cd /root/source && tar --no-same-owner -xf ../source.tar
        {_with_local_micromamba(block(PRODUCTION, "micromamba create"), tmp_path)}
        {install}
        cd /
        {AS_SERVICE}/quorumseal --version
        {AS_SERVICE}/python -c 'import ssl, sqlite3, compression.zstd; print(ssl.get_default_verify_paths())'
        test /opt/python/ssl/cert.pem -ef /etc/ssl/certs/ca-certificates.crt
    """
    (tmp_path / "script").write_text(script)
    subprocess.run(["git", "archive", "--output", tmp_path / "source.tar", "HEAD"], cwd=ROOT, check=True)

    hooks = [
        f"copy-in {shlex.join(map(str, tmp_path.iterdir()))} /root",
        # This computer may reach the package servers through a proxy that has its own certificate authority.
        'mkdir -p "$1/usr/local/share/ca-certificates"',
        "sync-in /usr/local/share/ca-certificates /usr/local/share/ca-certificates",
        'chroot "$1" env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin bash -e /root/script',
    ]
    # The namespaces ensure that even a failure leaves no mount or process behind.
    command = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "mmdebstrap"]
    command += ["--variant=minbase", "--format=null", "--dpkgopt=force-unsafe-io"]
    command += [f"--customize-hook={hook}" for hook in hooks]
    subprocess.run([*command, release], stdin=subprocess.DEVNULL, check=True)
