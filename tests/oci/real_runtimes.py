# SPDX-License-Identifier: Apache-2.0
"""Unpacks stacks of layers with Docker, Podman, containerd, Buildah, and umoci, and describes the results.

Each runtime is a context manager that yields a function from an image's number to its file system. The
function raises ``CalledProcessError`` if the runtime cannot unpack the image. Only root can use them,
including the runtime that gives up root before it unpacks an image.
"""

import hashlib
import json
import os
import shutil
import signal
import stat
import subprocess
import sys
import tarfile
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from quorumseal.oci.registry import FetchedManifest
from quorumseal.proofs.strict_json.values import digest_of
from signer_agent.inspection.inventory import ContainedFile
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually
from tests.oci import without_root
from tests.oci.fake_registry import FakeRegistry, small_registry
from tests.oci.hostile_images import MANIFEST

Tree = dict[str, ContainedFile]
Unpack = Callable[[int], Tree]
PROGRAMS: Final = (
    *("buildah", "containerd", "ctr", "podman", "umoci"),
    *("docker", "docker-buildx", "dockerd", "ip", "ps", "runc"),
    *without_root.PROGRAMS,
)
DOCKER_STORES: Final = ("classic", "containerd")
ROOTLESS: Final = "buildah-rootless"
UNOPENABLE: Final = ContainedFile(size=0, digest="", mode="a listed name that cannot be opened")
"""overlayfs lists a whiteout's name if no other layer has its directory. A shell's ``*`` then matches it."""
IGNORED_MARKS: Final = (("user.overlay.origin", b""), ("user.overlay.impure", b"y"))
"""Rootless Buildah leaves these attributes in layers, and the review deliberately does not list them."""
_POLICY: Final = '{"default": [{"type": "insecureAcceptAnything"}]}'
_TAG: Final = "org.opencontainers.image.ref.name"
_CONTAINERD_CONFIG: Final = """version = 2
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]
"""
"""These plugins would create directories in ``/etc`` and ``/opt``."""
_PRIVATE_DIRECTORIES: Final = "mount -t tmpfs tmpfs /run; mount -t tmpfs tmpfs /var/lib"
"""Docker and Podman write to these directories whatever their options say."""
_BORROWED: Final = ("usr", "lib", "lib64")
"""The images have no programs, so a container gets these directories from this computer."""
_ADDED_BY_DOCKER: Final = (".dockerenv", "dev", "etc", "proc", "sys")
_DEVICES: Final = {stat.S_IFCHR: (3, "a device"), stat.S_IFBLK: (4, "a device"), stat.S_IFIFO: (6, "a pipe")}


def write_layout(layout: Path, stacks: Mapping[int, Sequence[bytes]]) -> None:
    """Write an OCI layout that has an image for each stack, with the stack's number as its tag."""
    (layout / "blobs/sha256").mkdir(parents=True)

    def add(data: bytes, kind: str) -> dict[str, object]:
        digest = digest_of(data)
        (layout / "blobs" / digest.replace(":", "/")).write_bytes(data)
        return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": digest, "size": len(data)}

    manifests = []
    for number, layers in stacks.items():
        rootfs = {"type": "layers", "diff_ids": [digest_of(layer) for layer in layers]}
        config = {"os": "linux", "architecture": "amd64", "rootfs": rootfs}
        manifest = {
            "schemaVersion": 2,
            "config": add(json.dumps(config).encode(), "config.v1+json"),
            "layers": [add(layer, "layer.v1.tar") for layer in layers],
        }
        tag = {"annotations": {_TAG: str(number)}}
        manifests.append(add(json.dumps(manifest).encode(), "manifest.v1+json") | tag)

    (layout / "index.json").write_text(json.dumps({"schemaVersion": 2, "manifests": manifests}))
    (layout / "oci-layout").write_text('{"imageLayoutVersion": "1.0.0"}')


def _find_image(layout: Path, number: int) -> tuple[str, str]:
    """Return the digest of an image's manifest, and the chain ID of its last layer."""
    manifests = json.loads((layout / "index.json").read_bytes())["manifests"]
    (digest,) = (found["digest"] for found in manifests if found["annotations"][_TAG] == str(number))
    first, *others = json.loads((layout / "blobs" / digest.replace(":", "/")).read_bytes())["layers"]
    chain_id = first["digest"]
    for layer in others:
        chain_id = digest_of(f"{chain_id} {layer['digest']}".encode())
    return digest, chain_id


def read_tree(root: Path, ignored: Collection[str] = ()) -> Tree:
    """Describe a directory in the review's notation, without using the review's code."""
    tree = {"/": _describe(root)}
    unread = [root]  # os.walk would silently skip a directory that it cannot list.
    while unread:
        for path in unread.pop().iterdir():
            name = f"/{path.relative_to(root)}"
            if name.removeprefix("/") in ignored:
                continue
            if not os.path.lexists(path):
                tree[name] = UNOPENABLE
            elif stat.S_ISDIR(path.lstat().st_mode):
                tree[f"{name}/"] = _describe(path)
                unread.append(path)
            else:
                tree[name] = _describe(path)
    return tree


def _describe(path: Path) -> ContainedFile:
    status = path.lstat()
    kind = stat.S_IFMT(status.st_mode)
    parts = [] if kind == stat.S_IFLNK else [f"{stat.S_IMODE(status.st_mode):04o}"]
    if status.st_uid or status.st_gid:
        parts.append(f"owner {status.st_uid}:{status.st_gid}")

    link = os.readlink(path) if kind == stat.S_IFLNK else ""  # noqa: PTH115 - Path would remove "./".
    if kind in _DEVICES:
        number, link = _DEVICES[kind]
        parts.append(f"type {number}, device {os.major(status.st_rdev)}:{os.minor(status.st_rdev)}")

    attributes = []
    for key in sorted(os.listxattr(path, follow_symlinks=False)):
        value = os.getxattr(path, key, follow_symlinks=False)
        if (key, value) not in IGNORED_MARKS:
            attributes.append((f"SCHILY.xattr.{key}".encode(), value))
    if attributes:
        parts.append(f"extended attributes {hashlib.sha256(repr(attributes).encode()).hexdigest()[:32]}")

    contents = path.read_bytes() if kind == stat.S_IFREG else b""
    digest = "" if kind == stat.S_IFDIR else hashlib.sha256(link.encode() or contents).hexdigest()
    return ContainedFile(size=len(contents), digest=digest, link=link, mode=", ".join(parts))


def _run(*words: str | Path) -> str:
    ended = subprocess.run(words, capture_output=True, text=True, check=True, timeout=MAX_WAIT_SECONDS)
    return ended.stdout.strip()


def _read_and_unmount(root: Path) -> Tree:
    try:
        return read_tree(root)
    finally:
        # A CalledProcessError would discard the tree, as if the runtime had refused the image.
        assert subprocess.run(["umount", root], check=False, timeout=MAX_WAIT_SECONDS).returncode == 0


@contextmanager
def _containerd(snapshotter: str, layout: Path, directory: Path) -> Iterator[Unpack]:
    socket = directory / "socket"
    ctr = partial(_run, "ctr", "--address", socket)
    with tarfile.open(directory / "images.tar", "w") as archive:
        archive.add(layout, ".")

    def unpack(number: int) -> Tree:
        # "ctr images mount" would be shorter, but it ignores the choice of a snapshotter.
        digest, chain_id = _find_image(layout, number)
        ctr("snapshots", "unpack", f"--snapshotter={snapshotter}", digest)
        printed = ctr(
            "snapshots", f"--snapshotter={snapshotter}", "prepare", "--mounts", str(number), chain_id
        )
        assert f"snapshotter.v1.{snapshotter}/" in printed
        (mount,) = json.loads(printed)
        root = directory / str(number)
        root.mkdir()
        _run("mount", "-t", mount["Type"], "-o", ",".join(mount["Options"]), mount["Source"], root)
        return _read_and_unmount(root)

    config = directory / "config.toml"
    config.write_text(_CONTAINERD_CONFIG)
    words = [
        f"--config={config}",
        f"--address={socket}",
        f"--root={directory}/root",
        f"--state={directory}/run",
    ]
    with (directory / "log.txt").open("wb") as log:
        daemon = subprocess.Popen(["containerd", *words], stdout=log, stderr=log)
    try:
        eventually(lambda: socket.exists() or daemon.poll() is not None, "containerd's socket")
        assert daemon.poll() is None, (directory / "log.txt").read_text()
        ctr("images", "import", "--no-unpack", "--base-name=example.test/stack", directory / "images.tar")
        yield unpack
    finally:
        daemon.terminate()
        daemon.wait(MAX_WAIT_SECONDS)


@contextmanager
def _buildah(driver: str, layout: Path, directory: Path) -> Iterator[Unpack]:
    policy = directory / "policy.json"
    policy.write_text(_POLICY)

    def unpack(number: int) -> Tree:
        # Buildah reads its whole store at each start, so each image gets an empty one.
        with TemporaryDirectory(dir=directory) as store:
            words = [f"--root={store}/root", f"--runroot={store}/run", f"--storage-driver={driver}"]
            if driver == "overlay":
                words.append("--storage-opt=overlay.skip_mount_home=true")
            source = f"oci:{layout}:{number}"
            container = _run("buildah", *words, "from", "--quiet", f"--signature-policy={policy}", source)
            root = Path(_run("buildah", *words, "mount", container))
            return _read_and_unmount(root) if driver == "overlay" else read_tree(root)

    yield unpack


@contextmanager
def _rootless_buildah(layout: Path, directory: Path) -> Iterator[Unpack]:
    def unpack(number: int) -> Tree:
        source = f"oci:{without_root.SHARED}:{number}"
        script = f"""
            echo '{_POLICY}' >policy.json
            export STORAGE_DRIVER=overlay
            container=$(buildah from --quiet --signature-policy=policy.json {source})
            buildah unshare --mount "ROOT=$container" sh -c 'echo $$ $(stat -f -c %T $ROOT) $ROOT; cat'"""
        with TemporaryDirectory(dir=directory) as home:
            command = without_root.command_without_root(script, home=Path(home), shared=layout)
            with _keep_mounted(command) as (process_id, root):
                return _read_tree_of_process(process_id, root)

    yield unpack


@contextmanager
def _keep_mounted(command: list[str]) -> Iterator[tuple[str, str]]:
    """Run a shell that mounts an image in its own namespace, and yield its process ID and the mount point.

    The shell prints its ID, the type of the file system, and the mount point. It ends with its input.
    """
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True) as shell:
        assert shell.stdout
        mounted = shell.stdout.readline()
        if not mounted:
            _, errors = shell.communicate(timeout=MAX_WAIT_SECONDS)
            raise subprocess.CalledProcessError(shell.returncode, command, stderr=errors)

        process_id, file_system, root = mounted.split()
        assert file_system == "overlayfs", "The runtime did not use the kernel's overlayfs."
        yield process_id, root


def _read_tree_of_process(process_id: str, root: str) -> Tree:
    """Describe a directory with the owners and the capabilities that another user namespace sees."""
    # A process that has threads cannot enter a user namespace, and no process can return from one.
    command = [sys.executable, "-m", __name__, process_id, root]
    project = Path(__file__).parents[2]
    ended = subprocess.run(command, cwd=project, capture_output=True, check=False, timeout=MAX_WAIT_SECONDS)
    assert ended.returncode == 0, ended.stderr.decode()
    return {path: ContainedFile(**fields) for path, fields in json.loads(ended.stdout).items()}


def _enter_namespace(path: str) -> None:
    with Path(path).open("rb") as namespace:
        os.setns(namespace)


def _print_tree_of_process(process_id: str, root: str) -> None:
    os.chdir(f"/proc/{process_id}/root{root}")
    _enter_namespace(f"/proc/{process_id}/ns/user")

    described = {}
    for path, file in read_tree(Path()).items():
        described[path] = {"size": file.size, "digest": file.digest, "link": file.link, "mode": file.mode}
    json.dump(described, sys.stdout)


@contextmanager
def _umoci(layout: Path, directory: Path) -> Iterator[Unpack]:
    def unpack(number: int) -> Tree:
        root = directory / str(number)
        _run("umoci", "raw", "unpack", f"--image={layout}:{number}", root)
        return read_tree(root)

    yield unpack


@contextmanager
def _podman(layout: Path, directory: Path) -> Iterator[Unpack]:
    policy = directory / "policy.json"
    policy.write_text(_POLICY)

    # Podman does not look for its helper programs in the directory to which conda installs them.
    prefix = _find_program("podman").resolve().parents[1]
    settings = directory / "containers.conf"
    settings.write_text(f"""[engine]
        conmon_path = ["{prefix}/bin/conmon"]
        helper_binaries_dir = ["{prefix}/lib/podman"]
        runtime = "runc"
        cgroup_manager = "cgroupfs"
        events_logger = "none"
        lock_type = "file"
        [network]
        network_backend = "netavark"
        network_config_dir = "{directory}/networks"
    """)

    def unpack(number: int) -> Tree:
        with TemporaryDirectory(dir=directory) as store:
            podman = f"podman --root={store} --storage-driver=overlay"
            script = f"""{_PRIVATE_DIRECTORIES}
                export CONTAINERS_CONF={settings}
                image=$({podman} pull --quiet --signature-policy={policy} oci:{layout}:{number})
                container=$({podman} create --network=none $image unused)
                root=$({podman} mount $container)
                echo $$ $(stat -f -c %T $root) $root
                cat"""
            with _keep_mounted(["unshare", "--mount", "sh", "-ec", script]) as (process_id, root):
                return read_tree(Path(f"/proc/{process_id}/root{root}"))

    yield unpack


def _find_program(name: str) -> Path:
    path = shutil.which(name)
    assert path, name
    return Path(path)


@dataclass(frozen=True)
class Docker:
    """A Docker daemon, and the only registry that it can reach."""

    directory: Path
    process_id: int
    registry: FakeRegistry

    def run(self, *words: str | Path) -> str:
        """Run the command ``docker``, and return its output."""
        return _run("docker", f"--config={self.directory}", f"--host=unix://{self.directory}/socket", *words)

    def publish(self, digest: str, blobs: Mapping[str, bytes]) -> str:
        """Put an image into the registry, and return its reference. The blobs include the manifest."""
        self.registry.blobs.update(blobs)
        self.registry.manifests["stack", digest] = FetchedManifest(data=blobs[digest], media_type=MANIFEST)
        return f"{self.registry.host}/stack@{digest}"

    def build(self, dockerfile: str) -> str:
        """Build an image with the daemon's BuildKit, and return its name."""
        with TemporaryDirectory(dir=self.directory) as context:
            Path(context, "Dockerfile").write_text(dockerfile)
            self._must_run("build", "--tag=built", context)
        return "built"

    def read_container(self, image: str) -> Tree:
        """Start a container, and describe the files that its process sees."""
        volumes = [f"--volume=/{name}:/{name}:ro" for name in _BORROWED]
        container = self.run("run", "--detach", "--network=host", *volumes, image, "/usr/bin/sleep", "inf")
        try:
            inner_id = self._must_run("inspect", "--format={{.State.Pid}}", container)
            root = Path(f"/proc/{self.process_id}/root/proc/{inner_id}/root")
            return read_tree(root, ignored=(*_BORROWED, *_ADDED_BY_DOCKER))
        finally:
            self._must_run("rm", "--force", container)

    def _must_run(self, *words: str | Path) -> str:
        """Run a command whose failure must fail the test, and not count as an image that Docker refuses."""
        try:
            return self.run(*words)
        except subprocess.CalledProcessError as error:
            raise AssertionError(error.stderr) from error


@contextmanager
def start_docker(store: str, directory: Path) -> Iterator[Docker]:
    """Run a daemon with one of ``DOCKER_STORES``. ``directory`` must be empty, and have a short path.

    The daemon has its own mounts, processes, and network, so it cannot disturb this computer's Docker.
    """
    driver = "overlay2" if store == "classic" else "overlayfs"
    settings = {
        "hosts": [f"unix://{directory}/socket"],
        "containerd": "/run/containerd/containerd.sock",
        "data-root": f"{directory}/data",
        "storage-driver": driver,
        "features": {"containerd-snapshotter": store == "containerd"},
        "exec-opts": ["native.cgroupdriver=cgroupfs"],
        "bridge": "none",
        **dict.fromkeys(("iptables", "ip6tables", "userland-proxy"), False),
    }
    (directory / "daemon.json").write_text(json.dumps(settings))
    (directory / "containerd.toml").write_text(_CONTAINERD_CONFIG)
    (directory / "cli-plugins").mkdir()
    (directory / "cli-plugins/docker-buildx").symlink_to(_find_program("docker-buildx"))

    script = f"""{_PRIVATE_DIRECTORIES}
        ip link set lo up
        containerd --config={directory}/containerd.toml --root={directory}/containerd &
        exec dockerd --config-file={directory}/daemon.json"""
    namespaces = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
    log = directory / "log.txt"
    with log.open("wb") as output:
        parent = subprocess.Popen([*namespaces, "sh", "-ec", script], stdout=output, stderr=output)

    with ExitStack() as running:
        running.callback(parent.wait, MAX_WAIT_SECONDS)
        running.callback(parent.kill)
        eventually(lambda: "API listen" in log.read_text() or parent.poll() is not None, "Docker's socket")
        assert parent.poll() is None, log.read_text()

        # When the daemon has ended, the kernel has also ended every other process in its namespace.
        process_id = int(_run("ps", "-o", "pid=", "--ppid", str(parent.pid)))
        running.callback(parent.wait, MAX_WAIT_SECONDS)
        running.callback(os.kill, process_id, signal.SIGTERM)

        def serve_in_its_network() -> FakeRegistry:
            _enter_namespace(f"/proc/{process_id}/ns/net")
            return running.enter_context(small_registry())

        with ThreadPoolExecutor(1) as thread:  # Only this thread changes its network.
            registry = thread.submit(serve_in_its_network).result()

        docker = Docker(directory, process_id, registry)
        assert docker.run("info", "--format={{.Driver}}") == driver
        yield docker


@contextmanager
def _docker(store: str, layout: Path, directory: Path) -> Iterator[Unpack]:
    blobs = {f"sha256:{path.name}": path.read_bytes() for path in (layout / "blobs/sha256").iterdir()}
    with start_docker(store, directory) as docker:

        def unpack(number: int) -> Tree:
            digest, _ = _find_image(layout, number)
            return docker.read_container(docker.publish(digest, blobs))

        yield unpack


RUNTIMES: Final = {
    "docker-classic": partial(_docker, "classic"),
    "docker-containerd": partial(_docker, "containerd"),
    "podman": partial(_podman),
    "containerd-overlayfs": partial(_containerd, "overlayfs"),
    "containerd-native": partial(_containerd, "native"),
    "buildah-overlay": partial(_buildah, "overlay"),
    "buildah-vfs": partial(_buildah, "vfs"),
    ROOTLESS: partial(_rootless_buildah),
    "umoci": partial(_umoci),
}
"""Each takes an OCI layout, and an empty directory with a short path for its own files."""

if __name__ == "__main__":
    _print_tree_of_process(*sys.argv[1:])
