# SPDX-License-Identifier: Apache-2.0
"""Presents a successful verification, as a terminal screen or as JSON."""

from collections.abc import Sequence
from datetime import datetime

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import plain
from quorumseal.kernel.statements import Approval
from quorumseal.kernel.status_file import check_fresh
from quorumseal.kernel.tally import Tally
from quorumseal.record.key_kinds import KeyKind
from quorumseal.record.severity import Severity
from quorumseal.terminal.error_screen import fact_text
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.times import day_text, distance_text, time_text
from quorumseal.terminal.untrusted_text import quote_untrusted_name, shell_quote
from quorumseal.verification.result import VerificationResult
from quorumseal.verification.verify import describe_paths


def draw_verified(screen: Screen, verified: VerificationResult, paths: Sequence[str]) -> None:
    """Show which release the files belong to, who approved it, and any waived checks or renamed files."""
    _draw_headline(screen, verified, paths)
    _draw_approvers(screen, verified.release.tally)

    if verified.statement:
        # A directory may contain these two files although neither the user nor the release names them.
        proofs = f"{shell_quote(verified.bundle)} and {shell_quote(verified.statement)}"
        screen.say(Severity.FACT, f"{proofs} were used as proof, and are not part of the release.")
    if verified.post_quantum:
        screen.say(Severity.PROVED, "This proof is post-quantum.")
    if waivers := verified.request.waivers:
        screen.say(Severity.WARNING, f"These checks were waived: {', '.join(sorted(waivers))}")

    draw_digest_advice(screen, verified)
    _draw_name_notes(screen, verified)


def _draw_headline(screen: Screen, verified: VerificationResult, paths: Sequence[str]) -> None:
    organization = verified.trust_context.trust.organization
    day = day_text(verified.release.commit.entry.at)
    subject = f"{describe_paths(paths)} is" if len(paths) == 1 else f"{len(verified.files):,} files are from"
    what = f"{subject} {verified.product} {verified.version}"

    if until := verified.provisional_until:
        screen.say(
            Severity.WARNING,
            f"{what}, which has only an emergency (break-glass) approval from {organization}. "
            f"The approval was given on {day} and expires on {time_text(until)}.",
        )
    elif signed_files := verified.platform_signed:
        source = f"according to {organization}'s release key"
        screen.say(Severity.WARNING, f"{what} with platform signatures added, {source}.")
        screen.add(f"Only that key vouches for {fact_text('files', signed_files)}.")
        screen.say(Severity.PROVED, f"{organization} approved the unsigned files on {day}.")
    else:
        screen.say(Severity.PROVED, f"Verified: {what}, approved by {organization} on {day}.")


def _draw_approvers(screen: Screen, tally: Tally) -> None:
    def person(name: str) -> str:
        return f"{name} (by passkey)" if name in tally.by_passkey else name

    labels = {"everyone": "any person"}  # Readers take "everyone" to mean that all people approved.
    screen.facts(
        (labels.get(seat.role, seat.role), ", ".join(map(person, seat.signers))) for seat in tally.seats
    )


def draw_digest_advice(screen: Screen, verified: VerificationResult) -> None:
    """Give the verified digest of each image that was named by its tag."""
    for file, artifact in zip(verified.files, verified.release.artifacts, strict=True):
        if artifact.uri and "@" not in file.path:
            reference = shell_quote(f"{file.path}@sha256:{file.sha256.hex()}")
            screen.command("A tag can be moved to another image, so pull this image by digest:", reference)


def _draw_name_notes(screen: Screen, verified: VerificationResult) -> None:
    """Point out each file that was approved under another name."""
    for file, artifact in zip(verified.files, verified.release.artifacts, strict=True):
        if not artifact.uri and not f"/{file.path}".endswith(f"/{artifact.name}"):
            screen.say(
                Severity.FACT,
                f"{shell_quote(file.path)} was approved as {quote_untrusted_name(artifact.name)}",
            )


def draw_trust_updates(screen: Screen, results: Sequence[VerificationResult]) -> None:
    """Show the command that updates each trust file whose organization has a newer root of trust."""
    outdated = {
        verified.trust_context.update_command: verified
        for verified in results
        if verified.release.newest_policy.root != verified.trust_context.trust.root
    }

    for command, verified in outdated.items():
        organization = verified.trust_context.trust.organization
        if not verified.has_dangerous_root:
            screen.say(Severity.FACT, f"{organization} has changed its administrators or their keys.")
        source = f"get status.json from {organization} itself, and " if " --status " in command else ""
        screen.command(f"To update your trust file, {source}run:", command)


def revocations_line(verified: VerificationResult, *, at: datetime) -> tuple[Severity, str]:
    """Return the severity and text of the line that says up to what time revocations are known.

    The time shown comes from the log entry that witnesses cosigned, not from the later time at which the
    coordinator signed the status file. A status file that is not fresh is reported as inconclusive,
    because anyone can replay an old status file.
    """
    context = verified.trust_context
    status = context.status
    organization = context.trust.organization
    until = verified.revocations_known_until

    next_step = f"To check, download {organization}'s latest status.json and specify it with --status."
    if status is None or until is None:
        return Severity.UNKNOWN, f"It is unknown whether this release has been revoked. {next_step}"

    when = f"{time_text(until)} ({distance_text(until, at=at)})"
    try:
        check_fresh(status, context.trust, at=at)
    except QuorumsealError:
        return Severity.UNKNOWN, f"It is unknown whether this release was revoked after {when}. {next_step}"
    return Severity.FACT, f"Not revoked as of {when}, according to {organization}'s status file."


def verified_json(verified: VerificationResult) -> dict[str, object]:
    """Return the fields that ``verify --json`` prints for a verified release, except files and warnings."""
    release = verified.release
    ceremony = release.commit.ceremony
    revoked = {key.id for key in release.newest_policy.revoked_keys}
    approvals = [
        (signed.decision.signer, signed.key)
        for signed in ceremony.decisions
        if isinstance(signed.decision, Approval)
    ]

    result: dict[str, object] = {
        "verified": True,
        "product": verified.product,
        "version": verified.version,
        "provisional": verified.provisional_until is not None,
        "provisional_until": plain(verified.provisional_until),
        "post_quantum": verified.post_quantum,
        "approved_at": plain(release.commit.entry.at),
        "revocations_known_until": plain(verified.revocations_known_until),
        "approvals": verified.approvals,
        "approval_keys": [
            {
                "signer": name,
                "key": key.id,
                "key_kind": plain(KeyKind.of(key)),
                "is_revoked": key.id in revoked,
            }
            for name, key in approvals
        ],
        "bundle": verified.bundle,
        "policy": ceremony.policy.digest,
    }
    if verified.copied_by:
        result |= {
            "platform_signed": verified.platform_signed,
            "release_key": verified.copied_by,
            "statement": verified.statement,
        }
    return result
