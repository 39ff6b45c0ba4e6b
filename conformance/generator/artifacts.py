# SPDX-License-Identifier: Apache-2.0
"""Conformance cases for matching files to approved artifacts (A)."""

from collections.abc import Mapping
from typing import Final

from conformance.generator.scene import ACCEPTED, BUNDLE, SMALL, SMALL_RELEASE, TRUST, Scene, Table
from quorumseal.frozen import replace
from quorumseal.kernel.documents import Subject
from tests.harness.documents import ARTIFACT, GOOD, subject

LINUX = b"for Linux\n"
MACOS = b"for macOS\n"
EVIL = b"evil\n"
IMAGE: Final = replace(subject("image", b"a manifest\n"), uri="registry.example/widget")
RENAMED: Final = "--renamed"


def _of(*artifacts: Subject) -> Scene:
    return SMALL.release("alice", artifacts=artifacts)


def _files(files: Mapping[str, bytes], release: Scene = SMALL_RELEASE) -> Scene:
    return release.having(files, without=ARTIFACT).typing(*files, "--trust", TRUST, "--bundle", BUNDLE)


def _folder(files: Mapping[str, bytes], release: Scene = SMALL_RELEASE) -> Scene:
    inside = {f"release/{name}": data for name, data in files.items()}
    return _files(inside, release).typing("release", "--trust", TRUST, "--bundle", BUNDLE)


TOOLS: Final = _of(subject("linux/tool", LINUX), subject("macos/tool", MACOS))
NESTED: Final = _of(subject("tool", MACOS), subject("linux/tool", LINUX))
ONE_TOOL: Final = _of(subject("linux/tool", LINUX))
TWINS: Final = _of(subject("first"), subject("second"))
BOTH: Final = {"linux/tool": LINUX, "macos/tool": MACOS}

CASES: Final[Table] = {
    ("A", ACCEPTED): {
        "A file is one of two artifacts": _files({"macos/tool": MACOS}, TOOLS),
        "Two files are two artifacts": _files(BOTH, TOOLS),
        "A file is empty": _files({"empty": b""}, _of(subject("empty", b""))),
        "The longest end of a path counts": _files({"downloads/linux/tool": LINUX}, NESTED),
        "An end of a path is in whole parts": _files({"notlinux/tool": MACOS}, NESTED),
        "Only one artifact has the file's last part": _files({"tool": LINUX}, ONE_TOOL),
        "A browser numbered the file": _files({"widget (1).tar.gz": GOOD}),
        "A browser numbered and marked the file": _files({"widget.tar(123).gz.crdownload": GOOD}),
        "An artifact's own name has a browser's mark": _files(
            {"tool.part": LINUX}, _of(subject("tool", MACOS), subject("tool.part", LINUX))
        ),
        "The consumer allows another name": _files({"download": GOOD}).option(RENAMED),
        "A folder is the whole release": _folder(BOTH, TOOLS),
        "A folder need not hold an image": _folder({ARTIFACT: GOOD}, _of(subject(), IMAGE)),
        "A folder has an allowed other name": _folder({"download": GOOD}).option(RENAMED),
    },
    ("A", "artifact.other"): {
        "The file has other bytes": _files({ARTIFACT: EVIL}),
        "The file has another name and other bytes": _files({"download": EVIL}).option(RENAMED),
        "The second file has other bytes": _files({**BOTH, "macos/tool": EVIL}, TOOLS),
        "One artifact passes for another": _files({"linux/tool": MACOS}, TOOLS).option(RENAMED),
        "A shorter end of the path would fit": _files({"linux/tool": MACOS}, NESTED),
        "A numbered file has another artifact's bytes": _files({"linux/tool (2)": MACOS}, TOOLS).option(
            RENAMED
        ),
        "The file is an image's manifest": _files({"image": b"a manifest\n"}, _of(subject(), IMAGE)),
        "A folder has a file too many": _folder({ARTIFACT: GOOD, "deep/.hidden": EVIL}),
    },
    ("A", "artifact.renamed"): {
        "The file has another name": _files({"widget-2.tar.gz": GOOD}),
        "The file's name is in other case": _files({"Widget.tar.gz": GOOD}),
        "Two artifacts have the file's last part": _files({"tool": LINUX}, TOOLS),
        "Four digits are no browser's mark": _files({"widget (1234).tar.gz": GOOD}),
        "A file lies elsewhere in a folder": _folder({f"deep/{ARTIFACT}": GOOD}),
        "A file in a folder has a browser's mark": _folder({"widget (1).tar.gz": GOOD}),
    },
    ("A", "artifact.missing"): {
        "A folder lacks an artifact": _folder({"linux/tool": LINUX}, TOOLS),
        "One file does not stand for two with its bytes": _folder({"first": GOOD}, TWINS),
        "A renamed file is the first artifact with its bytes": _folder(
            {"first": GOOD, "other": GOOD}, TWINS
        ).option(RENAMED),
    },
}
