# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal request --as-job``, with which a CI job requests a release using its OIDC token.

The job needs neither a signing key nor an agent home directory.
"""

import os
import re
import sys
from collections.abc import Mapping
from typing import Final

from quorumseal.errors import CoordinatorError, FormatError, UserFacingError
from quorumseal.interop.oidc_token import MAX_FETCH_SECONDS, JobRequestParams, describe_refused_claims
from quorumseal.messages.errors import explain_to_member
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json, read_json
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.record.severity import Severity
from quorumseal.rpc.grpc_client import start_for_job
from quorumseal.rpc.v1.coordinator_pb2 import RequestReleaseForJobRequest
from quorumseal.statements.sbom_files import sboms_in
from quorumseal.system.http_client import HttpClient, HttpRequestError, parse_http_url
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.status_line import STATUS_LINE
from signer_agent.requests.release_request import ReleaseRequestOptions, collect_artifacts, select_uploads
from signer_agent.review.evidence import gather_evidence
from signer_agent.review.local_artifacts import check_approvable
from signer_agent.review.sboms import PUBLIC_NOTICE

_ADDRESS: Final = re.compile(
    r"(?P<organization>[a-z0-9._-]{1,64})@(?P<hosts>[^/@]+)(?:/(?P<fingerprint>[0-9a-f]{32}))?"
)
_MAX_TOKEN_BYTES: Final = 7000
"""The token is sent in a gRPC header, and gRPC rejects headers of 8 KiB or more."""


def request_as_job(
    release: tuple[str, str], options: ReleaseRequestOptions, address: str, *, print_audience: bool
) -> None:
    """Send a CI job's release request to the organization and coordinator that ``address`` names.

    With ``print_audience``, only print the audience (the ``aud`` claim) that the job's token must have. The
    job never asks the coordinator for the organization's name, because the coordinator could name another.
    """
    parts = _ADDRESS.fullmatch(address)
    if not parts:
        reason = "A CI job needs --as-job ORGANIZATION@HOST:PORT, which can end in /FINGERPRINT"
        next_step = 'To see the value to use, run "quorumseal doctor" on the coordinator.'
        raise UserFacingError("usage.arguments", reason, next_step)

    files, artifacts = collect_artifacts(options, can_upload=True)
    check_approvable(files, None)
    evidence = gather_evidence(options.evidence)
    uploads = select_uploads(options, files)

    product, version = release
    digests = {name: digest_of(data) for name, data in evidence.items()}
    params = JobRequestParams(
        organization=parts["organization"],
        product=product,
        version=version,
        artifacts=artifacts,
        evidence=digests,
        ticket=options.ticket,
    )

    if not print_audience:
        listed = [canonical_json(subject.to_json()) for subject in artifacts]
        message = RequestReleaseForJobRequest(
            artifacts=listed, evidence=evidence, ticket=options.ticket or ""
        )
        fingerprint = bytes.fromhex(parts["fingerprint"] or "")
        _send(parts["hosts"], fingerprint, params, message, uploads)

    screen = Screen(sys.stdout)
    if options.json:
        print_json({"done": True, "audience": params.audience})
    elif print_audience:
        with STATUS_LINE.hidden():
            sys.stdout.write(f"{params.audience}\n")
    else:
        screen.say(Severity.WAITING, f"The coordinator received this job's request for {product} {version}.")
        if sboms_in(artifacts):
            screen.line(PUBLIC_NOTICE)
        screen.command("To approve the release:", f"quorumseal approve {product}@{version}")


def _send(
    address: str,
    fingerprint: bytes,
    params: JobRequestParams,
    message: RequestReleaseForJobRequest,
    uploads: Mapping[bytes, str],
) -> None:
    token = os.environ.get("QUORUMSEAL_TOKEN") or _fetch_github_token(params.audience)
    if not re.fullmatch(rf"[\w.-]{{1,{_MAX_TOKEN_BYTES}}}", token, re.ASCII):
        raise _no_token("the value that the job received is not a valid token")

    authorization = f"Job {params.product}@{params.version} {token}"
    try:
        may_upload = start_for_job(address, fingerprint, authorization, message, uploads)
    except CoordinatorError as error:
        if error.code == "job.token":
            refusal = explain_to_member(error)
            refusal.warnings = describe_refused_claims(token, str(error.facts.get("cause")))
            raise refusal from None

        if error.code != "request.open_exists":
            raise
        reason = "The coordinator already has an open request for this version with other files or evidence"
        command = f"quorumseal cancel {params.product}@{params.version}"
        next_step = "Cancel that request with this command, then run the job again:"
        raise UserFacingError(error.code, reason, next_step, command=command) from None

    if uploads and not may_upload:
        warning = (
            "Nothing was uploaded, because this token was already used. If files are missing, rerun the job."
        )
        Screen(sys.stderr).say(Severity.WARNING, warning)


def _fetch_github_token(audience: str) -> str:
    try:
        url = parse_http_url(f"{os.environ['ACTIONS_ID_TOKEN_REQUEST_URL']}&audience={audience}")
        login = {"Authorization": f"Bearer {os.environ['ACTIONS_ID_TOKEN_REQUEST_TOKEN']}"}
        client = HttpClient(seconds=MAX_FETCH_SECONDS)
        response = client.call("GET", url, login, max_bytes=2 * _MAX_TOKEN_BYTES)
        return FieldReader(read_json(response.body)).text("value")
    except KeyError:
        raise _no_token("the CI provider did not supply one") from None
    except HttpRequestError, FormatError, ValueError:
        raise _no_token("the CI provider did not return one") from None


def _no_token(cause: str) -> UserFacingError:
    next_step = (
        "On GitHub, grant the job id-token: write. On Forgejo, set enable-openid-connect: true. On GitLab, "
        "add QUORUMSEAL_TOKEN to its id_tokens."
    )
    return UserFacingError("usage.token", f"This job has no token: {cause}", next_step)
