# SPDX-License-Identifier: Apache-2.0
"""Runs the commands for each format in ``docs/how-to/platform-signing.md`` against real processes."""

import re
import shlex
import shutil
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from tests.docs.guide import read_page
from tests.harness.process_org import OPERATOR, ProcessOrg, open_process_org
from tests.release_key.platform_signing.formats import FORMATS, windows_program
from tests.release_key.platform_signing.harness import (
    EXAMPLE,
    PAGE,
    SigningHarness,
    commands_of,
    open_workshop,
)
from tests.release_key.platform_signing.services import REGISTRY, serving

BUILDS = {package_format.name: package_format.build for package_format in FORMATS}
DEB = """mkdir -p deb/DEBIAN; printf '%s\\n' 'Package: widget' 'Version: 1.0' 'Architecture: all' \\
    'Maintainer: acme' 'Description: widget' >deb/DEBIAN/control; dpkg-deb --build deb ../dist"""
_MORE = {"quorumseal policy": " --yes", "helm push": " --plain-http", "helm pull": " --plain-http"}
"""Nobody sits at a terminal here, and the registry has no certificate."""
pytestmark = pytest.mark.slow


class Reader:
    """Alice types what a page says, and Bob and Carol sign and approve where the page asks for that."""

    def __init__(self, workshop: SigningHarness, team: ProcessOrg) -> None:
        self.workshop = workshop
        self.team = team
        self.directory = workshop.directory
        self._variables = ""
        editor = self.directory / "editor"
        editor.write_text(f'#!/bin/sh\ncat {self.directory}/copied >>"$1"\n')
        editor.chmod(0o700)
        home = str(team.computer("alice"))
        workshop.environment |= {"HOME": home, "EDITOR": str(editor), "CHECKOUT": str(EXAMPLE.parents[2])}

    def type(self, *commands: str) -> None:
        for line in commands:
            if line == "quorumseal policy sign":
                self.team.sign_proposal("bob")
            elif re.fullmatch(r"\w+='.*'", line):
                self._variables += f"{line}\n"
            elif line.startswith("quorumseal request"):
                self._release(line)
            else:
                shown = self.workshop.run(
                    self._variables
                    + line
                    + ("" if "policy show" in line else _MORE.get(" ".join(line.split()[:2]), ""))
                ).out
                if "release-key create" in line:
                    self._hand_out(shown)

    def _hand_out(self, instructions: str) -> None:
        """Add the operator's lines to the settings, and keep the root's lines for ``policy edit``."""
        _, settings, policy, *_ = (part.splitlines() for part in instructions.split("\n\n"))
        with (self.team.computer(OPERATOR) / "quorumseal-coordinator/coordinator.toml").open("a") as file:
            file.write("\n".join(["", *settings[-2:]]))
        (self.directory / "copied").write_text("\n".join(policy[-3:]))

    def _release(self, line: str) -> None:
        """A first program brings warnings, and an rpm an alarm; the screen says how to go on."""
        asked = self.workshop.attempt(f"{line} --yes")
        despite = asked.err.partition("\n  --accept-warnings")[2].strip() if asked.exit else ""
        options = f"--yes --accept-warnings {despite}" if despite else "--yes"
        options = options.replace("TEXT", "'I have built it myself, from the tag.'")
        if asked.exit:
            self.workshop.run(f"{line} {options}")
        release, files = shlex.split(line)[2:4]
        own_copy = "" if "--image" in line else self.directory / files  # An image cannot be named as a file.
        for name in ("bob", "carol"):
            self.team.run(name, f"approve {release} {own_copy} {options}")

    def follow(self, heading: str, *builds: str, request_options: str = "") -> None:
        """Follow the trial on one computer, with the commands from the section about one format."""
        setup, release = read_page(f"{PAGE}#Try it on one computer").split("### 2.")
        before_signing, after_signing = read_page(f"{PAGE}#{heading}").split("After signing")
        request, *signing = commands_of(release)
        self.type(*commands_of(setup))
        for lines in builds:
            self.workshop.run(lines, "build")
        self.type(*commands_of(before_signing), f"{request} {request_options}", *signing)
        self.type(*commands_of(after_signing))


@contextmanager
def reading(programs: str) -> Iterator[Reader]:
    if missing := [program for program in programs.split() if not shutil.which(program)]:
        pytest.skip(f"a page, for lack of {', '.join(missing)}")
    with open_workshop() as workshop, open_process_org(workshop.directory / "home") as team:
        (workshop.directory / "signed").rmdir()
        yield Reader(workshop, team.create_organization())


@pytest.mark.deep("extended")
def test_the_commands_in_the_windows_signing_guide_succeed() -> None:
    with reading("osslsigncode openssl") as alice:
        (alice.directory / "dist/widget.exe").write_bytes(windows_program())
        alice.follow("Windows")


@pytest.mark.deep("guides")
def test_the_commands_in_the_java_and_android_signing_guide_succeed() -> None:
    token = """mkdir tokens; echo "directories.tokendir = $PWD/tokens" >"$SOFTHSM2_CONF"
        echo 73915482 >../pin
        softhsm2-util --init-token --free --label acme --pin 73915482 --so-pin 654321"""
    with reading("jarsigner apksigner aapt softhsm2-util") as alice:
        alice.follow("Java and Android", token, BUILDS["JAR"], BUILDS["APK"])


@pytest.mark.deep("guides")
def test_a_tarball_gets_a_detached_signature_by_following_the_guide() -> None:
    without_minisign = r"sed -i '/^\*\.tar\.gz)/,/;;/d' ../sign"
    tarball = "echo hello >hello; tar -czf ../dist/widget.tar.gz hello"
    with reading("gpg gpgv") as alice:
        alice.follow("Detached `.asc` files", without_minisign, tarball)


@pytest.mark.deep("guides")
def test_apt_and_dnf_accept_packages_signed_by_following_the_linux_guide() -> None:
    with reading("rpmsign createrepo_c dnf apt-ftparchive gpg") as alice:
        alice.follow("RPM and Debian packages", BUILDS["RPM"], DEB)
        alice.workshop.run("""mkdir -p root/etc/apt root/var/lib/apt/lists/partial
            echo "deb [signed-by=$PWD/acme-apt.asc] file:$PWD/signed ./" >root/etc/apt/sources.list
            echo "Dir \\"$PWD/root\\"; APT::Sandbox::User \\"$(id -un)\\";" >apt.conf
            export APT_CONFIG=apt.conf; apt-get update --error-on=any; apt-get download widget
            dnf -y --installroot "$PWD/root" --releasever 1 --repofrompath "acme,$PWD/signed" \\
                --setopt acme.gpgcheck=1 --setopt acme.repo_gpgcheck=1 \\
                --setopt "acme.gpgkey=file://$PWD/acme-rpm.asc" install widget
        """)


@pytest.mark.deep("guides")
def test_the_commands_in_the_helm_and_image_signing_guide_succeed() -> None:
    image = 'tar -cf layer.tar widget; crane append --oci-empty-base -f layer.tar -t "$REGISTRY/widget:1.0"'
    with reading("helm gpg crane notation") as alice, serving(REGISTRY, alice.workshop):
        environment = alice.workshop.environment
        environment["REGISTRY"] = f"localhost:{environment['REGISTRY']}"
        alice.team.allow_registry(environment["REGISTRY"], "bob", "carol")
        alice.follow(
            "Helm charts and Notation",
            BUILDS["Helm"],
            image,
            request_options='--image "$REGISTRY/widget:1.0"',
        )
        assert "notary.signature" in alice.workshop.run('notation list "$REGISTRY/widget:1.0"').out


@pytest.mark.deep("guides")
def test_the_commands_in_the_git_tag_signing_guide_succeed() -> None:
    clone = """git config --global user.name alice; git config --global user.email alice@acme.example
        git init ../source; git -C ../source commit --allow-empty -m first"""
    with reading("git ssh-keygen") as alice:
        alice.follow("Git tags", clone)
