# SPDX-License-Identifier: Apache-2.0
"""Installs saved images with real runtimes, and reports the files and settings that a container would get.

Containerd runs in a mount namespace of its own, so that it leaves no mounts behind. It is used with both
ways of stacking layers: the native snapshotter and overlayfs. It also pulls images from a registry as it
does for Kubernetes, where it treats layers differently than in an import. Skopeo unpacks images into podman's
storage, with podman's own libraries.
"""

import hashlib
import json
import os
import shutil
import stat
import subprocess
import tarfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import grpc

from quorumseal.oci.registry import FetchedManifest
from tests.oci.fake_registry import FakeRegistry, small_registry

_MAX_SECONDS: Final = 60
_CONTAINERD_SETTINGS: Final = """
version = 2
root = "{directory}/data/root"
state = "{directory}/data/state"
disabled_plugins = ["io.containerd.internal.v1.opt"]
[grpc]
address = "{directory}/socket"
[plugins."io.containerd.grpc.v1.cri".containerd]
snapshotter = "native"
[plugins."io.containerd.grpc.v1.cri".cni]
conf_dir = "{directory}/data/cni"
bin_dir = "{directory}/data/cni"
"""


@dataclass(frozen=True)
class Installation:
    """What a runtime made of an image."""

    files: dict[str, str]
    """See ``describe_file``."""
    modes: dict[str, str]
    """The permissions and owners of regular files and directories, written as in an inventory."""
    command: list[str]
    user_id: str
    environment: list[str]
    working_directory: str


def describe_file(digest: str, link: str, *, is_set_uid: bool) -> str:
    return f"link to {link}" if link else digest + " set-uid" * is_set_uid


def _list_files(root: Path) -> dict[str, str]:
    files = {}
    for directory, directories, names in os.walk(root):
        # Overlayfs lists a whiteout that has nothing to hide, although no such file exists.
        for path in filter(os.path.lexists, (Path(directory, name) for name in directories + names)):
            mode = path.lstat().st_mode
            if not stat.S_ISDIR(mode):
                digest = (
                    hashlib.sha256(path.read_bytes()).hexdigest() if stat.S_ISREG(mode) else "special file"
                )
                link = str(os.readlink(path)) if stat.S_ISLNK(mode) else ""  # noqa: PTH115 - keeps "." as it is
                files[str(path.relative_to(root))] = describe_file(
                    digest, link, is_set_uid=bool(mode & stat.S_ISUID)
                )
    return files


def _list_modes(root: Path) -> dict[str, str]:
    modes = {}
    for directory, directories, names in os.walk(root):
        for path in (Path(directory, name) for name in directories + names):
            if not path.is_symlink() and path.exists():
                status = path.stat()
                owner = f", owner {status.st_uid}:{status.st_gid}" if status.st_uid or status.st_gid else ""
                modes[str(path.relative_to(root))] = f"{stat.S_IMODE(status.st_mode):04o}{owner}"
    return modes


def _run(*command: str | Path) -> str | None:
    """Return the output of a command, or None if it fails."""
    result = subprocess.run(
        command, capture_output=True, text=True, errors="replace", timeout=_MAX_SECONDS, check=False
    )
    return None if result.returncode else result.stdout


def can_run_runtimes() -> bool:
    programs = ("containerd", "ctr", "skopeo", "unshare", "nsenter")
    return all(map(shutil.which, programs)) and _run("unshare", "--mount", "true") is not None


def _publish(image: Path, registry: FakeRegistry, repository: str) -> bool:
    """Put the blobs of an OCI layout into a registry unchanged. Return False if the tar has no layout."""
    with tarfile.open(image) as archive:
        files = {
            member.name: file.read()
            for member in archive
            if member.isfile() and (file := archive.extractfile(member))
        }
    if "index.json" not in files:
        return False
    for name, data in files.items():
        digest = name.removeprefix("blobs/").replace("/", ":")
        registry.blobs[digest] = data
        if data.startswith(b'{"schemaVersion"') and (media_type := json.loads(data).get("mediaType")):
            registry.manifests[repository, digest] = FetchedManifest(data=data, media_type=media_type)
    top = json.loads(files["index.json"])["manifests"][0]["digest"]
    registry.manifests[repository, "latest"] = registry.manifests[repository, top]
    return True


class Containerd:
    """A running containerd, and a registry from which it can pull."""

    def __init__(self, directory: Path, process_id: int, registry: FakeRegistry) -> None:
        self._directory, self._process_id, self._registry = directory, process_id, registry
        self._names = (f"image-{number}" for number in count())
        self._enter = ("nsenter", f"--target={process_id}", "--mount")

    def _run_ctr(self, namespace: str, *words: str | Path) -> str | None:
        return _run(
            *self._enter, "ctr", f"--address={self._directory}/socket", f"--namespace={namespace}", *words
        )

    def import_image(self, image: Path, snapshotter: str) -> Installation | None:
        """Import an image into a new namespace, in which no layer of another image is known."""
        namespace = next(self._names)
        imported = self._run_ctr(namespace, "images", "import", f"--snapshotter={snapshotter}", image)
        return self._create_container(namespace, imported.split()[1], snapshotter) if imported else None

    def pull_image(self, image: Path) -> Installation | None:
        """Pull an image through the Container Runtime Interface, as a kubelet does."""
        repository = next(self._names)
        if not _publish(image, self._registry, repository):
            return None
        name = f"{self._registry.host}/{repository}:latest"
        request = bytes([0x0A, len(name) + 2, 0x0A, len(name)]) + name.encode()  # {image: {image: name}}
        with grpc.insecure_channel(f"unix://{self._directory}/socket") as channel:
            pull: grpc.UnaryUnaryMultiCallable[bytes, bytes] = channel.unary_unary(
                "/runtime.v1.ImageService/PullImage"
            )
            deadline = time.monotonic() + _MAX_SECONDS
            while True:
                try:
                    pull(request, timeout=_MAX_SECONDS)
                except grpc.RpcError as error:
                    if "not initialized yet" not in str(error) or time.monotonic() > deadline:
                        return None
                    time.sleep(0.05)
                else:
                    return self._create_container("k8s.io", name, "native")

    def _create_container(self, namespace: str, image: str, snapshotter: str) -> Installation | None:
        name, option = next(self._names), f"--snapshotter={snapshotter}"
        if self._run_ctr(namespace, "containers", "create", option, image, name) is None:
            return None
        process = json.loads(self._run_ctr(namespace, "containers", "info", "--spec", name) or "")["process"]
        target = self._directory / "data" / name
        mount_command = self._run_ctr(namespace, "snapshots", option, "mounts", target, name)
        assert _run(*self._enter, "sh", "-ec", f"mkdir {target}; {mount_command}") is not None
        root = Path(f"/proc/{self._process_id}/root{target}")
        return Installation(
            files=_list_files(root),
            modes=_list_modes(root),
            command=process.get("args", []),
            user_id=str(process["user"]["uid"]),
            environment=process.get("env", []),
            working_directory=process["cwd"],
        )


@contextmanager
def running_containerd() -> Iterator[Containerd]:
    """Start containerd. Its data is in a tmpfs, because overlayfs cannot be stacked on every file system."""
    with TemporaryDirectory() as name:  # The path of a socket must be short.
        directory = Path(name)
        (directory / "data").mkdir()
        (directory / "config.toml").write_text(_CONTAINERD_SETTINGS.format(directory=directory))
        script = "mount -t tmpfs tmpfs data && exec containerd --config config.toml"
        with subprocess.Popen(
            ["unshare", "--mount", "sh", "-c", script], cwd=directory, stderr=subprocess.DEVNULL
        ) as process:
            try:
                deadline = time.monotonic() + _MAX_SECONDS
                while not (directory / "socket").exists():
                    assert process.poll() is None, "containerd has exited"
                    assert time.monotonic() < deadline, "containerd has not started"
                    time.sleep(0.05)
                with small_registry() as registry:
                    yield Containerd(directory, process.pid, registry)
            finally:
                process.kill()


def install_with_skopeo(image: Path, transport: str) -> Installation | None:
    """Unpack an image as ``podman load`` does. ``transport`` is ``oci-archive`` or ``docker-archive``."""
    with TemporaryDirectory() as name:
        directory, target = Path(name), f"containers-storage:[vfs@{name}/root+{name}/run]widget"
        skopeo = ("unshare", "--mount", "skopeo", "--insecure-policy", f"--tmpdir={name}")
        if _run(*skopeo, "copy", "--quiet", f"{transport}:{image}", target) is None:
            return None
        if (inspected := _run(*skopeo, "inspect", "--config", target)) is None:
            return None
        settings = json.loads(inspected)["config"]
        (stored,) = json.loads((directory / "root/vfs-images/images.json").read_text())
        root = directory / "root/vfs/dir" / stored["layer"]
        return Installation(
            files=_list_files(root),
            modes=_list_modes(root),
            command=settings.get("Entrypoint", []) + settings.get("Cmd", []),
            user_id=settings.get("User", "").partition(":")[0] or "0",
            environment=settings.get("Env", []),
            working_directory=settings.get("WorkingDir", "/"),
        )
