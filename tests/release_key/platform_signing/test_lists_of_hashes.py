# SPDX-License-Identifier: Apache-2.0
"""The example script signs no list of hashes that covers a file outside the release."""

import gzip
import hashlib
import lzma
import shutil
from collections.abc import Mapping

import pytest

from tests.release_key.platform_signing.formats import windows_program
from tests.release_key.platform_signing.harness import open_workshop
from tests.signer_agent.inspection.archives import zipped

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not all(map(shutil.which, ("unzip", "xz"))), reason="for lack of unzip or xz"),
]


def packages_of(*debs: bytes) -> bytes:
    entries = (
        f"Package: w\nVersion: 1+{'a' * 40}\nSHA256: {hashlib.sha256(deb).hexdigest()}\n\n" for deb in debs
    )
    return "".join(entries).encode()


def release_of(*indexes: bytes, algorithm: str = "sha256") -> bytes:
    return "".join(f" {hashlib.new(algorithm, index).hexdigest()} 1 Packages\n" for index in indexes).encode()


def jar_with(manifest: str, name: str = "META-INF/MANIFEST.MF") -> dict[str, bytes]:
    return {"w.jar": zipped({name: manifest, "A.class": "SHA-256-Digest: is only a constant here"})}


HONEST = packages_of(b"approved")
FORGED = packages_of(b"approved", b"other")
COMPRESSED = {"Packages.gz": gzip.compress(HONEST), "Packages.xz": lzma.compress(HONEST)}
DEB = {"w.deb": b"approved"}
HIDDEN_IN_COMMENT = b"\x1f\x8b\x08\x10" + bytes(6) + FORGED + b"\0" + gzip.compress(HONEST)[10:]
OTHER_INDEX = "lists a file that is not a Packages"
OTHER_PACKAGE = "lists a package outside the release"
DIGESTS = "its manifest already has digests"

SIGNED = {
    "an apt index": {"Release": release_of(HONEST) + release_of(HONEST, algorithm="md5"), "Packages": HONEST}
    | DEB,
    "a compressed apt index": {"Release": release_of(HONEST, *COMPRESSED.values()), "Packages": HONEST}
    | COMPRESSED
    | DEB,
    "a program": {"w.exe": windows_program()},
    "an installer": {"w.msi": b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1"},
    "a JAR": jar_with("Manifest-Version: 1.0\r\n\r\nName: w/\r\nSealed: true\r\n"),
    "a JAR without a manifest": jar_with("", "notes"),
}
REFUSED = {
    "another Packages": ({"Release": release_of(FORGED), "Packages": HONEST} | DEB, OTHER_INDEX),
    "another Packages, by MD5": (
        {"Release": release_of(HONEST) + release_of(FORGED, algorithm="md5"), "Packages": HONEST} | DEB,
        OTHER_INDEX,
    ),
    "another Packages, in uppercase": (
        {"Release": release_of(FORGED).upper(), "Packages": HONEST} | DEB,
        OTHER_INDEX,
    ),
    "a Packages with another name": ({"Release": release_of(FORGED), "notes": FORGED} | DEB, OTHER_INDEX),
    "an unknown compression": ({"Release": release_of(b"lz4"), "Packages.lz4": b"lz4"}, OTHER_INDEX),
    "another package": ({"Release": release_of(FORGED), "Packages": FORGED} | DEB, OTHER_PACKAGE),
    "another package among many": (
        {"Release": release_of(FORGED), "Packages": FORGED} | DEB | {f"{n}.deb": b"" for n in range(500)},
        OTHER_PACKAGE,
    ),
    "no package": ({"Release": release_of(HONEST), "Packages": HONEST}, OTHER_PACKAGE),
    "another package, compressed": (
        {"Release": b"", "Packages.xz": lzma.compress(FORGED)} | DEB,
        OTHER_PACKAGE,
    ),
    "another package in gzip's header": (
        {"Release": b"", "Packages.gz": HIDDEN_IN_COMMENT} | DEB,
        OTHER_PACKAGE,
    ),
    "a damaged index": ({"Release": b"", "Packages.gz": lzma.compress(FORGED)} | DEB, "not in gzip format"),
    "a catalog that is named like a program": ({"w.exe": b"\x30\x82\x01\x00"}, "does not begin with"),
    "a catalog that is named like an installer": ({"w.msi": b"\x30\x82\x01\x00"}, "does not begin with"),
    "a digest": (jar_with("\r\nName: B.class\r\nSHA-256-Digest: AAAA\r\n"), DIGESTS),
    "a digest on two lines": (jar_with("\r\nName: B.class\r\nsha-256-di\r\n gest: AAAA\r\n"), DIGESTS),
    "a manifest in lowercase": (jar_with("SHA-256-Digest: AAAA", "meta-inf/manifest.mf"), DIGESTS),
    "a manifest with a long s": (jar_with("SHA-256-Digest: AAAA", "META-INF/MANIFE\u017fT.MF"), DIGESTS),
    "a JAR that is no zip": ({"w.jar": b"text"}, "is not a JAR"),
}


def sign_first(files: Mapping[str, bytes]) -> tuple[bool, str]:
    """Run the script on a release's first file. Return whether a signing tool started, and the log."""
    with open_workshop(QUORUMSEAL_PRODUCT="widget") as workshop:
        for number, (name, data) in enumerate(files.items()):
            path = workshop.directory / "files" / str(number) / name
            path.parent.mkdir(parents=True)
            path.write_bytes(data)
        for tool in "gpg", "jarsigner", "osslsigncode", "mv":
            workshop.run(f"printf '#!/bin/sh\\necho started\\n' >home/{tool}; chmod +x home/{tool}")
        answer = workshop.attempt("PATH=$HOME:$PATH QUORUMSEAL_FILES=$PWD/files signing/sign files/0/*")

    is_started = "started" in answer.out
    assert (answer.exit == 0) == is_started
    return is_started, answer.err


@pytest.mark.parametrize("case", SIGNED)
def test_a_file_that_covers_only_the_release_is_signed(case: str) -> None:
    is_started, log = sign_first(SIGNED[case])
    assert is_started, log


@pytest.mark.parametrize("case", REFUSED)
def test_a_list_of_other_files_is_refused_with_the_reason(case: str) -> None:
    files, reason = REFUSED[case]
    is_started, log = sign_first(files)
    assert not is_started
    assert reason in log
