# SPDX-License-Identifier: Apache-2.0
"""Conformance cases for the verify command (section 6): its arguments, and how it finds its input files."""

from typing import Final

from quorumseal.frozen import replace
from scripts.cases.scene import (
    ACCEPTED,
    BUNDLE,
    KEPT_STATUS,
    PREPARED,
    SMALL,
    SMALL_RELEASE,
    STATUS,
    TRUST,
    USAGE,
    WEEK,
    Scene,
    Table,
)
from tests.harness.documents import ARTIFACT, GOOD, subject

SEARCHING: Final = (ARTIFACT, "--trust", TRUST)
URL: Final = "https://acme.example/status.json"
DAMAGED: Final = b"{"
RELEASED: Final = PREPARED.release()
REVOKING: Final = RELEASED.release(action="revoke").status().files[STATUS]
LISTED: Final = SMALL_RELEASE.status()
GLASS: Final = PREPARED.release(action="break-glass")
OLDER: Final = SMALL.release("alice", version="0.9")
OTHER_BYTES: Final = SMALL.release("alice", version="0.8", artifacts=(subject(content=b"other\n"),))
OTHER_FILE: Final = SMALL.release("alice", artifacts=(subject("gadget.zip", b"other\n"),))
UNAPPROVED: Final = SMALL.ask().commit()
UNWITNESSED: Final = SMALL.ask().approve("alice").commit("")
CUT_SHORT: Final = RELEASED.edit(BUNDLE, lambda data: data[:-1])
NO_REQUEST: Final = RELEASED.having({BUNDLE: DAMAGED})
REVOKED: Final = RELEASED.having({STATUS: REVOKING})


def _among(*scenes: Scene, expected: Scene = SMALL_RELEASE) -> Scene:
    """Put the bundles of ``scenes`` in the artifact's directory, with names that sort in the given order."""
    named = {
        f"{name}.quorumseal.json": scene.files[BUNDLE] for name, scene in zip("abc", scenes, strict=False)
    }
    return expected.having(named, without=BUNDLE).typing(*SEARCHING)


def _called(name: str, scene: Scene = SMALL_RELEASE) -> Scene:
    return scene.having({name: scene.files[BUNDLE]}, without=BUNDLE).typing(*SEARCHING, "--bundle", name)


def _moved(scene: Scene, *names: str) -> Scene:
    return scene.having({f"release/{name}": scene.files[name] for name in names}, without=" ".join(names))


def _at(time: str, scene: Scene = SMALL_RELEASE) -> Scene:
    return replace(scene, time=time)


BESIDE: Final = _among(SMALL_RELEASE)
ALL_INSIDE: Final = (
    "release --trust release/trust.json --bundle release/bundle.json --status release/status.json"
)

CASES: Final[Table] = {
    ("command", ACCEPTED): {
        "Options stand before the path": SMALL_RELEASE.typing("--bundle", BUNDLE, "--trust", TRUST, ARTIFACT),
        "Options stand between two paths": SMALL_RELEASE.having({f"copy/{ARTIFACT}": GOOD}).option(
            f"copy/{ARTIFACT}"
        ),
        "The time has an offset": _at("2027-01-04T03:55:00-05:00"),
        "The time has a fraction and the largest offset": _at("2027-01-03T09:01:00.5-23:59"),
        "A folder holds the files that options name": _moved(LISTED, ARTIFACT, TRUST, BUNDLE, STATUS).typing(
            *ALL_INSIDE.split()
        ),
        "A required status lies beside": LISTED.trusting(status_required=True).typing(*SMALL_RELEASE.words),
        "A damaged status beside is passed over": SMALL_RELEASE.having({STATUS: DAMAGED}),
        "A foreign status beside is passed over": SMALL_RELEASE.having({STATUS: REVOKING}),
        "A named status takes the place of the one beside": RELEASED.having(
            {STATUS: REVOKING, "named.json": RELEASED.status().files[STATUS]}
        ).option("--status", "named.json"),
        "An address requires no status offline": SMALL_RELEASE.trusting(status_url=URL).option("--offline"),
        "A named status is not fetched": LISTED.trusting(status_url=URL),
        "The bundle lies beside": BESIDE,
        "The bundle lies beside a file elsewhere": _moved(BESIDE, ARTIFACT, "a.quorumseal.json").typing(
            f"release/{ARTIFACT}", "--trust", TRUST
        ),
        "The bundle lies beside a folder": _moved(BESIDE, ARTIFACT).typing("release", "--trust", TRUST),
        "One of the bundles lists the hash": _among(OTHER_BYTES, SMALL_RELEASE),
        "One of the bundles has the named version": _among(OLDER, SMALL_RELEASE).option("--version", "1.0"),
        "One of the bundles is accepted": _among(UNAPPROVED, SMALL_RELEASE),
        "A damaged bundle does not hide an accepted one": _among(CUT_SHORT, RELEASED, expected=RELEASED),
        "A release is taken before a break-glass": _among(GLASS, RELEASED, expected=RELEASED).option(
            "--allow-break-glass"
        ),
        "A bundle is called product at version": _called("widget@1.0.quorumseal.json"),
        "A bundle's name has a third piece": _called("widget@1.0@2.quorumseal.json"),
        "A bundle's name went through a browser": _called("widget%401.0 (2).quorumseal.json"),
        "A bundle's name has a hyphen": _called("widget-1.0.quorumseal.json"),
        "A bundle's name has a v and ends in json": _called("widget_v1.0.json"),
        "A bundle's name is the version": _called("1.0.quorumseal.json"),
        "The consumer allows another name of the bundle": _called("widget@2.0.quorumseal.json").option(
            "--renamed"
        ),
    },
    ("command", USAGE): {
        "No path is named": SMALL_RELEASE.typing("--trust", TRUST, "--bundle", BUNDLE),
        "No trust file is named": SMALL_RELEASE.typing(ARTIFACT, "--bundle", BUNDLE),
        "An option is unknown": SMALL_RELEASE.option("--insecure"),
        "A switch is given twice": SMALL_RELEASE.option("--renamed", "--renamed"),
        "The version is empty": SMALL_RELEASE.option("--version", ""),
        "The time is no time": _at("yesterday"),
        "The time has no zone": _at("2027-01-04T09:00:00"),
        "The time's hour has one digit": _at("2027-01-04T9:30:00Z"),
        "The time has a comma": _at("2027-01-04T10:00:00,5Z"),
        "The time's offset has 24 hours": _at("2027-01-04T10:00:00-24:00"),
        "The time's offset has 60 minutes": _at("2027-01-04T10:00:00-00:60"),
        "The file does not exist": SMALL_RELEASE.having({}, without=ARTIFACT),
        "The trust file does not exist": SMALL_RELEASE.having({}, without=TRUST),
        "The named bundle does not exist": SMALL_RELEASE.having({}, without=BUNDLE),
        "The named status does not exist": LISTED.having({}, without=STATUS),
    },
    ("command", "clock.behind"): {"The time's offset puts it too early": _at("2027-01-04T09:54:59+01:00")},
    ("command", "release.revoked"): {
        "The status beside has a revocation": REVOKED,
        "A damaged bundle without a request is left out": _among(NO_REQUEST, RELEASED, expected=REVOKED),
        "The kept status has a revocation": RELEASED.having({KEPT_STATUS: REVOKING}),
        "The kept status is of a trust file with another ending": RELEASED.having(
            {"acme.trust": RELEASED.files[TRUST], "acme.trust.status.json": REVOKING}, without=TRUST
        ).typing(ARTIFACT, "--trust", "acme.trust", "--bundle", BUNDLE),
        "The kept status lies with a trust file elsewhere": _moved(
            RELEASED.having({KEPT_STATUS: REVOKING}), TRUST, KEPT_STATUS
        ).typing(ARTIFACT, "--trust", f"release/{TRUST}", "--bundle", BUNDLE),
    },
    ("command", "format.malformed"): {
        "The named status is damaged": SMALL_RELEASE.having_status(DAMAGED),
        "The kept status is damaged": SMALL_RELEASE.having({KEPT_STATUS: DAMAGED}),
        "The only bundle beside is damaged": BESIDE.having({"a.quorumseal.json": DAMAGED}),
        "A damaged bundle with a request gives the answer": _among(CUT_SHORT, RELEASED, expected=REVOKED),
    },
    ("command", "status.missing"): {
        "A required status is missing offline": SMALL_RELEASE.trusting(status_required=True).option(
            "--offline"
        ),
        "A required status beside is damaged": SMALL_RELEASE.trusting(status_required=True).having(
            {STATUS: DAMAGED}
        ),
    },
    ("command", "status.stale"): {
        "An address makes a named status required": LISTED.trusting(status_url=URL).wait(2 * WEEK)
    },
    ("command", "bundle.missing"): {
        "No file beside has a bundle's ending": SMALL_RELEASE.typing(*SEARCHING),
        "The bundle is not beside the file": _moved(BESIDE, ARTIFACT).typing(
            f"release/{ARTIFACT}", "--trust", TRUST
        ),
        "None of the bundles has the named version": _among(OLDER, SMALL_RELEASE).option("--version", "2.0"),
    },
    ("command", "artifact.other"): {
        "One of the bundles lists only the name": _among(OTHER_FILE, OTHER_BYTES)
    },
    ("command", "log.witnesses"): {
        "The first refused bundle gives the answer": _among(UNWITNESSED, UNAPPROVED)
    },
    ("command", "release.other"): {
        "A bundle's name promises another version": _called("widget@2.0.quorumseal.json"),
        "A bundle's name promises another product": _called("gadget%401.0.quorumseal.json"),
        "A bundle's name has a longer version": _called("widget-1.0.1.quorumseal.json"),
        "A bundle's name has a hyphen after another product": _called("gadget-1.0.json"),
    },
    ("command", "release.provisional"): {
        "A bundle's name is judged last": _called("widget@2.0.quorumseal.json", GLASS)
    },
}
