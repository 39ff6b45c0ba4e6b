# SPDX-License-Identifier: Apache-2.0
"""``quorumseal hold``."""

from typing import Final

from quorumseal.kernel.policy import Action
from signer_agent.requests.revoke_command import Options as Options
from signer_agent.requests.revoke_command import add_arguments as add_arguments
from signer_agent.requests.revoke_command import request_stop

ABOUT: Final = """\
Ask to stop a release with fewer people, for a limited time. Files that good
releases share are left out.

  quorumseal hold widget@1.0 --reason 'We look into a report of malware.'"""


def run(options: Options) -> int:
    return request_stop(options, Action.HOLD)
