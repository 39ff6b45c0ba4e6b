# SPDX-License-Identifier: Apache-2.0
"""What each error means to a consumer, and what to do next."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from quorumseal.errors import Fact, QuorumsealError, UserFacingError
from quorumseal.terminal.error_screen import fact_text, fill_row

_AGAIN: Final = "Get it again from {organisation}. If that does not help, tell them."
_REPORT: Final = "Tell {organisation}: their tools write no such file."
_REPLACE: Final = "Ask {organisation} which version replaces it."
_NEWEST_STATUS: Final = "Get {organisation}'s newest status.json, and name it with --status."

# Code, reason, next step.  Of a code's rows, the first one counts whose facts are all there.  Each has
# {organisation}, and {document} for the file that was being read.
# fmt: off
EXPLANATIONS: Final = (
    ("format.unknown", "{document} is not {kind} of format 1",
     "Check that you named the right file. If so, install the newest Quorumseal: pipx install --force ."),
    ("format.malformed", "your trust file {trust} has a mistake ({detail})",
     "Correct it. The consumer's manual says what you may change."),
    ("format.malformed", "{document} is damaged ({detail})", _AGAIN),
    ("format.malformed", "{document} is not written as format 1 demands",
     "Get it again from {organisation}, and let no program reformat it."),
    ("key.malformed", "{document} has a key that cannot be used", _REPORT),
    ("signature.bad", "{document} has a false signature", _AGAIN),

    ("root.not_pinned", "{document} is not from the root that your trust file pins for {organisation}",
     ("If the release is older than your trust file, get {organisation}'s newest {missing_status}, "
      "and name it with --status. Never take a trust file from a mirror.")),
    ("root.not_pinned", "{document} is not from the {organisation} that your trust file names",
     "Check that both are from the same organization. Never take a trust file from a mirror."),
    ("root.chain", "the roots and the policy in {document} do not belong together", _AGAIN),
    ("root.quorum", "too few of {organisation}'s root signers signed the rules in {document}", _AGAIN),
    ("policy.invalid", "the policy in {document} breaks the rules for policies", _REPORT),
    ("policy.too_old", "{document} is from before the policy that your trust file demands", _NEWEST_STATUS),
    ("policy.expired", "{organisation}'s policy expired on {expired}",
     "Check your clock, or --at. If the time is right, ask {organisation} to renew the policy."),
    ("policy.fork", "{document} and another of your files show two histories of {organisation}'s policy",
     "Keep all these files, and tell {organisation} at once: one history is forged."),

    ("statement.signature", "a signature in {document} is not that of the signer it names", _AGAIN),
    ("statement.subjects", "a statement in {document} is about other files than its request", _REPORT),
    ("statement.passkey", "a passkey signed something in {document} that no passkey may sign", _REPORT),
    ("statement.time", "the request in {document} is dated after its commit", _REPORT),
    ("ceremony.chain", "entries in {document} are missing, out of order or from elsewhere", _AGAIN),
    ("ceremony.cancelled", "{signers} cancelled the request", _REPORT),
    ("ceremony.vetoed", "{signers} vetoed it", _REPORT),
    ("request.invalid", "{organisation}'s policy does not allow the request in {document}", _REPORT),
    ("request.expired", "witnesses saw it only after its request had expired on {expired}", _REPLACE),
    ("quorum.short", "too few people approved it for {roles}", _REPORT),
    ("log.fork", "{document} and another of your status files show two histories of {organisation}'s log",
     "Keep both files, and tell {organisation} at once: one history is forged."),
    ("log.proof", "{document} does not prove that it is in {organisation}'s log", _AGAIN),
    ("log.witnesses", "too few witnesses cosigned {document}: {found} of {threshold}", _AGAIN),

    ("status.missing", "your trust file requires a status file, and none was read", _NEWEST_STATUS),
    ("status.stale", "{organisation}'s status file of {dated} is too old",
     "Get their newest status.json, and name it with --status. Your clock, or --at, says {now}."),
    ("status.signature", "{document} is not signed by {organisation}'s log", _AGAIN),
    ("status.invalid", "{document} says something else than witnesses saw", _AGAIN),
    ("status.forgets", "of {document} and {kept}, the newer lacks the other's revocation of {release}",
     "Keep both, and tell {organisation}. If they confirm that a thief invented it, delete {kept}."),
    ("clock.behind", "{organisation} dated a file {dated}, which is still to come",
     "Check your clock, or --at: it says {now}."),

    ("bundle.missing", "no bundle for it lies beside it",
     ("Download its PRODUCT@VERSION.quorumseal.json from {organisation}. "
      "If that lies elsewhere, or inside a directory that you verify, name it with --bundle.")),
    ("usage.bundles", "There are too many bundles to try them all", "Name the right one with --bundle."),
    ("artifact.other",
     "{path} has the hash {found:.12}…, but {organisation} approved {approved:.12}… for {release}",
     "Download it again. If it still differs, tell {organisation}."),
    ("artifact.other", "{path} is not part of {release}",
     "Leave it out, or get the bundle that belongs to it."),
    ("artifact.renamed", "{organisation} approved {path} under another name, as {name} in {release}",
     "If you renamed it yourself, add --renamed."),
    ("artifact.missing", "{names} of {release} must be there, too",
     "Download what is missing. To verify only some files, name each of them."),

    ("release.other", "{document} is named for another release, but is the bundle of {holds}",
     "If you renamed it yourself, add --renamed."),
    ("release.other", "{document} is for a {action} of {release}, and you asked for {wanted}",
     "Get the files and the bundle of the release that you want."),
    ("release.unlisted", "{organisation}'s status file does not vouch for {document}",
     "Try their newest status.json. If that does not help, tell them: the bundle may be forged."),
    ("release.revoked", "it is, or has the same bytes as, {release}, which {organisation} revoked", _REPLACE),
    ("release.revoked_key", "its approval needs a key that {organisation} has revoked", _REPLACE),
    ("release.held",
     "it is, or has the same bytes as, {release}, which {organisation} has put on hold until {until}",
     "Ask {organisation} why, or wait and verify it again with their newest status.json."),
    ("release.lapsed", "it was a break-glass release, which ended on {until}",
     "Ask {organisation} for the bundle of its ratification, or for another version."),
    ("release.lapsed", "it was a break-glass release, by people who could no longer make one",
     "Ask {organisation} for the bundle of its ratification, or for another version."),
    ("release.demo", "it is a demo, in which one person has all the keys",
     "To try things out, add --allow-demo."),
    ("release.provisional", "it is a break-glass release by fewer people, and counts only until {until}",
     "Wait until {organisation} ratifies it. If you cannot wait, add --allow-break-glass."),
)
# fmt: on


@contextmanager
def explaining(**known: Fact) -> Iterator[None]:
    """Put errors into words, with what the caller knows and the kernel does not."""
    try:
        yield
    except UserFacingError:
        raise
    except QuorumsealError as error:
        raise explain(error, **known) from None


def explain(error: QuorumsealError, **known: Fact) -> UserFacingError:
    texts = {name: fact_text(name, fact) for name, fact in {**error.facts, **known}.items()}
    # A missing sentence must not turn an error into a crash.
    words = fill_row(EXPLANATIONS, error.code, texts)
    reason, next_step = words or ("a rule of format 1 is broken", "The specification has its code.")
    return UserFacingError(error.code, reason, next_step, facts=error.facts)
