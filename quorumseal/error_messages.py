# SPDX-License-Identifier: Apache-2.0
"""What the errors of the coordinator's rules mean to a member, and what to do next.

A coordinator sends only a code and facts.  The words are always those of the machine that shows them.
"""

import re
from typing import Final

from quorumseal.errors import CoordinatorError, Fact, QuorumsealError, UserFacingError
from quorumseal.governance.errors import PolicyError
from quorumseal.terminal.error_screen import fact_text, fill_row

_SHOW: Final = ("See how it stands:", "show {release}")
_LIST: Final = ("See what is open:", "list")
_POLICY: Final = ("See who may do what:", "policy show")
_DOCTOR: Final = ("Find out why:", "doctor")
_CLOCK: Final = ("Check the clocks of this machine and of the coordinator:", "doctor")
_RENAME: Final = ("Rename the file, and ask again.",)
_REDRAFT: Final = ("Propose the change again:", "policy edit")
_MEND: Final = ("Correct the policy, and propose it again:", "policy edit")
_REPORT: Final = (
    "Tell the operator and your auditor, and keep a copy of the log:",
    "fetch --log log.transfer",
)
_LATER: Final = ("Try again in a moment. If it stays so, tell its operator.",)
_IMPOSTOR: Final = ("Nothing was sent. Ask its operator, by another way than this network.",)
_UPGRADE: Final = ("Compare your version of Quorumseal with that of its operator.",)
_UPGRADE_COORDINATOR: Final = ("Ask its operator to upgrade Quorumseal, and then run the command again.",)
_REVIEW_AGAIN: Final = ("Review the request again, and approve it without --reapprove.",)
_INVITE: Final = ("Ask the operator for a new invitation.",)
_JOB: Final = ("A member sees which job may ask, and for whom:", "policy show")
_WITNESS: Final = ("A witness must run:", "agent run --once")

# Code, reason, next step, and perhaps a command.  Of a code's rows, the first one counts whose facts are all
# there; those of ``_UNNAMED`` always are.
# fmt: off
EXPLANATIONS: Final[tuple[tuple[str, ...], ...]] = (
    # Signed content from a newer version.
    ("policy.unreadable", "The policy has settings that this version of Quorumseal cannot read ({detail})",
     "Upgrade Quorumseal on this machine. Until then, you can still reject, block, and hold."),
    ("policy.unreadable", "The coordinator cannot read some of the policy's settings", *_UPGRADE_COORDINATOR),
    ("statement.unreadable", "The request has notes that this version of Quorumseal cannot read ({detail})",
     "Upgrade Quorumseal on this machine. Until then, you can still reject the request."),
    ("statement.unreadable", "The coordinator cannot read the notes of the statement or its request",
     *_UPGRADE_COORDINATOR),
    ("proposal.unreadable", "The proposal has settings that this version of Quorumseal cannot read",
     "Upgrade Quorumseal on the coordinator and on every signer's machine, and then try again."),

    # Any statement.
    ("key.unlisted", "The policy does not list this key for {signer}", *_POLICY),
    ("key.blocked", "This key is blocked",
     "If it was not stolen, ask the root to unblock it. Otherwise use a spare key, or get a new invitation."),
    ("statement.policy", "The policy has changed meanwhile", "Run the command again."),
    ("statement.time", "It is dated {dated}, but the log's clock says {now}", *_CLOCK),
    ("statement.time", "It is dated in the future", *_CLOCK),
    ("statement.too_large", "It is larger than {limit} bytes", "Name fewer files or checks."),
    ("statement.too_large", "It is too large", "Name fewer files or checks."),
    ("statement.repeated", "The log has this already", *_LIST),
    ("statement.passkey", "A passkey cannot sign this", "Use the key on your own machine."),
    ("statement.signature", "It is not signed by a key that the policy lists for its signer", *_DOCTOR),
    ("statement.subjects", "It is about other files than its request", *_DOCTOR),
    ("attachment.unnamed", "An attachment does not belong to what it came with", *_DOCTOR),
    ("attachment.too_large", "Evidence may have 16 MiB in all, and a text 256 KiB", "Attach less."),

    # Requests.
    ("request.no_rule", "The policy has no rule for a {action} of {product}", *_POLICY),
    ("request.not_allowed", "{signer} may not ask for a {action} of {product}; that takes the role {roles}",
     *_POLICY),
    ("request.not_allowed", "You may not ask for that", *_POLICY),
    ("request.waiver", "The policy lets nobody waive the check {checks}", *_POLICY),
    ("request.invalid", "Only a machine asks for others; it must name a person, and cannot waive or lift",
     "On a machine, add --for NAME. Otherwise ask without --for, as a person."),
    ("request.unreachable", "Too few people are left who could approve this for {roles}",
     "Let somebody else ask, or change the policy:", "policy show"),
    ("request.expired", "The time for this request ended on {expired}", "Ask again, with a later deadline."),
    ("request.expired", "The time for this request has ended", "Ask again, with a later deadline."),
    ("request.deadline", "The deadline lies after the request's expiry", "Choose an earlier --deadline."),
    ("request.working_time", "The next year has too little working time for that deadline",
     "Choose a shorter --deadline, or one by the clock, such as 3d."),
    ("request.evidence", "The request has too many files of evidence", "Attach fewer, or one archive."),
    ("request.too_large", "{release} has too many files for so many approvers",
     "Release an archive, or a list of checksums."),
    ("request.name_character", "{name} has {character} in its name, which shells run or screens hide",
     *_RENAME),
    ("request.name_character", "{name} has a character that shells run or screens hide", *_RENAME),
    ("request.name_ends",
     "{name} begins with a dot, dash or space, ends with a dot or space, or has two spaces in a row",
     *_RENAME),
    ("request.name_portable", "{name} has a name that not every system can store", *_RENAME),
    ("request.name_twice", "{name} has the name of another file or directory, if case is ignored", *_RENAME),
    ("request.open_exists", "You have asked for {release} already, and that is still open",
     "To replace your request, add --supersede. Or see how it stands:", "show {release}"),
    ("request.supersedes", "You can replace only your own request for {release}", *_SHOW),
    ("request.too_many", "You have too many open requests", "Cancel some, or wait for them:", "list"),
    ("request.too_often", "Too many of your requests came to nothing in one day",
     "Ask again after {earliest}, or let a colleague ask."),
    ("request.too_often", "Too many of your requests came to nothing in one day", "Let a colleague ask."),
    ("request.no_witness", "Too many releases wait for a witness", "A witness must run:", "agent run --once"),

    # Versions.
    ("request.already_approved", "{release} is approved already", *_SHOW),
    ("request.other_bytes", "{release} was approved with other files", "Release these as another version."),
    ("request.version_case", "This version differs only in case from {release}",
     "Write it as that one is written, or choose another."),
    ("request.already_revoked", "{release} is revoked already", *_SHOW),
    ("request.foreign_bytes", "The request names files that are not part of {release}", *_SHOW),
    ("request.lifts", "The request lifts something that is no revocation or hold of its product", *_SHOW),
    ("release.unknown", "{release} was never released", "See what was:", "list"),
    ("release.revoked", "This is, or shares a file with, {release}, which is revoked",
     "Release another version with other files. If the revocation was a mistake, start it with --lift."),
    ("release.held", "This is, or shares a file with, {release}, which is on hold",
     "If the doubt is cleared up, start it with --lift. See why it is held:", "show {release}"),
    ("release.unwitnessed", "No witness has seen {release} yet", "A witness must run:", "agent run --once"),
    ("hold.repeated", "You have held {release} as often as one person may",
     "Let a colleague hold it, or take it back for good with quorumseal revoke."),
    ("break_glass.quota", "{product} has had all break-glass releases that the policy allows in a quarter",
     "Ask the full quorum, with quorumseal request."),
    ("break_glass.report_due", "The report on the break-glass of {release} is overdue",
     "Write it first:", "report {release} --reason TEXT"),

    # Decisions and declarations.
    ("ceremony.unknown", "The log has no such request", *_LIST),
    ("ceremony.committed", "{release} has its approvals already", *_SHOW),
    ("ceremony.vetoed", "The request for {release} was rejected", *_SHOW),
    ("ceremony.cancelled", "The request for {release} was cancelled", *_SHOW),
    ("ceremony.expired", "The deadline for {release} has passed",
     "It must be asked for again:", "show {release}"),
    ("ceremony.superseded", "Another request has taken the place of this one for {release}", *_SHOW),
    ("ceremony.void", "The request for {release} has ended, since a key was blocked or the policy changed",
     "It must be asked for again:", "show {release}"),
    ("ceremony.full", "{release} has enough approvals in your role", *_SHOW),
    ("decision.requester", "{signer} asked for {release}, and so cannot approve it",
     "See who can:", "show {release}"),
    ("decision.no_role", "{signer} has no role that decides on {release}", "See who has:", "show {release}"),
    ("decision.checks", "Your approval of {release} counts only with the check {checks}",
     "Make that check, and name it with --check."),
    ("decision.renewal rejected", "Somebody rejected or canceled the request", *_REVIEW_AGAIN),
    ("decision.renewal request", "The request is not an unchanged continuation of the one that was approved",
     *_REVIEW_AGAIN),
    ("decision.renewal source", "The new policy names another source repository", *_REVIEW_AGAIN),
    ("decision.renewal baseline", "A release that it may have been compared with is revoked, held, or void",
     *_REVIEW_AGAIN),
    ("decision.renewal key", "This key did not approve the interrupted request", *_REVIEW_AGAIN),
    ("decision.renewal", "The approval does not match the earlier approval that it renews", *_REVIEW_AGAIN),
    ("decision.repeated", "You have approved {release} already", *_SHOW),
    ("decision.final", "You have rejected {release}, and that is final", *_SHOW),
    ("extension.not_allowed", "Only whoever asked for {release} can extend its deadline", *_SHOW),
    ("extension.too_many", "The deadline for {release} was extended as often as the policy allows",
     "Start it again, with --supersede."),
    ("extension.deadline", "The new deadline must lie after {earliest}, and not after {latest}",
     "Choose another --deadline, or start it again with --supersede."),
    ("extension.deadline", "The new deadline must be later, but before the request expires", *_SHOW),
    ("reminder.too_soon", "They were reminded of {release} within the last hour", *_SHOW),
    ("reminder.too_many", "You have reminded them of {release} often enough",
     "Speak to those who are missing:", "show {release}"),
    ("report.needless", "{release} is no break-glass release, so it needs no report", *_SHOW),
    ("report.not_allowed", "A machine cannot report on {release}", "Let a person write the report."),
    ("report.too_many", "You have written all the reports on {release} that one person may", *_SHOW),
    ("block.keys", "The policy lists no such keys of {owner}", *_POLICY),
    ("block.not_allowed", "A machine can block only its own keys",
     "Two people must run:", "key block {owner}"),
    ("block.repeated", "You have asked to block these keys of {owner} already",
     "If they are not blocked yet, a colleague must run:", "key block {owner}"),

    # Policies.
    ("enrollment.signature", "Not all the keys of this enrollment have signed it", "Run the command again."),
    ("enrollment.agent_key", "An agent's key must be an Ed25519 key of its own", *_DOCTOR),
    ("proposal.stale", "The policy has changed since this proposal was drafted", *_REDRAFT),
    ("proposal.seen", "This proposal does not fit the releases that the log has now", *_REDRAFT),
    ("proposal.inherited", "The new log would lose releases or revocations that this log has",
     "Its operator must restore it from the longest copy, such as yours:", "fetch --log log.transfer"),
    ("proposal.expired", "The proposed policy has expired already", *_REDRAFT),
    ("proposal.too_large", "The proposed policy is too large", *_MEND),
    ("proposal.members", "A root has at most 64 members", *_MEND),
    ("proposal.seats", "All rules of a policy together ask for at most 500 approvals", *_MEND),
    ("proposal.organisation", "The proposal gives the organization another name", *_MEND),
    ("proposal.root", "Too few members of the proposed root have a key, so it could never sign", *_MEND),
    ("proposal.agents", "The proposal lists an agent's key twice, as a signing key, or as revoked", *_MEND),
    ("proposal.unblocks", "The proposal unblocks a key that is not blocked", *_REDRAFT),
    ("proposal.witnesses", "The proposal has too few witnesses, or a key that cannot sign a log", *_MEND),
    ("proposal.unsigned", "The proposal still waits for {signers}", "They must run:", "policy sign"),
    ("policy.expired", "The policy has expired, so nothing can be released",
     "The root must renew it:", "policy edit --renew"),
    ("policy.invalid", "The policy lists a name, key or rule twice, or lets one person act alone", *_MEND),
    ("policy.unknown", "The log has no such policy", *_DOCTOR),
    ("root.not_pinned", "The log does not lead to the root that your trust file names", *_REPORT),
    ("root.chain", "The roots and the policy do not belong together", *_REPORT),
    ("root.quorum", "Too few members of the root have signed the policy", *_REPORT),

    # The log.
    ("log.empty", "The organization is not founded yet", "All founders must join first."),
    ("coordinator.not_founded", "The organization is not founded yet", "All founders must join first."),
    ("job.closed", "It takes no requests of jobs", "Its operator sets job_key under [ci]."),
    ("job.issuer", "It cannot fetch the keys of your forge", "Run the job again in a minute."),
    ("job.token product", "The policy lets no job ask for this product", *_JOB),
    ("job.token aud", "The token was made for other files", "Give --print-audience the same arguments."),
    ("job.token exp", "The token has ended, or a clock is wrong", "Run the job again."),
    ("job.token", "The token's {cause} is not what the policy allows for this release", *_JOB),
    ("job.token", "The token proves no job that may ask for this release", *_JOB),
    ("job.used", "This token has asked for {release} before; that request has ended", "Run the job again."),
    ("add_on.unknown", "The coordinator does not run this add-on", "Ask its operator."),
    ("add_on.holders", "Not all holders took part", "They must keep quorumseal agent run going."),
    ("shares.refused", "The key in shares is unsound: {detail}", *_REPORT),
    ("log.origin", "An earlier log had the same name", "The operator must start the new log again."),
    ("log.time", "The log has an entry that is dated in the future, or before the one it follows", *_CLOCK),
    ("log.policy", "The log has an entry under a policy that was not in force", *_REPORT),
    ("log.outcomes", "The log has a policy that would lose releases or revocations", *_REPORT),
    ("log.status", "The log misstates what was released and revoked", *_REPORT),
    ("log.ceremony", "The log opens a request twice, or goes on with one that has ended", *_REPORT),
    ("log.proof", "The log's signature, or a witness's, does not fit the log", *_DOCTOR),
    ("ceremony.chain", "The entries of a request are out of order, or from elsewhere", *_REPORT),
    ("quorum.short", "The log calls a request approved that lacks approvals for {roles}", *_REPORT),
    ("note.misplaced", "The log has a note where it counts for nothing", *_REPORT),
    ("cosignature.unlisted", "The policy does not list this agent as a witness", *_POLICY),
    ("cosignature.time", "This machine's clock is ahead of the coordinator's", *_CLOCK),
    ("cosignature.needless", "Nothing waits for this witness", *_LIST),
    ("format.unknown", "This is not of format 1, or needs a later version of Quorumseal", *_DOCTOR),
    ("format.malformed", "Something is not written as it must be ({detail})", "Correct it, or get it again."),
    ("format.malformed", "Something is not written as format 1 demands", *_DOCTOR),
    ("key.malformed", "This key cannot be used", "Use an Ed25519 or a P-256 key."),
    ("signature.bad", "A signature is false", *_DOCTOR),

    # The way to the coordinator.  A row for a code with its cause comes before those for the code.
    ("coordinator.unreachable closed", "No coordinator answers at {address}", *_LATER),
    ("coordinator.unreachable name", "The coordinator's address, {address}, leads nowhere",
     "Check your network and that address, and try again."),
    ("coordinator.unreachable slow", "The coordinator at {address} does not answer in time", *_LATER),
    ("coordinator.unreachable certificate", "{address} does not show your coordinator's certificate",
     *_IMPOSTOR),
    ("coordinator.unreachable coordinator.standby", "The coordinator at {address} only stands by", *_LATER),
    ("coordinator.unreachable coordinator.busy", "The coordinator is too busy", *_LATER),
    ("coordinator.unreachable coordinator.read_only", "The coordinator doubts its clock, and writes nothing",
     *_CLOCK),
    ("coordinator.unreachable coordinator.cannot_write", "The coordinator cannot use its database", *_LATER),
    ("coordinator.unreachable coordinator.storage", "The coordinator cannot use its database", *_LATER),
    ("coordinator.unreachable coordinator.log_key", "The coordinator lacks its log's key, and writes nothing",
     "Tell its operator. If a new log is proposed, the root must sign it:", "policy sign"),
    ("coordinator.unreachable log.rewound", "The coordinator has lost the end of its log, and writes nothing",
     "Its operator needs the longest copy, perhaps yours:", "fetch --log log.transfer"),
    ("coordinator.unreachable log.restored", "The coordinator was restored, and waits for its witnesses",
     "Each witness must run any command, such as:", "list"),
    ("coordinator.unreachable", "The coordinator at {address} cannot be reached", *_LATER),
    ("coordinator.unreachable", "The coordinator cannot be reached", *_LATER),
    ("coordinator.other_certificate", "{address} shows another certificate than you were told",
     *_IMPOSTOR),
    ("coordinator.answer", "The coordinator's answer cannot be read", *_UPGRADE),
    ("coordinator.refused", "The coordinator refused, and gave the code {said}", *_DOCTOR),
    ("coordinator.refused", "The coordinator refused, and gave no reason", *_DOCTOR),
    ("coordinator.defect", "The coordinator has met a defect of its own", "Tell its operator."),
    ("address.malformed", "An address is written HOST:PORT, and several with commas", "Correct it."),
    ("certificate.malformed", "The coordinator's certificate cannot be read", *_DOCTOR),
    ("caller.unknown", "This machine's key, or your invitation, is not known there", *_INVITE),
    ("caller.clock", "Your clock differs too much from its own, which says {at}", *_CLOCK),
    ("caller.clock", "Your clock differs too much from its own", *_CLOCK),
    ("caller.not_allowed", "An invitation is only for joining", "Go on:", "join"),
    # No fact is shown: a hostile coordinator would name a package of its own.
    ("caller.version", "The coordinator no longer serves this version of Quorumseal",
     "Install the newest, from where you got this one: pipx install --force '.[agent]'"),
    ("caller.token", "It cannot read who calls", *_UPGRADE),
    ("message.malformed", "It cannot read what was sent", *_UPGRADE),
    ("message.unknown_field", "It is older than this program", "Ask its operator to upgrade it."),
    ("limit.size", "A message is larger than any may be", "Attach less; else tell its operator."),
    ("attachment.missing", "A reason, finding or file of evidence has not come with it",
     "Run the command that signed it again."),
    ("attachment.quota", "{signer} has attached all that one signer may in a day",
     "Attach less, or try again tomorrow."),
    ("bundle.missing", "There is no bundle until a witness has seen the release", *_WITNESS),
    ("status.missing", "There is no status file until a witness has seen the log", *_WITNESS),

    # Joining.
    ("invitation.malformed", "This is not a whole invitation", "Copy all of its line, and try again."),
    ("invitation.unknown", "This invitation is not known there, or is long over", *_INVITE),
    ("invitation.expired", "This invitation has expired", *_INVITE),
    ("invitation.withdrawn", "This invitation was withdrawn or replaced", *_INVITE),
    ("invitation.used", "This invitation was used already",
     "If that was not you, tell the operator at once. A new invitation ends what this one let in."),
    ("enrollment.voucher", "Neither an invitation nor a listed key of this signer vouches for these keys",
     *_INVITE),
    ("enrollment.keys", "A signer joins with a signing key, and an auditor without one", *_INVITE),
    ("key.taken", "This key is somebody else's, serves another purpose, or is revoked",
     "Run the command again, with another --key."),
    ("proposal.not_signed", "No member of the root has signed this proposal", "One must run:", "policy sign"),
    ("proposal.log_key", "It does not hold the key that the proposal names for the log",
     "Its operator proposes such a key, with quorumseal coordinator rotate-key."),
)
# fmt: on

_UNNAMED: Final = {
    "release": "this release",
    "product": "this product",
    "action": "request",
    "signer": "this signer",
    "signers": "some signers",
    "owner": "this signer",
    "roles": "a role",
    "checks": "in question",
    "name": "A file",
}
"""A coordinator may leave any fact out."""
_PLACEHOLDERS: Final = {"release": "PRODUCT@VERSION", "owner": "NAME"}
_UNKNOWN: Final = ("That was refused", *_DOCTOR)
_ARGUMENT: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._+@-]{0,128}")
"""No option, and nothing that a shell reads."""


def explain_to_member(error: QuorumsealError, option: str = "") -> UserFacingError:
    """Put an error into words.  Its command ends with the option, such as `` --home X``."""
    if isinstance(error, UserFacingError):
        return error
    if isinstance(error, PolicyError):
        command = error.command and f"quorumseal {error.command}{option}"
        return UserFacingError(error.code, error.reason, error.next_step, command=command)
    code, facts = error.code, error.facts
    texts = _UNNAMED | {name: _number_or_text(name, fact) for name, fact in facts.items()}
    with_cause = f"{code} {facts.get('cause')}"
    row = with_cause if fill_row(EXPLANATIONS, with_cause, texts) else code
    reason, next_step, *_ = fill_row(EXPLANATIONS, row, texts) or _UNKNOWN
    # "You have approved this already" must not pass for something that this machine has verified.
    if isinstance(error, CoordinatorError) and not reason.startswith("The coordinator"):
        reason = f"The coordinator refused: {reason}"
    plain = {
        name: text for name, text in facts.items() if isinstance(text, str) and _ARGUMENT.fullmatch(text)
    }
    _, _, *words = fill_row(EXPLANATIONS, row, texts | _PLACEHOLDERS | plain) or _UNKNOWN
    command = f"quorumseal {words[0]}{option}" if words else ""
    return UserFacingError(code, reason, next_step, command=command, facts=facts)


def _number_or_text(name: str, fact: Fact) -> str:
    return f"{fact:,}" if isinstance(fact, int) else fact_text(name, fact)
