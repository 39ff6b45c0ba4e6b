# SPDX-License-Identifier: Apache-2.0
"""The table of all commands, and the sections in which ``quorumseal --help`` lists them.

The table names modules with strings, so that running one command does not import the others.
"""

from argparse import ArgumentParser
from collections.abc import Sequence
from importlib import import_module
from typing import TYPE_CHECKING, Any, Final, Protocol

from quorumseal.frozen import Frozen

if TYPE_CHECKING:
    from quorumseal.cli.doctor_results import DoctorChecks


class Command(Frozen, kw_only=False):
    """A command of the ``quorumseal`` program.

    Attributes:
        module: The name of the module that implements the command.
        help: The one-line summary that appears in lists of commands.
        success_field: The field of the ``--json`` output that is false if the command fails.
    """

    module: str
    help: str
    success_field: str = "done"


class CommandModule[T](Protocol):
    """The interface of a module that implements a command.

    The module can also define ``handle_invalid_arguments(arguments, error)``, which is called instead of
    ``run`` if the command line cannot be parsed.
    """

    @property
    def ABOUT(self) -> str:  # noqa: N802 - a constant of the module
        """The description that ``--help`` shows. Its lines are shorter than 80 columns."""

    @property
    def Options(self) -> type[T]:  # noqa: N802 - a class of the module
        """The subclass of ``CommandOptions`` that receives the parsed command line."""

    def add_arguments(self, parser: ArgumentParser) -> None:
        """Declare the command's arguments, except for ``--json``, which every command has."""

    def run(self, options: T) -> int:
        """Run the command and return its exit code. To fail, raise a ``QuorumsealError``."""


_VERIFY: Final = "quorumseal.verification"
_REQUESTS: Final = "signer_agent.requests"
_DECISIONS: Final = "signer_agent.decisions"
_SERVICE: Final = "signer_agent.service"
_RELEASES: Final = "signer_agent.releases"
_ORGANIZATION: Final = "signer_agent.organization"
_TEAM: Final = "signer_agent.team"
_RELEASE_KEY: Final = "signer_agent.release_key"
_OPERATOR: Final = "coordinator.commands"

# fmt: off
COMMANDS: Final = {
    "verify": Command(
        f"{_VERIFY}.verify_command", "Verify that files belong to an approved release", "verified"
    ),
    "trust update": Command(
        f"{_VERIFY}.trust_update_command", "Update a trust file to the latest root and policy", "trusted"
    ),

    "request": Command(f"{_REQUESTS}.request_command", "Request approval for a release"),
    "extend": Command(f"{_REQUESTS}.extend_command", "Extend a request's deadline"),
    "cancel": Command(f"{_REQUESTS}.cancel_command", "Cancel a request"),
    "revoke": Command(f"{_REQUESTS}.revoke_command", "Request the revocation of a release"),
    "break-glass": Command(f"{_REQUESTS}.break_glass_command", "Request a temporary emergency release"),
    "hold": Command(f"{_REQUESTS}.hold_command", "Request a temporary hold on a release"),
    "report": Command(f"{_REQUESTS}.report_command", "Submit the incident report for a break-glass release"),

    "list": Command(f"{_SERVICE}.list_command", "List releases, starting with those waiting for you"),
    "review": Command(f"{_DECISIONS}.review_command", "Review a request without signing it"),
    "approve": Command(f"{_DECISIONS}.approve_command", "Review and approve a request"),
    "reject": Command(f"{_DECISIONS}.reject_command", "Reject a request, or veto a break-glass release"),
    "show": Command(f"{_RELEASES}.show_command", "Show a release's status and its missing approvals"),
    "wait": Command(f"{_RELEASES}.wait_command", "Wait for the result of a request"),
    "fetch": Command(f"{_RELEASES}.fetch_command", "Download a release's bundle, or export the log"),
    "publish": Command(f"{_REQUESTS}.publish_command", "Have the publisher deliver an approved release now"),
    "submit": Command(f"{_RELEASES}.submit_command", "Submit statements signed on an air-gapped computer"),

    "join": Command(f"{_ORGANIZATION}.join_command", "Join an organization with an invitation"),
    "agent run": Command(f"{_SERVICE}.run_command", "Verify and cosign the log continuously"),
    "agent token": Command(f"{_SERVICE}.token_command", "Print an API token for gRPC tools"),
    "team add": Command(f"{_TEAM}.add_command", "Invite a new signer, and add them to the policy"),
    "team remove": Command(f"{_TEAM}.remove_command", "Remove a signer, and hand over their duties"),
    "team roles": Command(f"{_TEAM}.roles_command", "Set a signer's roles, for example to cover a vacation"),
    "team reset": Command(f"{_TEAM}.reset_command", "Give a signer new keys after a forgotten passphrase"),
    "policy show": Command(f"{_ORGANIZATION}.show_command", "Describe the active policy"),
    "policy edit": Command(f"{_ORGANIZATION}.edit_command", "Propose a policy change"),
    "policy sign": Command(f"{_ORGANIZATION}.sign_command", "Review and sign a proposed policy"),
    "key rotate": Command(f"{_ORGANIZATION}.rotate_command", "Replace your signing key"),
    "key offline": Command(f"{_ORGANIZATION}.offline_key_command", "Set up a key for policy changes only"),
    "key block": Command(f"{_ORGANIZATION}.block_command", "Block a lost or stolen key"),
    "key dismiss": Command(f"{_ORGANIZATION}.dismiss_command", "End warnings that your key signed elsewhere"),

    "try": Command(f"{_OPERATOR}.demo.command", "Run a demo release on this computer"),
    "doctor": Command(
        "quorumseal.cli.doctor_command", "Diagnose problems with an agent or a coordinator", "healthy"
    ),
    "coordinator init": Command(f"{_OPERATOR}.init_command", "Create a coordinator and invite its signers"),
    "coordinator invite": Command(f"{_OPERATOR}.invite_command", "Invite an auditor or an initial signer"),
    "coordinator email": Command(f"{_OPERATOR}.email_command", "List or change email addresses"),
    "coordinator run": Command(f"{_OPERATOR}.run_command", "Run the coordinator"),
    "coordinator backup": Command(f"{_OPERATOR}.backup_command", "Back up the coordinator while it runs"),
    "coordinator restore": Command(f"{_OPERATOR}.restore_command", "Restore from a backup or a log export"),
    "coordinator rotate-key": Command(f"{_OPERATOR}.rotate_key_command", "Propose a new key for the log"),

    "release-key create": Command(
        f"{_RELEASE_KEY}.create_command", "Create a release key for GPG and other tools"
    ),
    "release-key sign": Command(
        f"{_RELEASE_KEY}.sign_command", "Sign an approved release with the release key"
    ),
    "release-key share": Command(
        f"{_RELEASE_KEY}.threshold.share_command", "Create or restore this agent's share of a threshold key"
    ),
    "release-key accept": Command(
        f"{_RELEASE_KEY}.threshold.accept_command", "Choose whose approvals count on this key share holder"
    ),
    "compare": Command(
        "signer_agent.inspection.compare_command", "Compare an artifact with an earlier version", "compared"
    ),
    "approval-page": Command(
        f"{_ORGANIZATION}.approval_page_command", "Generate the web page for approving on a phone"
    ),
    "monitor": Command("signer_agent.monitor.command", "Report anything unapproved that registries serve"),

    "audit query": Command("auditor.query_command", "Answer an audit question from the log"),
    "audit check": Command("auditor.check_command", "Verify the log or an audit pack, and list exceptions"),
    "audit export": Command("auditor.export_command", "Write an audit pack that can be verified offline"),
}
# fmt: on
_DOCTOR_CHECKS: Final = {
    "agent": f"{_SERVICE}.doctor_checks",
    "coordinator": f"{_OPERATOR}.doctor_checks",
}
"""``doctor`` is the only command that both programs implement."""

GROUPS: Final = {
    "trust": "Update a trust file",
    "agent": "Run your agent, or print an API token",
    "team": "Add or remove signers, or change their roles",
    "policy": "View or change the approval rules",
    "key": "Rotate, block, or set up a key",
    "coordinator": "Set up and run the server",
    "release-key": "Sign approved releases for tools such as GPG and cosign",
    "audit": "Verify, query, and export the log",
}
"""The summary of each command group. A group is the first word of commands that have two words."""

HELP_SECTIONS: Final = {
    "Everyday commands": ("request", "list", "approve", "reject", "show", "fetch", "verify"),
    "Get started": ("try", "join"),
    "Manage requests": ("review", "compare", "wait", "extend", "cancel", "publish", "submit"),
    "Handle emergencies": ("break-glass", "report", "hold", "revoke"),
    "Monitor and audit": ("trust", "monitor", "audit"),
    "Administer": ("team", "policy", "key", "agent", "coordinator", "doctor"),
}
"""The commands and groups under each heading of ``--help``. All others appear last, under "Integrate"."""


def find_command(arguments: Sequence[str]) -> str | None:
    """Return the name of the command with which a command line starts."""
    for name in COMMANDS:
        words = name.split()
        if list(arguments[: len(words)]) == words:
            return name
    return None


def load_command(name: str) -> CommandModule[Any]:
    """Import and return the module of a command, such as ``policy show``."""
    return import_module(COMMANDS[name].module)


def load_doctor_checks(program: str) -> DoctorChecks:
    """Import and return the part of ``doctor`` that examines the ``agent`` or the ``coordinator``."""
    return import_module(_DOCTOR_CHECKS[program])
