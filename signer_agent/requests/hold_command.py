# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal hold``, which requests that a release temporarily fail verification."""

from typing import Final

from quorumseal.kernel.policy import Action
from signer_agent.requests.revoke_command import Options as Options
from signer_agent.requests.revoke_command import add_arguments as add_arguments
from signer_agent.requests.revoke_command import request_stop

ABOUT: Final = """\
Request a temporary hold on a release. While a release is on hold, users who
have the updated status file cannot verify it. A hold usually requires fewer
approvals than a revocation. By default, it excludes files that are also part
of other valid releases. If a colleague has already requested the hold, this
command approves that request.

  quorumseal hold widget@1.0 --reason 'Investigating a report of malware.'"""


def run(options: Options) -> int:
    return request_stop(options, Action.HOLD)
