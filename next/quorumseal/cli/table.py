# SPDX-License-Identifier: Apache-2.0
"""All commands.  Modules are named as strings, so that a command loads only itself."""

from typing import Final

from quorumseal.value import Value


class Command(Value):
    """Its module has ``ABOUT``, ``add_arguments(parser)`` and ``run(arguments) -> int``."""

    help: str
    module: str
    claim: str
    """The field of its JSON that is false after a refusal."""


COMMANDS: Final = {
    "verify": Command(
        help="check that files are a release that a quorum approved",
        module="quorumseal.consumer.verify_command",
        claim="verified",
    ),
    "trust update": Command(
        help="move a trust file on to the organisation's newest root and policy",
        module="quorumseal.consumer.trust_command",
        claim="trusted",
    ),
}
