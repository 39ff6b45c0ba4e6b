# SPDX-License-Identifier: Apache-2.0
"""Shell commands that create keys, build an unsigned file, and run the standard verifier for each format."""

import struct

from quorumseal.frozen import Frozen
from tests.keys.ssh import SOFTHSM


class PackageFormat(Frozen):
    """The ``sh -e`` commands for one package format, which run in sibling directories."""

    name: str
    programs: str
    keys: tuple[str, ...]
    """Commands that create keys in ``signing``. A command that several formats share runs only once."""
    build: str
    """The command that runs in ``build`` and writes the unsigned file to ``../dist``."""
    verify: str
    """The verifier's command, which runs in both ``dist`` and ``signed``."""
    unsigned: str
    """A pattern for the verifier's rejection, so that a broken command is not mistaken for a rejection."""


AUTHORITY = """
openssl req -x509 -newkey rsa:2048 -nodes -subj /C=AQ/ST=Ross/O=acme/CN=authority \\
    -keyout ca.key -out ca.pem -addext keyUsage=critical,keyCertSign
printf 'keyUsage=critical,digitalSignature\\nextendedKeyUsage=codeSigning\\n' >code.extensions
"""
TOKEN = f"""
mkdir tokens; echo "directories.tokendir = $PWD/tokens" >"$SOFTHSM2_CONF"
printf 'name = token\\nlibrary = {SOFTHSM}\\nslotListIndex = 0\\n' >token.cfg; echo 73915482 >pin
softhsm2-util --init-token --free --label acme --pin 73915482 --so-pin 654321
token() {{ pkcs11-tool --module {SOFTHSM} --login --pin 73915482 --id 01 --label code "$@"; }}
token --keypairgen --key-type rsa:2048
token --read-object --type pubkey | openssl pkey -pubin -inform DER -out code.pub
openssl x509 -new -force_pubkey code.pub -subj /O=acme/CN=code -CA ca.pem -CAkey ca.key \\
    -extfile code.extensions -out code.pem
openssl x509 -in code.pem -outform DER -out code.der; token --write-object code.der --type cert
"""
JAVA_TRUST = """
keytool -importcert -noprompt -alias acme -file code.pem -keystore trusted.p12 -storepass public
"""
GPG = """
mkdir -m 700 gnupg-{use}
gpg --homedir gnupg-{use} --batch --passphrase '' --quick-generate-key releases@acme.example rsa2048 sign
gpg --homedir gnupg-{use} --export --armor >{use}.asc; gpg --homedir gnupg-{use} --export >{use}.gpg
"""
IN_TOKEN = "openssl softhsm2-util pkcs11-tool"
INSTALLER = """<Wix xmlns="http://schemas.microsoft.com/wix/2006/wi">
<Product Id="*" Name="widget" Version="1.0" Manufacturer="acme" Language="1033"
    UpgradeCode="11111111-2222-3333-4444-555555555555"><Package/><Directory Id="TARGETDIR" Name="SourceDir"/>
</Product></Wix>"""
SPEC = """Name: widget
Version: 1.0
Release: 1
Summary: widget
License: MIT
BuildArch: noarch
%description
%files"""
TAG = "object %s\\ntype commit\\ntag v1.0\\ntagger acme <releases@acme.example> %s +0000\\n\\nwidget 1.0\\n"


def windows_program() -> bytes:
    """Return a minimal PE32+ file, which avoids the need for a cross-compiler in the test suite."""
    header = struct.pack("<2s58xI4sHH12xHH", b"MZ", 64, b"PE", 0x8664, 1, 240, 0x22)
    sizes = struct.pack("<H14xI4xQII8xH6xII4xH", 0x20B, 0x1000, 0x400000, 0x1000, 512, 6, 0x2000, 512, 3)
    optional = (sizes.ljust(108, b"\0") + struct.pack("<I", 16)).ljust(240, b"\0")
    section = struct.pack("<8sIIII12xI", b".text", 1, 0x1000, 512, 512, 0x60000020)
    return (header + optional + section).ljust(512, b"\0") + b"\xc3".ljust(512, b"\0")


FORMATS = (
    PackageFormat(
        name="exe",
        programs=f"osslsigncode {IN_TOKEN}",
        keys=(AUTHORITY, TOKEN),
        build=f"echo {windows_program().hex().upper()} | basenc --base16 -d >'../dist/Widget Setup.exe'",
        verify="osslsigncode verify -CAfile ../signing/ca.pem -in 'Widget Setup.exe'",
        unsigned="No signature found",
    ),
    PackageFormat(
        name="msi",
        programs=f"osslsigncode wixl {IN_TOKEN}",
        keys=(AUTHORITY, TOKEN),
        build=f"echo '{INSTALLER}' >widget.wxs; wixl -o ../dist/widget.msi widget.wxs",
        verify="osslsigncode verify -CAfile ../signing/ca.pem -in widget.msi",
        unsigned="no signature",
    ),
    PackageFormat(
        name="JAR",
        programs=f"jarsigner keytool jar unzip {IN_TOKEN}",
        keys=(AUTHORITY, TOKEN, JAVA_TRUST),
        build="echo hello >hello; jar --create --file ../dist/widget.jar hello",
        verify="jarsigner -verify -strict -keystore ../signing/trusted.p12 -storepass public widget.jar",
        unsigned="jar is unsigned",
    ),
    PackageFormat(
        name="APK",
        programs=f"apksigner aapt {IN_TOKEN}",
        keys=(AUTHORITY, TOKEN),
        build="""echo '<manifest package="example.acme"/>' >AndroidManifest.xml
            aapt package -M AndroidManifest.xml -F ../dist/widget.apk""",
        verify="apksigner verify --print-certs widget.apk >../build/said; grep CN=code ../build/said",
        unsigned="DOES NOT VERIFY",
    ),
    PackageFormat(
        name="RPM",
        programs="rpmsign rpmbuild rpmkeys gpg",
        keys=(GPG.format(use="rpm"), 'rpmkeys --dbpath "$PWD/rpmdb" --import rpm.asc'),
        build=f"""echo '{SPEC}' >widget.spec
            rpmbuild --define "_topdir $PWD/rpm" -bb widget.spec; cp rpm/RPMS/noarch/*.rpm ../dist""",
        verify="""rpmkeys --dbpath "$PWD/../signing/rpmdb" --define '_pkgverify_level signature' -K *.rpm""",
        unsigned="SIGNATURES NOT OK",
    ),
    PackageFormat(
        name="apt's index",
        programs="apt-get gpg gpgv",
        keys=(GPG.format(use="apt"),),
        build="""mkdir ../dist/apt; cd ../dist/apt; printf 'Package: widget\\nVersion: 1.0\\n' >Packages
            printf 'Date: %s\\nSHA256:\\n %s %s Packages\\n' "$(date -Ru)" \\
                "$(sha256sum <Packages | cut -c -64)" "$(wc -c <Packages)" >Release""",
        verify="""root=$(mktemp -d); mkdir -p "$root/etc/apt" "$root/var/lib/apt/lists/partial"
            echo "deb [signed-by=$PWD/../signing/apt.gpg] file:$PWD/apt ./" >"$root/etc/apt/sources.list"
            echo "Dir \\"$root\\"; APT::Sandbox::User \\"$(id -un)\\";" >"$root/apt.conf"
            APT_CONFIG=$root/apt.conf apt-get update --error-on=any""",
        unsigned="is not signed",
    ),
    PackageFormat(
        name="dnf's index",
        programs="dnf createrepo_c gpg",
        keys=(GPG.format(use="rpm"),),
        build="mkdir ../dist/dnf; createrepo_c --no-database ../dist/dnf",
        verify="""dnf -y --installroot "$(mktemp -d)" --releasever 1 --repofrompath "acme,$PWD/dnf" \\
            --setopt acme.repo_gpgcheck=1 --setopt "acme.gpgkey=file://$PWD/../signing/rpm.asc" \\
            --setopt acme.skip_if_unavailable=0 makecache""",
        unsigned="GPG verification is enabled, but GPG signature is not available",
    ),
    PackageFormat(
        name="Helm",
        programs="helm gpg",
        keys=(GPG.format(use="helm"),),
        build="helm create widget; helm package widget --version 1.0.0 --destination ../dist",
        verify="helm verify --keyring ../signing/helm.gpg widget-1.0.0.tgz",
        unsigned="could not load provenance file",
    ),
    PackageFormat(
        name="git tag",
        programs="git ssh-keygen",
        keys=("""ssh-keygen -t ed25519 -N '' -f git.key; echo "acme $(cat git.key.pub)" >allowed_signers""",),
        build=f"""git init source; cd source
            git -c user.name=alice -c user.email=alice@acme.example commit --allow-empty -m first
            printf '{TAG}' "$(git rev-parse HEAD)" "$(date +%s)" >../../dist/v1.0.tag""",
        verify="""tag=$(git -C ../build/source mktag <v1.0.tag); cd ../build/source
            git -c gpg.ssh.allowedSignersFile=../../signing/allowed_signers verify-tag $tag""",
        unsigned="no signature found",
    ),
    PackageFormat(
        name="minisign",
        programs="minisign",
        keys=("minisign -G -W -s minisign.key -p minisign.pub",),
        build="echo hello >hello; tar -czf ../dist/widget-1.0.tar.gz hello",
        verify="minisign -V -p ../signing/minisign.pub -m widget-1.0.tar.gz",
        unsigned="minisig: No such file",
    ),
)
