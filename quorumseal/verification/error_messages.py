# SPDX-License-Identifier: Apache-2.0
"""Turns the error codes of a failed verification into a reason and a next step for the consumer."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from quorumseal.errors import Fact, QuorumsealError, UserFacingError
from quorumseal.terminal.error_screen import fact_text, fill_row

_DOWNLOAD_AGAIN: Final = "Download the file again. If the error persists, notify {organization}."
_REPORT: Final = "Notify {organization}, because Quorumseal does not produce files with this problem."
_REPLACE: Final = "Ask {organization} which version replaces this one."
_LATEST_STATUS: Final = "Download {organization}'s latest status.json, and specify it with --status."
_OUTAGE: Final = (
    "Try again later, or specify a recent status.json with --status. To verify without that server, add "
    "--offline. You might then accept a release that {organization} has revoked."
)
_RATIFIED: Final = (
    "Check whether {organization} has published the ratified (fully approved) bundle of this version, and "
    "download it. It may have the same file name as the bundle that you have."
)
_FULL_APPROVAL: Final = f"{_RATIFIED} If there is none, use another version."

# Each row has an error code, a reason, and a next step. If a code has several rows, the first row whose
# placeholders can all be filled is used. Callers provide {organization}, and {document}, which is the file
# that was being read.
# fmt: off
EXPLANATIONS: Final = (
    # A mirror can cause this error, so a command that installs "." could run the unverified download.
    ("format.unknown",
     "{document} is not {kind}, or uses a format or signature scheme that this version does not support",
     "Check that you specified the right file. If you did, upgrade Quorumseal from its original source."),
    ("format.malformed", "your trust file {trust} is invalid ({detail})",
     "Correct the file. docs/reference/files.md describes its fields."),
    ("format.malformed", "{document} is damaged ({detail})", _DOWNLOAD_AGAIN),
    ("format.malformed", "{document} is not in the exact format that Quorumseal requires",
     "Download the file again from {organization}, and do not let any program reformat it."),
    ("key.malformed", "{document} contains an invalid key", _REPORT),
    ("signature.bad", "{document} contains an invalid signature", _DOWNLOAD_AGAIN),

    ("root.not_pinned", "{document} does not match the root of trust that you have pinned for {organization}",
     ("If the release is older than your trust file, download {organization}'s latest {missing_status}, "
      "and specify it with --status. Never take a trust file from a mirror.")),
    ("root.not_pinned", "{document} does not match the root of trust that you have pinned for {organization}",
     "Check that both files are from the same organization. Never take a trust file from a mirror."),
    ("root.chain", "the roots of trust and the policy in {document} do not form a chain", _DOWNLOAD_AGAIN),
    ("root.quorum", "too few of {organization}'s policy administrators signed the rules in {document}",
     _DOWNLOAD_AGAIN),
    ("policy.invalid", "the policy in {document} is invalid", _REPORT),
    ("policy.too_old", "the policy in {document} is older than your trust file allows", _LATEST_STATUS),
    ("policy.expired", "{organization}'s policy expired on {expired}",
     "Check your clock, or the value of --at. If the time is right, ask {organization} to renew the policy."),
    ("policy.fork", "{document} and another of your files show conflicting policies for {organization}",
     "Keep all of these files, and notify {organization} immediately. One policy history is forged."),

    ("statement.signature", "a statement in {document} has no valid signature by its signer",
     _DOWNLOAD_AGAIN),
    ("statement.subjects", "a statement in {document} lists different files than its request", _REPORT),
    ("statement.passkey", "a statement in {document} uses a passkey where passkeys are not allowed", _REPORT),
    ("statement.time", "the request in {document} is dated later than its approval", _REPORT),
    ("ceremony.chain", "log entries in {document} are missing, out of order, or unrelated", _DOWNLOAD_AGAIN),
    ("ceremony.cancelled", "{signers} canceled the release request", _REPORT),
    ("ceremony.vetoed", "{signers} vetoed the release request", _REPORT),
    ("request.invalid", "{organization}'s policy does not allow the request in {document}", _REPORT),
    ("request.expired", "the request expired on {expired}, before witnesses saw its approval", _REPLACE),
    ("quorum.short", "the release has too few approvals for these roles: {roles}", _REPORT),
    ("log.fork", "{document} and another of your status files show conflicting logs for {organization}",
     "Keep both files, and notify {organization} immediately. One version of the log is forged."),
    ("log.proof", "{document} has no valid proof of inclusion in {organization}'s log", _DOWNLOAD_AGAIN),
    ("log.witnesses", "too few witnesses cosigned {document} ({found} of {threshold})", _DOWNLOAD_AGAIN),

    ("status.missing", "the server at your trust file's {unavailable} sent no status file", _OUTAGE),
    ("status.stale", "the server at {unavailable} sent no status file, and your copy is too old", _OUTAGE),
    ("status.missing", "your trust file requires a status file, but none was loaded", _LATEST_STATUS),
    ("status.stale", "{organization}'s status file, dated {dated}, is too old",
     _LATEST_STATUS + " Also check your clock, or --at. The time used was {now}."),
    ("status.signature", "{document} is not signed with {organization}'s log key", _DOWNLOAD_AGAIN),
    ("status.invalid", "{document} does not match the log entry that witnesses cosigned", _DOWNLOAD_AGAIN),
    ("clock.behind", "a file from {organization} is dated {dated}, which is in the future",
     "Check your clock, or the value of --at. The time used was {now}."),

    ("usage.bundles", "The directory has too many bundles to search", "Specify the bundle with --bundle."),
    ("artifact.other",
     ("{path} does not match the file that {organization} approved for {release}. "
      "Its SHA-256 hash is {found:.12}…, but the approved hash is {approved:.12}…"),
     "Download the file again. If it still does not match, notify {organization}."),
    ("artifact.other", "{path} is not part of {release}",
     "Leave that file out, or download the bundle of the release that it belongs to."),
    ("artifact.renamed", "{organization} approved {path} under a different name, as {name} in {release}",
     "If you renamed the file yourself, add --renamed."),
    ("artifact.missing", "part of {release} is missing: {names}",
     "Download the missing files. To verify only some of the files, specify them individually."),

    ("release.other", "{document} is the bundle of {holds}, but its name suggests a different release",
     "If you renamed the bundle yourself, add --renamed."),
    ("release.other", "{document} is for a {action} of {release}, but you expected {wanted}",
     "Download the files and the bundle of the release that you want."),
    ("release.unlisted", "{organization}'s status file does not confirm the release in {document}",
     ("Try the latest status.json. If the error persists, ask {organization} whether it has retired this "
      "release. If it has not, the bundle may be forged.")),
    ("release.revoked",
     "{organization} revoked {release} with the digest {digest}, and no usable bundle lifts that revocation",
     _REPLACE),
    ("release.revoked", "it matches the version or contents of {release}, which {organization} has revoked",
     _REPLACE),
    ("release.revoked_key", "its proof depends on a signer's or witness's key that {organization} revoked",
     "Ask {organization} to approve this version again, or which version replaces it."),
    ("release.not_post_quantum",
     "your trust file requires a post-quantum proof, but the release key {release_key} is classical",
     "Verify the files that were approved, without platform signatures and without --platform-signed."),
    ("release.not_post_quantum", "a post-quantum proof is required, but {document} depends on classical keys",
     ("Ask {organization} whether it has moved to hybrid keys. If it has, ask for a new trust file and "
      "status file, and for new approvals of older releases.")),
    ("release.held",
     "it matches the version or contents of {release}, which {organization} has put on hold until {until}",
     "Ask {organization} for the reason, or verify again later with its latest bundle and status.json."),
    ("release.lapsed", "its emergency (break-glass) approval expired on {until}", _FULL_APPROVAL),
    ("release.lapsed", "its emergency (break-glass) approval is not valid under the latest policy",
     _FULL_APPROVAL),
    ("release.demo", "it is from a demo organization, in which one person holds all the keys",
     "If you are trying out Quorumseal, add --allow-demo."),
    ("release.provisional",
     "its bundle contains only an emergency (break-glass) approval, which expires on {until}",
     f"{_RATIFIED} To accept the emergency approval instead, add --allow-break-glass."),
)
# fmt: on


@contextmanager
def explaining(**context: Fact) -> Iterator[None]:
    """Convert any ``QuorumsealError`` raised in the block to a ``UserFacingError``.

    Args:
        context: Facts for the message that the kernel does not have, such as the name of the file being read.
    """
    try:
        yield
    except UserFacingError:
        raise
    except QuorumsealError as error:
        raise explain(error, **context) from None


def explain(error: QuorumsealError, **context: Fact) -> UserFacingError:
    """Return the consumer's message for an error, filled in with the error's facts and with ``context``."""
    texts = {name: fact_text(name, fact) for name, fact in {**error.facts, **context}.items()}
    # An error code without a message gets a generic one, so that it does not cause a crash.
    message = fill_row(EXPLANATIONS, error.code, texts)
    reason, next_step = message or ("a verification rule failed", "Look up this code in the specification.")
    return UserFacingError(error.code, reason, next_step, facts=error.facts)
