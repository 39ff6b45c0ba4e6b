# SPDX-License-Identifier: Apache-2.0
"""``quorumseal request --as-job``: a job that has neither key nor home asks by its forge's token."""

import os
import re
import sys
from collections.abc import Mapping
from typing import Final

from quorumseal.errors import CoordinatorError, FormatError, UserFacingError
from quorumseal.kernel.documents import Subject
from quorumseal.proofs.strict_json.document import canonical_json, read_json
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.record.severity import Severity
from quorumseal.system.http_client import HttpClient, HttpRequestError, read_http_address
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.wire.grpc_client import start_for_job
from quorumseal.wire.v1.coordinator_pb2 import StartForJobRequest
from quorumseal_addons.ci.oidc_token import MAX_FETCH_SECONDS, JobRequestParams

_MAX_TOKEN_BYTES: Final = 7000
"""gRPC drops headers of 8 KiB."""


def ask_as_job(
    release: tuple[str, str],
    artifacts: tuple[Subject, ...],
    evidence: Mapping[str, bytes],
    *,
    download: str | None,
    address: str | None,
    as_json: bool,
) -> None:
    """Send a CI job's request to the coordinator at ``address``. If that is None, only print the audience."""
    product, version = release
    digests = {name: digest_of(data) for name, data in evidence.items()}
    ask = JobRequestParams(
        product=product, version=version, artifacts=artifacts, evidence=digests, download=download
    )
    if address is not None:
        listed = [canonical_json(subject.to_json()) for subject in artifacts]
        message = StartForJobRequest(artifacts=listed, evidence=evidence)
        if download is not None:
            message.download = download
        _send(address, ask, message)
    screen = Screen(sys.stdout)
    if as_json:
        print_json({"done": True, "audience": ask.audience})
    elif address is None:
        sys.stdout.write(f"{ask.audience}\n")
    else:
        screen.say(Severity.WAITING, f"The coordinator has this job's request for {product} {version}.")
        screen.command("Approvers run:", f"quorumseal approve {product}@{version}")


def _send(address: str, ask: JobRequestParams, message: StartForJobRequest) -> None:
    if not (place := re.fullmatch("([^/]+)(?:/([0-9a-f]{32}))?", address)):
        reason = "--as-job takes HOST:PORT, or HOST:PORT/FINGERPRINT"
        raise UserFacingError("usage.arguments", reason, "At the coordinator, quorumseal doctor shows it.")
    token = os.environ.get("QUORUMSEAL_TOKEN") or _fetch_githubs_token(ask.audience)
    if not re.fullmatch(rf"[\w.-]{{1,{_MAX_TOKEN_BYTES}}}", token, re.ASCII):
        raise _no_token("what it has is none")
    try:
        start_for_job(
            place[1], bytes.fromhex(place[2] or ""), f"Job {ask.product}@{ask.version} {token}", message
        )
    except CoordinatorError as error:
        if error.code != "request.open_exists":
            raise
        reason = "The coordinator refused: Your job has asked for this version with other files or evidence"
        command = f"quorumseal cancel {ask.product}@{ask.version}"
        raise UserFacingError(error.code, reason, "Run the job again after this:", command=command) from None


def _fetch_githubs_token(audience: str) -> str:
    try:
        url = read_http_address(f"{os.environ['ACTIONS_ID_TOKEN_REQUEST_URL']}&audience={audience}")
        login = {"Authorization": f"Bearer {os.environ['ACTIONS_ID_TOKEN_REQUEST_TOKEN']}"}
        response = HttpClient(seconds=MAX_FETCH_SECONDS).call(
            "GET", url, login, max_bytes=2 * _MAX_TOKEN_BYTES
        )
        return FieldReader(read_json(response.body)).text("value")
    except KeyError:
        raise _no_token("the forge offers none") from None
    except (HttpRequestError, FormatError, ValueError):
        raise _no_token("GitHub did not answer with one") from None


def _no_token(why: str) -> UserFacingError:
    next_step = "At GitHub it needs id-token: write; at GitLab, QUORUMSEAL_TOKEN among its id_tokens."
    return UserFacingError("usage.token", f"This job has no token: {why}", next_step)
