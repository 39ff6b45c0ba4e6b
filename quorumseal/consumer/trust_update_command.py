# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal trust update``, which pins a newer root of trust and policy in a trust file.

Pinning prevents rollback attacks, in which someone presents an old policy whose keys have since been removed.
The command also saves the status file, so that a mirror cannot hide a revocation that the consumer has seen.
"""

import json
import os
import sys
from argparse import ArgumentParser
from datetime import UTC, datetime
from typing import Final

from quorumseal.cli.options import AtOption, CommandOptions, add_at_option, at_warnings
from quorumseal.consumer.error_messages import explaining
from quorumseal.consumer.trust_context import (
    FETCHED_STATUS_NAME,
    fetch_status,
    open_status_file,
    read_saved_status,
    read_status_bytes,
    read_trust_file,
    saved_status_path,
)
from quorumseal.errors import ExitCode, QuorumsealError, UserFacingError, exit_code_of, require
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.entries import Revocation
from quorumseal.kernel.status_file import VerifiedStatus, check_fresh, merge_statuses
from quorumseal.kernel.trust_file import TrustFile
from quorumseal.proofs.strict_json.values import format_timestamp
from quorumseal.record.severity import Severity
from quorumseal.system.files import replace_file
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.times import distance_text, time_text
from quorumseal.terminal.untrusted_text import shell_quote

ABOUT: Final = """\
Update a trust file to the root of trust and the policy in a recent status
file, and save that status file next to the trust file. Afterward, former
signers cannot deceive you with their old keys, and a mirror cannot hide the
revocations in the saved status file.

  quorumseal trust update --trust trust.json --status status.json"""


class TrustUpdate(Frozen):
    """The trust file before and after an update, and the status that is now saved next to it."""

    before: TrustFile
    after: TrustFile
    status: VerifiedStatus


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
    at, warnings = options.at or datetime.now(UTC), at_warnings(options.at)
    try:
        update = update_trust(
            options.trust, options.status, at=at, require_post_quantum=options.require_post_quantum
        )
    except UserFacingError as error:
        error.lead = "" if exit_code_of(error.code) is ExitCode.USAGE else "Nothing was changed"
        error.warnings += warnings
        raise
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
    before = read_trust_file(trust_path)
    trust = replace(before, post_quantum_required=True) if require_post_quantum else before
    data, name = _get_status(status_path, trust), status_path or FETCHED_STATUS_NAME
    offered = open_status_file(data, name, trust)
    saved, saved_path = read_saved_status(trust_path, trust), saved_status_path(trust_path)
    with explaining(organisation=trust.organisation, document=name, kept=saved_path, now=at):
        check_fresh(offered, trust, at=at)
        require(trust.oldest_policy in (None, *offered.policy.lineage), "policy.too_old")
        # Otherwise, a forged successor of a classical root could become the pin, and pass as post-quantum.
        require(offered.is_post_quantum or not trust.post_quantum_required, "release.not_post_quantum")
        status = offered if saved is None else _choose_status(offered, saved, at)

    # The status file is written first. It also verifies under the old root of trust, so a crash between the
    # two writes is harmless. Symbolic links are followed, because both files belong to the consumer and were
    # read through the same links.
    if status is offered:
        replace_file(os.path.realpath(saved_path), data)
    updated = replace(trust, root=status.policy.root, oldest_policy=status.policy.digest)
    if updated != before:
        text = json.dumps({"_type": TrustFile.TYPE, **updated.to_json()}, indent=2) + "\n"
        replace_file(os.path.realpath(trust_path), text.encode())
    return TrustUpdate(before=before, after=updated, status=status)


def _get_status(path: str | None, trust: TrustFile) -> bytes:
    if path is not None:
        return read_status_bytes(path, trust)
    if trust.status_url is None:
        next_step = f"Download {trust.organisation}'s latest status.json, and specify it with --status."
        raise UserFacingError("usage.arguments", "Your trust file has no status_url", next_step)
    return fetch_status(trust.status_url, trust)


def _choose_status(offered: VerifiedStatus, saved: VerifiedStatus, at: datetime) -> VerifiedStatus:
    """Return the newer of two statuses (specification rule S4), which is the only one that will be saved.

    Raises ``status.forgets`` if the newer status omits an active revocation that the older status contains,
    and has no new revocation that covers it. A revocation that both statuses contain does not count, because
    a release may have lifted it before the omitted revocation was approved.
    """
    merged = merge_statuses([offered, saved])
    require(offered.follows(saved), "policy.too_old")
    newer = offered if replace(offered, revocations=merged.revocations) == merged else saved
    added = [outcome.revocation for outcome in newer.revocations - (offered.revocations & saved.revocations)]
    for lost in filter(None, (outcome.revocation for outcome in merged.revocations - newer.revocations)):
        if lost.is_active_at(at) and not any(_covers(revocation, lost) for revocation in added if revocation):
            raise QuorumsealError("status.forgets", release=f"{lost.product} {lost.version}")
    return newer


def _covers(revocation: Revocation, lost: Revocation) -> bool:
    """Return whether a revocation stops the same version and files as a lost one, for at least as long."""
    return (
        (revocation.product, revocation.version) == (lost.product, lost.version)
        and revocation.artifacts >= lost.artifacts
        and (revocation.until is None or (lost.until is not None and revocation.until >= lost.until))
    )


def _draw_update(update: TrustUpdate, path: str, warnings: tuple[str, ...], *, at: datetime) -> None:
    screen, status, organisation = Screen(sys.stdout), update.status, update.after.organisation
    verb = "already pins" if update.after == update.before else "now pins"
    headline = f"{shell_quote(path)} {verb} this root of trust and policy for {organisation}:"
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
    advice = f"Compare both digests with a second source at {organisation}."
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
