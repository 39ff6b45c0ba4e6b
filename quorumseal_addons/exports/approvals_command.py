# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal export approvals``, which writes a bundle's approvals for third-party tools."""

import sys
from argparse import ArgumentParser
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from quorumseal.cli.options import CommandOptions
from quorumseal.consumer.error_messages import explaining
from quorumseal.consumer.trust_context import TrustContext, add_adjacent_status, load_trust_context
from quorumseal.consumer.verification import directory_of
from quorumseal.consumer.verified_screen import revocations_line
from quorumseal.errors import ExitCode, UserFacingError, require
from quorumseal.kernel.ceremony import Ceremony
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES, read_file
from quorumseal.kernel.statements import Approval
from quorumseal.kernel.verifier import Bundle
from quorumseal.proofs.signatures.authenticators import STATEMENT_NAMESPACE
from quorumseal.proofs.signatures.keys import Scheme
from quorumseal.record.severity import Severity
from quorumseal.rules.bundle_verification import verify_whole_release
from quorumseal.rules.policy_settings import is_demo, published_images
from quorumseal.system.files import read_bytes, replace_file
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal_addons.exports.approval_files import detached_signature_files, files_for_cosign
from quorumseal_addons.images.approvals import SignedApproval, approvals_of

ABOUT: Final = """\
Verify a bundle, and export each approval as files that cosign, openssl, or
ssh-keygen can verify. These tools verify one approval at a time, and do not
enforce the quorum.

  quorumseal export approvals widget@1.0.quorumseal.json --trust trust.json \\
    --to approvals"""


class Options(CommandOptions):
    """The options of ``quorumseal export approvals``."""

    bundle: str
    trust: str
    status: str | None
    to: str
    allow_demo: bool


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("bundle", metavar="BUNDLE", help="the release's bundle, PRODUCT@VERSION.quorumseal.json")
    add("--trust", required=True, metavar="FILE", help="the organization's trust file")
    add("--status", metavar="FILE", help="the status file (default: status.json in the bundle's directory)")
    add("--to", required=True, metavar="DIR", help="the output directory, which must not exist yet")
    add("--allow-demo", action="store_true", help="accept a demo release from quorumseal try")


def run(options: Options) -> int:
    at, directory = datetime.now(UTC), options.to
    context = load_trust_context(options.trust, options.status, offline=False)
    context = add_adjacent_status(context, directory_of(options.bundle))
    ceremony, approvals = _open(options.bundle, context, allow_demo=options.allow_demo, at=at)
    _write(directory, approvals)
    commands = {approval.signer: _commands(approval, directory, ceremony) for approval in approvals}
    if options.json:
        rows = [
            {"signer": approval.signer, "key": approval.key.id, **commands[approval.signer]}
            for approval in approvals
        ]
        print_json({"done": True, "approvals": rows, "warnings": context.warnings})
        return ExitCode.DONE
    screen = Screen(sys.stdout)
    result = f"Exported the approvals of {names_text(commands)} to {shell_quote(directory)}."
    screen.say(Severity.PROVED, result)
    limitation = "Other tools accept a single approval. They do not enforce the quorum or detect a demo."
    for warning in (*context.warnings, limitation):
        screen.say(Severity.WARNING, warning)
    screen.say(*revocations_line(context, at=at))
    for name, by_tool in commands.items():
        screen.command(f"To verify {name}'s approval:", next(iter(by_tool.values())))
    return ExitCode.DONE


def _open(
    path: str, context: TrustContext, *, allow_demo: bool, at: datetime
) -> tuple[Ceremony, list[SignedApproval]]:
    """Verify a bundle, and return its ceremony and approvals.

    Only a valid, fully approved release is accepted, because other tools treat an approval as permanent.
    """
    organization = context.trust.organisation
    with explaining(organisation=organization, document=path, kind="a bundle", now=at, wanted="a release"):
        data = read_bytes(path, MAX_DOCUMENT_BYTES)
        commit = verify_whole_release(
            data, context.trust, status=context.status, at=at, allow_break_glass=True
        )
        ceremony = commit.ceremony
        require(allow_demo or not is_demo(ceremony.policy), "release.demo")
    if ceremony.until is not None:
        reason = "Cannot export the approvals of a break-glass release, because the release is temporary"
        raise UserFacingError(
            "release.provisional",
            reason,
            "Export the approvals after the release has been ratified (approved under the regular rule).",
        )
    return ceremony, approvals_of(ceremony, read_file(data, Bundle).entries)


def _write(directory: str, approvals: list[SignedApproval]) -> None:
    try:
        Path(directory).mkdir()  # Requiring a new directory keeps the approvals of two releases from mixing.
    except OSError as error:
        reason = f"Cannot create the directory {shell_quote(directory)}: {error.strerror}"
        raise UserFacingError("usage.file", reason, "Specify a new directory with --to.") from None
    for files in (files_for_cosign(approvals), *map(detached_signature_files, approvals)):
        for name, data in files.items():
            replace_file(str(Path(directory, name)), data)


def _commands(approval: SignedApproval, directory: str, ceremony: Ceremony) -> dict[str, str]:
    """Return the shell commands that verify an exported approval, by tool name."""
    name, base = approval.signer, shell_quote(str(Path(directory, approval.signer)))
    if not approval.key.is_plain:
        signer = f"-f {base}.signers -I {name} -n {STATEMENT_NAMESPACE}"
        return {"ssh-keygen": f"ssh-keygen -Y verify {signer} -s {base}.sig <{base}.signed"}
    key, request = f"--key {base}.pub --insecure-ignore-tlog", ceremony.request
    if images := published_images(request, ceremony.policy):
        cosign = f"cosign verify {key} -- {shell_quote(images[0].pinned)}"
    else:  # Without the environment variable, cosign rejects files that are larger than 128 MB.
        file = shell_quote(request.artifacts[0].name)
        arguments = f"--type {Approval.TYPE} --bundle {base}.sigstore.json -- {file}"
        cosign = f"COSIGN_MAX_ATTACHMENT_SIZE=8GB cosign verify-blob-attestation {key} {arguments}"
    openssl = f"openssl dgst -sha256 -verify {base}.pub -signature {base}.sig {base}.signed"
    if approval.key.scheme is Scheme.ED25519:
        openssl = (
            f"openssl pkeyutl -verify -pubin -inkey {base}.pub -rawin -in {base}.signed -sigfile {base}.sig"
        )
    return {"cosign": cosign, "openssl": openssl}
