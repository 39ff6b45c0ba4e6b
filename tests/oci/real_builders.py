# SPDX-License-Identifier: Apache-2.0
"""Builds small applications into images with BuildKit, Buildah, ko, and Jib, and unpacks images with umoci.

Each application has the editions 1 and 2. Most differ in as many ways as their builder can express, and some
differ in only one line. The base images are made here, because the tests have no access to a public registry.
"""

import hashlib
import json
import os
import re
import shlex
import shutil
import stat
import subprocess
import tarfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from tests.oci.real_runtimes import IGNORED_MARKS
from tests.oci.without_root import SHARED, command_without_root

_NAMESPACES: Final = "unshare --mount --pid --fork --kill-child --mount-proc"


def run_shell(directory: Path, script: str) -> str:
    """Run a script, which must succeed, and return its standard output."""
    done = subprocess.run(["sh", "-ec", script], cwd=directory, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{script}\n{done.stdout}{done.stderr}"
    return done.stdout


def _run_isolated(directory: Path, script: str) -> None:
    """Run a script as root in namespaces, so that it leaves no mount, process, or storage behind."""
    private = "mkdir -p state; mount --bind state /var/lib; mount -t tmpfs tmpfs /run"
    (directory / "isolated.sh").write_text(f"{private}\n{script}")
    run_shell(directory, f"{_NAMESPACES} sh -e isolated.sh")


def _write_files(directory: Path, files: Mapping[str, str]) -> None:
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)


# Base images


def _make_debian(root: Path) -> None:
    options = (
        "--quiet --variant=essential --include=python3-minimal,libcap2-bin --dpkgopt=force-unsafe-io"
        " --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*'"
        " --dpkgopt='path-exclude=/usr/share/locale/*'"
        " --keyring=/usr/share/keyrings/debian-archive-keyring.gpg"
    )
    run_shell(root, f"{_NAMESPACES} mmdebstrap {options} bookworm .")

    # These stand in for the large files of `apt-get update`, so that a later layer has something to delete.
    _write_files(
        root / "var/lib/apt/lists", dict.fromkeys(["InRelease", "Packages", "partial/Sources"], "list")
    )


def _make_busybox(root: Path) -> None:
    """As in the official image, all commands are hard links to one file."""
    _copy_program("busybox", root)
    for command in run_shell(root, "busybox --list").split():
        if command != "busybox":
            (root / "bin" / command).hardlink_to(root / "bin/busybox")
    _write_files(root, {"etc/passwd": "root:x:0:0::/:/bin/sh\n", "etc/group": "root:x:0:\n"})
    run_shell(root, "mkdir -m 1777 tmp")


def _make_busybox_with_node(root: Path) -> None:
    _make_busybox(root)
    _copy_program("node", root)


def _copy_program(name: str, root: Path) -> None:
    """Copy one of this computer's programs to ``/bin`` in ``root``, together with its shared libraries."""
    program = shutil.which(name)
    assert program
    (root / "bin").mkdir(exist_ok=True)
    shutil.copy(program, root / "bin")

    # The program may find its libraries by a relative path, so they go to /lib, which is always searched.
    libraries = run_shell(root, f"ldd {program} || true")
    copies = {path: f"lib/{library}" for library, path in re.findall(r"(?m)^\t([^/\s]+) => (\S+)", libraries)}
    copies |= {loader: loader.lstrip("/") for loader in re.findall(r"(?m)^\t(/\S+)", libraries)}
    for path, copy in copies.items():
        (root / copy).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, root / copy)


_BASES: Final[Mapping[str, Callable[[Path], None] | None]] = {
    "debian": _make_debian,
    "busybox": _make_busybox,
    "busybox-with-node": _make_busybox_with_node,
    "empty": None,
}


def push_base(name: str, host: str, layouts: Path) -> str:
    """Push a base image, and return its reference. The image is made only if ``layouts`` lacks it."""
    if not (layouts / name).exists():
        with TemporaryDirectory(dir=layouts) as scratch:
            _make_layout(_BASES[name], Path(scratch))
            Path(scratch, "layout").rename(layouts / name)

    run_shell(layouts, f"crane push {name} {host}/base:{name}")
    return f"{host}/base:{name}"


def _make_layout(make_files: Callable[[Path], None] | None, directory: Path) -> None:
    run_shell(directory, "umoci init --layout layout; umoci new --image layout:base")
    run_shell(directory, "umoci config --image layout:base --config.env PATH=/usr/sbin:/usr/bin:/bin")
    if make_files is None:
        return

    (directory / "root").mkdir()
    make_files(directory / "root")
    with tarfile.open(directory / "layer.tar", "w", format=tarfile.GNU_FORMAT) as layer:
        layer.add(directory / "root", ".")
    run_shell(directory, "umoci raw add-layer --image layout:base layer.tar")


# Applications


@dataclass(frozen=True)
class Build:
    """One run of a builder, which pushes an edition of an application as ``image``."""

    directory: Path
    """A directory that is empty before the run."""
    base: str
    edition: int
    image: str


def _write_assets(directory: Path, edition: int) -> None:
    """Write files of which edition 2 keeps, changes, adds, and removes some. A directory becomes a file."""
    files = {"kept.txt": "kept\n", "changed.txt": f"edition {edition}\n", f"only-in-{edition}.txt": "only\n"}
    files["theme/dark.css" if edition == 1 else "theme"] = "body {}\n"
    files[f"{'long-' * 30}name/größe.txt"] = f"{edition}\n"  # A plain tar header cannot hold this name.
    _write_files(directory, files)


_CREATE_FILES: Final = """
RUN mkdir -p /srv/replaced/inner /srv/deleted/inner /srv/becomes-link /srv/closed && cd /srv \\
 && for name in replaced/same replaced/inner/old deleted/inner/old becomes-link/old becomes-directory \\
        mode owner touched linked capable; do echo text >$name; done \\
 && ln linked hard-link && ln -s mode link && ln -s mode deleted-link
"""
_CHANGE_FILES: Final = """
RUN cd /srv && rm -r replaced deleted becomes-link becomes-directory deleted-link \\
 && mkdir replaced becomes-directory && echo text >replaced/same && echo text >replaced/new \\
 && ln -s replaced becomes-link && ln -sf owner link && ln linked second-hard-link \\
 && chmod 600 mode && chmod 700 closed && chown 1000:1000 owner && touch touched && mkfifo pipe
"""


def write_python_application(build: Build) -> None:
    """Write a build context that needs the Debian base."""
    dockerfile = f"""FROM {build.base}
        RUN rm -rf /var/lib/apt/lists/*
        {_CREATE_FILES}
        COPY --link assets /usr/share/widget
        COPY --chown=1000:1000 app /app
        RUN python3 -m py_compile /app/main.py && python3 /app/main.py
        ENTRYPOINT ["python3", "/app/main.py"]
    """
    if build.edition == 2:
        dockerfile += (
            f"{_CHANGE_FILES}\nRUN setcap cap_net_bind_service=ep /srv/capable && rm -r /usr/share/perl5"
        )
    _write_context(build, {"Dockerfile": dockerfile, "app/main.py": f"print({build.edition})\n"})


def write_node_application(build: Build) -> None:
    """Write a build context that needs Node.js in the base. The newer semver has two dependencies fewer."""
    dockerfile = f"""FROM {build.base}
        {_CREATE_FILES}
        COPY --link assets /usr/share/widget
        WORKDIR /app
        COPY app .
        RUN node main.js
        ENTRYPOINT ["node", "main.js"]
    """
    if build.edition == 2:
        dockerfile += f"{_CHANGE_FILES}\nRUN rm /bin/vi"
    main = f'console.log(require("semver").major("{build.edition}.0.0"));\n'
    _write_context(build, {"Dockerfile": dockerfile, "app/main.js": main, "app/package.json": "{}"})
    semver = "7.5.4" if build.edition == 1 else "7.6.3"
    run_shell(build.directory / "context/app", f"npm install --ignore-scripts --no-audit semver@{semver}")


def write_go_application(build: Build) -> None:
    """Write a build context that has no base."""
    dockerfile = """FROM scratch
        COPY --link assets /usr/share/widget
        COPY --chmod=555 widget /widget
        USER 65532
        ENTRYPOINT ["/widget"]
    """
    _write_context(build, {"Dockerfile": dockerfile} | _go_sources(build.edition))
    run_shell(build.directory / "context", "CGO_ENABLED=0 go build -trimpath")


def write_shell_application(build: Build) -> None:
    """Write a build context that needs BusyBox. Its editions differ in one line, which has a greeting."""
    dockerfile = f"""FROM {build.base}
        {_CREATE_FILES}
        {_CHANGE_FILES}
        RUN echo widget:x:1000:1000::/:/bin/sh >>/etc/passwd
        COPY main.sh /bin/
        ENTRYPOINT ["sh", "/bin/main.sh"]
    """
    main = f'echo "Hello from edition {build.edition}"\n'
    _write_files(build.directory / "context", {"Dockerfile": dockerfile, "main.sh": main})


_PNPM: Final = "pnpm@10.34.10"
_PNPM_DEPENDENCIES: Final = {
    "@emotion/react": "11.14.0",
    "@emotion/styled": "11.14.0",
    "@mui/icons-material": "5.16.7",
    "@mui/material": "5.16.7",
    "next": "14.2.35",
    "react": "18.3.1",
    "react-dom": "18.3.1",
}


def write_pnpm_application(build: Build) -> None:
    """Write a build context that needs Node.js. Its editions differ in one line, which has a greeting.

    One layer gets both ``node_modules`` and pnpm's store, as it does from a plain ``RUN pnpm install``. Only
    the download happens before the build, because a container lacks this computer's network settings.
    """
    dockerfile = f"""FROM {build.base}
        COPY tools/node_modules/pnpm /opt/pnpm
        WORKDIR /app
        COPY package.json pnpm-lock.yaml ./
        RUN --mount=source=store.tar,target=/tmp/store.tar \\
            mkdir -p /root/.local/share/pnpm && tar xf /tmp/store.tar -C /root/.local/share/pnpm \\
         && HOME=/root node /opt/pnpm/bin/pnpm.cjs install --offline --frozen-lockfile --ignore-scripts
        COPY src src
        RUN node src/main.js
        ENTRYPOINT ["node", "src/main.js"]
    """
    package = json.dumps({"name": "widget", "private": True, "dependencies": _PNPM_DEPENDENCIES})
    main = f'require("@mui/icons-material/Add");\nconsole.log("Hello from edition {build.edition}");\n'
    files = {"Dockerfile": dockerfile, "package.json": package, "src/main.js": main}
    _write_files(build.directory / "context", files)

    script = f"""npm install --prefix context/tools --ignore-scripts --no-audit {_PNPM}
        mkdir download
        cp context/package.json download
        cd download
        ../context/tools/node_modules/.bin/pnpm install --ignore-scripts --store-dir store --cache-dir cache
        cp pnpm-lock.yaml ../context
        tar cf ../context/store.tar --exclude=store/v10/projects store"""
    run_shell(build.directory, script)


def _go_sources(edition: int) -> dict[str, str]:
    main = f"package main\n\nfunc main() {{ println({edition}) }}\n"
    return {"go.mod": "module acme.example/widget\n\ngo 1.22\n", "main.go": main}


def _write_context(build: Build, files: Mapping[str, str]) -> None:
    _write_files(build.directory / "context", files)
    _write_assets(build.directory / "context/assets", build.edition)


# Builders

Builder = Callable[[Build], None]


def buildkit(write_application: Builder, output: str) -> Builder:
    """Return a builder with these output options. As with ``docker buildx``, the image gets provenance."""

    def run(build: Build) -> None:
        write_application(build)
        script = f"""
            buildkitd --containerd-worker=false --oci-worker-net=host --oci-worker-snapshotter=overlayfs &
            buildctl --wait --timeout 120 build --frontend dockerfile.v0 --opt attest:provenance=mode=min \\
                --local context=context --local dockerfile=context \\
                --output type=image,name={build.image},push=true,{output}"""
        _run_isolated(build.directory, script)

    return run


def buildah(write_application: Builder, *, driver: str, image_format: str, compression: str) -> Builder:
    """Return a builder that makes one layer for each instruction."""

    def run(build: Build) -> None:
        write_application(build)
        script = f"""sed -i 's/COPY --link/COPY/' context/Dockerfile  # Debian 12's Buildah lacks this option.
            export STORAGE_DRIVER={driver} BUILDAH_FORMAT={image_format}
            buildah build --layers --runtime runc --network host --tls-verify=false --tag widget context
            buildah push --tls-verify=false --compression-format {compression} widget {build.image}"""
        _run_isolated(build.directory, script)

    return run


def rootless_buildah(write_application: Builder) -> Builder:
    """Return a builder that runs Buildah as an unprivileged user, with the kernel's overlayfs."""

    def run(build: Build) -> None:
        write_application(build)
        script = f"""cp -R {SHARED} context
            sed -i 's/COPY --link/COPY/' context/Dockerfile  # Debian 12's Buildah lacks this option.
            export STORAGE_DRIVER=overlay
            buildah build --layers --runtime runc --network host --tls-verify=false --tag widget context
            buildah push --tls-verify=false widget {build.image}"""
        home = build.directory / "home"
        home.mkdir()
        command = command_without_root(script, home=home, shared=build.directory / "context")
        run_shell(build.directory, f"{_NAMESPACES} {shlex.join(command)}")

    return run


def ko(build: Build) -> None:
    """Build a Go application, with assets in ``kodata``."""
    _write_files(build.directory, _go_sources(build.edition))
    _write_assets(build.directory / "kodata", build.edition)
    repository, tag = build.image.rsplit(":", 1)
    variables = f"KO_DOCKER_REPO={repository} KO_DEFAULTBASEIMAGE={build.base}"
    run_shell(build.directory, f"{variables} ko build --bare --tags {tag} .")


_POM: Final = """<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>example.acme</groupId><artifactId>widget</artifactId><version>1</version>
  <dependencies><dependency>
    <groupId>org.slf4j</groupId><artifactId>slf4j-api</artifactId><version>{slf4j}</version>
  </dependency></dependencies>
</project>"""


def jib(build: Build) -> None:
    """Build a Java application, with a dependency, resources, and extra files. The bases have no JVM."""
    main = f"class Main {{ public static void main(String[] words) {{ System.exit({build.edition}); }} }}"
    pom = _POM.format(slf4j="2.0.16" if build.edition == 1 else "2.0.17")
    _write_files(build.directory, {"pom.xml": pom, "Main.java": main})
    _write_assets(build.directory / "target/classes/assets", build.edition)
    _write_assets(build.directory / "src/main/jib/usr/share/widget", build.edition)
    script = f"""export LC_ALL=C.UTF-8
        javac -d target/classes Main.java
        mvn --batch-mode --quiet com.google.cloud.tools:jib-maven-plugin:3.4.6:build \\
            -Djib.from.image={build.base} -Djib.to.image={build.image} -Djib.container.mainClass=Main \\
            -Djib.allowInsecureRegistries -Djib.disableUpdateChecks -Djib.useOnlyProjectCache"""
    run_shell(build.directory, script)


# Unpacking


def unpack_with_umoci(image: str, directory: Path) -> dict[str, object]:
    """Return a description of each path in an image. The paths of directories end with a slash."""
    # Debian 12's umoci reads neither zstd nor Docker's manifests. The conversion keeps each tar archive.
    options = "--insecure-policy copy --src-tls-verify=false --dest-compress-format gzip"
    _run_isolated(directory, f"skopeo {options} docker://{image} oci:layout:image")

    with TemporaryDirectory(dir=directory) as scratch:
        run_shell(directory, f"umoci unpack --image layout:image {scratch}/bundle")
        root = Path(scratch, "bundle/rootfs")
        tree = {"/": _describe(root)}
        for path in root.rglob("*"):
            slash = "/" if stat.S_ISDIR(path.lstat().st_mode) else ""
            tree[f"/{path.relative_to(root)}{slash}"] = _describe(path)
        return tree


def _describe(path: Path) -> object:
    status = path.lstat()
    contents: object = status.st_rdev
    if stat.S_ISLNK(status.st_mode):
        contents = os.readlink(path)  # noqa: PTH115 (Path would normalize the target.)
    elif stat.S_ISREG(status.st_mode):
        contents = hashlib.sha256(path.read_bytes()).hexdigest()

    names = os.listxattr(path, follow_symlinks=False)
    attributes = {(name, os.getxattr(path, name, follow_symlinks=False)) for name in names}
    return status.st_mode, status.st_uid, status.st_gid, contents, attributes - set(IGNORED_MARKS)
