# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal trust update``, which pins a newer root of trust and policy in a trust file.

Pinning prevents rollback attacks, in which someone presents an old policy whose keys have since been removed.
The command also saves the status file, so that a mirror cannot hide a revocation that the consumer has seen.
If a later status file lacks one of those revocations, the revocation moves into the trust file.
"""

import json
import os
import sys
from argparse import ArgumentParser
from datetime import UTC, datetime
from itertools import accumulate
from typing import Final

from quorumseal.cli.options import AtOption, CommandOptions, add_at_option, at_warnings
from quorumseal.errors import ExitCode, UserFacingError, exit_code_of, require
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.entries import Outcome
from quorumseal.kernel.status_file import VerifiedStatus, check_fresh, merge_statuses
from quorumseal.kernel.trust_file import TrustFile
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.proofs.strict_json.values import format_timestamp
from quorumseal.record.severity import Severity
from quorumseal.system.files import replace_file
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.times import distance_text, time_text
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.verification.error_messages import explaining
from quorumseal.verification.trust_context import (
    FETCHED_STATUS_NAME,
    fetch_status,
    open_status_file,
    read_saved_status,
    read_status_bytes,
    read_trust_file,
    saved_status_path,
)

ABOUT: Final = """\
Update a trust file to the root of trust and the policy in a recent status
file, and save that status file next to the trust file. Afterward, former
signers cannot deceive you with their old keys, and a mirror cannot hide the
revocations in the saved status file.

  quorumseal trust update --trust ~/keys/acme/trust.json --status status.json"""

MAX_KEPT_BYTES: Final = 1 << 20
"""The room for omitted revocations. Without a limit, forged ones could make the trust file unreadable."""


class TrustUpdate(Frozen):
    """The trust file before and after an update, and the status that is now saved next to it."""

    before: TrustFile
    after: TrustFile
    status: VerifiedStatus
    forgotten: int
    """The number of omitted revocations for which the trust file has no room."""


class Options(CommandOptions, AtOption):
    """The options of ``quorumseal trust update``."""

    trust: str
    status: str | None
    require_post_quantum: bool


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("--trust", metavar="FILE", default="trust.json", help="the file to update (default: trust.json)")
    add("--status", metavar="FILE", help="a recent status file (default: download it from status_url)")
    add("--require-post-quantum", action="store_true", help="accept only post-quantum proofs from now on")
    add_at_option(parser)


def run(options: Options) -> int:
    at = options.at or datetime.now(UTC)
    warnings = at_warnings(options.at)
    try:
        update = update_trust(
            options.trust, options.status, at=at, require_post_quantum=options.require_post_quantum
        )
    except UserFacingError as error:
        error.lead = "" if exit_code_of(error.code) is ExitCode.USAGE else "Nothing was changed"
        error.warnings += warnings
        raise

    warnings += _describe_omitted(update)
    if options.json:
        print_json({**_update_json(update, at=at), "warnings": warnings})
    else:
        _draw_update(update, options.trust, warnings, at=at)
    return ExitCode.DONE


def update_trust(
    trust_path: str, status_path: str | None, *, at: datetime, require_post_quantum: bool = False
) -> TrustUpdate:
    """Pin the root of trust and policy from a status file, and save the status file next to the trust file.

    Args:
        trust_path: The trust file to update.
        status_path: The status file to use, or None to download it from the trust file's ``status_url``.
        at: The time at which the status file must be fresh.
        require_post_quantum: Whether to also set ``post_quantum_required`` in the trust file.

    Raises:
        UserFacingError: If the status file is invalid, is too old, or conflicts with the saved status file.
    """
    data = _get_status(status_path, read_trust_file(trust_path))
    name = status_path or FETCHED_STATUS_NAME

    # The trust file is read again, so that a server that stalls cannot make this run undo another update.
    before = read_trust_file(trust_path)
    trust = replace(before, post_quantum_required=True) if require_post_quantum else before

    offered = open_status_file(data, name, trust)
    saved = read_saved_status(trust_path, trust)
    saved_path = saved_status_path(trust_path)
    with explaining(organization=trust.organization, document=name, kept=saved_path, now=at):
        check_fresh(offered, trust, at=at)
        require(trust.oldest_policy in (None, *offered.policy.lineage), "policy.too_old")
        # Otherwise, a forged successor of a classical root could become the pin, and pass as post-quantum.
        require(offered.is_post_quantum or not trust.post_quantum_required, "release.not_post_quantum")
        status = _choose_status(offered, saved, trust)

    # An omitted revocation must neither be forgotten nor stop the update. If it stopped the update, one
    # forged revocation would keep the consumer on a root of trust whose keys have since been retired.
    known = offered.revocations.union(trust.revocations or ())
    if saved:
        known |= saved.revocations
    omitted = [outcome for outcome in known - status.revocations if _is_in_effect(outcome, at)]
    listed = before.revocations or ()
    kept = _choose_to_keep(omitted, listed=frozenset(listed))
    trust = replace(trust, revocations=kept or None)
    updated = replace(trust, root=status.policy.root, oldest_policy=status.policy.digest)

    # A crash between these writes is harmless. The omitted revocations are stored before the file that
    # contains them is replaced, and the new status file also verifies under the old root of trust. Symbolic
    # links are followed, because both files belong to the consumer and were read through the same links.
    if status is offered:
        if kept:
            _write_trust(trust_path, replace(trust, revocations=kept + listed))
        replace_file(os.path.realpath(saved_path), data)
    if updated != before or kept:
        _write_trust(trust_path, updated)

    return TrustUpdate(before=before, after=updated, status=status, forgotten=len(omitted) - len(kept))


def _is_in_effect(outcome: Outcome, at: datetime) -> bool:
    return outcome.revocation is not None and outcome.revocation.is_active_at(at)


def _choose_to_keep(omitted: list[Outcome], *, listed: frozenset[Outcome]) -> tuple[Outcome, ...]:
    """Return the omitted revocations that fit in the trust file. New ones never displace listed ones."""
    in_order = sorted(omitted, key=lambda outcome: (outcome not in listed, outcome.commit))
    totals = accumulate(len(canonical_json(outcome.to_json())) for outcome in in_order)
    return tuple(outcome for outcome, total in zip(in_order, totals, strict=True) if total <= MAX_KEPT_BYTES)


def _write_trust(path: str, trust: TrustFile) -> None:
    document = {"_type": TrustFile.TYPE, **trust.to_json()}
    text = json.dumps(document, indent=2) + "\n"
    replace_file(os.path.realpath(path), text.encode())


def _get_status(path: str | None, trust: TrustFile) -> bytes:
    if path is not None:
        return read_status_bytes(path, trust)
    if trust.status_url is None:
        next_step = f"Download {trust.organization}'s latest status.json, and specify it with --status."
        raise UserFacingError("usage.arguments", "Your trust file has no status_url", next_step)
    return fetch_status(trust.status_url, trust)


def _choose_status(offered: VerifiedStatus, saved: VerifiedStatus | None, trust: TrustFile) -> VerifiedStatus:
    """Return the newer of two statuses (specification rule S4), which is the only one that will be saved.

    If post-quantum proofs are required, a saved status that is not post-quantum never wins, since it could be
    forged.
    """
    if saved is None:
        return offered
    if trust.post_quantum_required and not saved.is_post_quantum:
        return offered

    merged = merge_statuses([offered, saved])
    require(offered.follows(saved), "policy.too_old")

    # Apart from its revocations, the merged status is the newer of the two.
    is_offered_newest = replace(offered, revocations=merged.revocations) == merged
    return offered if is_offered_newest else saved


def _describe_omitted(update: TrustUpdate) -> tuple[str, ...]:
    """Return a warning if the update has moved revocations into the trust file, or had no room for them."""
    if update.forgotten:
        problem = (
            f"The newest status file omits {update.forgotten} more revocations than your trust file can hold"
        )
        return (f"{problem}, and they no longer apply. Notify {update.after.organization} immediately.",)

    added = set(update.after.revocations or ()).difference(update.before.revocations or ())
    revocations = [outcome.revocation for outcome in added if outcome.revocation]
    revoked = sorted(f"{revocation.product} {revocation.version}" for revocation in revocations)
    if not revoked:
        return ()

    releases = revoked[0]
    if len(revoked) > 1:
        releases += f" and {len(revoked) - 1} more"
    advice = f"Your trust file now lists it, so it still applies. Notify {update.after.organization}."
    return (f"The newest status file omits a revocation that you have seen ({releases}). {advice}",)


def _draw_update(update: TrustUpdate, path: str, warnings: tuple[str, ...], *, at: datetime) -> None:
    screen = Screen(sys.stdout)
    status = update.status
    organization = update.after.organization

    verb = "already pins" if update.after == update.before else "now pins"
    headline = f"{shell_quote(path)} {verb} this root of trust and policy for {organization}:"
    screen.say(Severity.PROVED, headline)
    screen.facts([("root", status.policy.root), ("policy", status.policy.digest)])
    if update.after.post_quantum_required:
        screen.say(Severity.FACT, "This trust file accepts only post-quantum proofs.")

    when = f"{time_text(status.as_of)} ({distance_text(status.as_of, at=at)})"
    screen.say(
        Severity.FACT, f"Revocations up to {when} are saved in {shell_quote(saved_status_path(path))}."
    )
    for warning in warnings:
        screen.say(Severity.WARNING, warning)

    advice = f"Compare both digests with a second source at {organization}."
    screen.say(Severity.UNKNOWN, f"Quorumseal cannot confirm that other users see the same policy. {advice}")


def _update_json(update: TrustUpdate, *, at: datetime) -> dict[str, object]:
    return {
        "trusted": True,
        "changed": update.after != update.before,
        "root": update.after.root,
        "oldest_policy": update.after.oldest_policy,
        "post_quantum_required": bool(update.after.post_quantum_required),
        "revocations_known_until": format_timestamp(min(update.status.as_of, at)),
    }
