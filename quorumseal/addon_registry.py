# SPDX-License-Identifier: Apache-2.0
"""The registry of add-ons, which lists the commands, services, workers, and hooks that each add-on provides.

The registry names modules with strings, so that a process imports only the add-on code that it runs, and so
that the core still works when an add-on is removed. ``quorumseal.addon_api`` defines the interface of each
kind of module, and ``tests/addon_api/test_hooks.py`` has mypy check the modules against those interfaces.
"""

from collections.abc import Callable, Mapping
from typing import Final

from quorumseal.frozen import Frozen, field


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


class AddOn(Frozen):
    """What one package in ``quorumseal_addons`` provides. Module names are relative to that package.

    Attributes:
        commands: The add-on's commands, by their full name, such as ``audit check``.
        groups: The summary of each command group, such as ``audit``, that the add-on introduces.
        inspectors: Worker modules that inspect a release's artifacts and evidence.
        checks: The policy checks that the inspectors decide. They fail if an inspector does not respond.
        diff_readers: Worker modules that render a diff. Only one add-on may provide such a module.
        agent_services: Modules that run as a background thread of ``quorumseal agent run``.
        coordinator_services: Modules that run as a background thread of the coordinator.
        image_readers: Worker modules that look up container images in a registry.
        hooks: The module that implements each named hook in ``quorumseal.addon_api.hooks``. Only one
            add-on may implement a given hook.
        sidecar_files: The files that the add-on may publish next to a bundle. The path ``KIND/NAME`` means
            the file ``NAME`` in the directory ``PRODUCT@VERSION.KIND``. Agents accept no other files.
    """

    commands: Mapping[str, Command] = field(default_factory=dict)
    groups: Mapping[str, str] = field(default_factory=dict)
    inspectors: tuple[str, ...] = ()
    checks: tuple[str, ...] = ()
    diff_readers: tuple[str, ...] = ()
    agent_services: tuple[str, ...] = ()
    coordinator_services: tuple[str, ...] = ()
    image_readers: tuple[str, ...] = ()
    hooks: Mapping[str, str] = field(default_factory=dict)
    sidecar_files: tuple[str, ...] = ()


# To remove an add-on, delete its directory and its entry here. `scripts/without` tests that this is enough.
ADD_ONS: Final[dict[str, AddOn]] = {
    "release_key": AddOn(
        commands={
            "release-key create": Command(
                "signer_agent.release_key.create_command", "Create a release key for GPG and other tools"
            ),
            "release-key sign": Command(
                "signer_agent.release_key.sign_command", "Sign an approved release with the release key"
            ),
            "release-key reshare": Command(
                "signer_agent.release_key.threshold.reshare_command", "Reshare a threshold key to new holders"
            ),
        },
        groups={"release-key": "Sign approved releases for tools such as GPG and cosign"},
        agent_services=("signer_agent.release_key.threshold.holder_service",),
        coordinator_services=("coordinator.release_key.service",),
        hooks={
            "platform signature verifier": "quorumseal.verification.platform_signed",
            "image signature verifier": "quorumseal.release_key.signatures",
            "release key file verifier": "signer_agent.monitor.release_key_files",
            "policy receipt checker": "coordinator.release_key.policy_updates",
        },
        sidecar_files=(
            *(f"signatures/release-key.{suffix}" for suffix in ("asc", "pem", "ssh")),
            *(f"signatures/SHA256SUMS{suffix}" for suffix in ("", ".asc", ".sig", ".ssh.sig")),
            *(f"signatures/{name}" for name in ("files.sigstore.json", "images.json", "vsa.intoto.jsonl")),
        ),
    ),
    "inspect": AddOn(
        commands={
            "compare": Command(
                "signer_agent.inspection.compare_command",
                "Compare an artifact with an earlier version",
                "compared",
            )
        },
        inspectors=("signer_agent.inspection.inspector",),
        checks=("tests", "vulnerabilities", "provenance"),
        diff_readers=("signer_agent.inspection.diff.worker",),
    ),
    "notifications": AddOn(coordinator_services=("coordinator.notifications.service",)),
    "dashboard": AddOn(
        commands={
            "approval-page": Command(
                "signer_agent.organization.approval_page_command",
                "Generate the web page for approving on a phone",
            )
        },
        agent_services=("signer_agent.service.page_integrity",),
        coordinator_services=("coordinator.dashboard.service",),
        hooks={"passkey inviter": "coordinator.commands.phone_invitation"},
    ),
    "ci": AddOn(
        coordinator_services=("coordinator.services.oidc_admission",),
        hooks={
            "job requester": "signer_agent.requests.as_job",
            "job checker": "quorumseal.interop.job_request_checks",
        },
    ),
    "images": AddOn(
        image_readers=("signer_agent.inspection.image_lookup_worker",),
        hooks={"image verifier": "quorumseal.verification.images"},
    ),
    "timestamps": AddOn(
        coordinator_services=("coordinator.services.timestamp_service",),
        hooks={"timestamp verifier": "quorumseal.verification.timestamps"},
        sidecar_files=("timestamps/commit.json", "timestamps/commit.tsr"),
    ),
    "monitor": AddOn(
        commands={
            "monitor": Command(
                "signer_agent.monitor.command", "Report anything unapproved that registries serve"
            )
        },
        agent_services=("signer_agent.monitor.service",),
    ),
    "audit": AddOn(
        commands={
            "audit query": Command("auditor.query_command", "Answer an audit question from the log"),
            "audit check": Command(
                "auditor.check_command", "Verify the log or an audit pack, and list exceptions"
            ),
            "audit export": Command("auditor.export_command", "Write an audit pack, or stream log entries"),
        },
        groups={"audit": "Verify, query, and export the log"},
    ),
}


def _full_names(select: Callable[[AddOn], tuple[str, ...]]) -> tuple[str, ...]:
    return tuple(module for name, add_on in ADD_ONS.items() for module in select(add_on))


INSPECTORS: Final = _full_names(lambda add_on: add_on.inspectors)
INSPECTED_CHECKS: Final = frozenset(check for add_on in ADD_ONS.values() for check in add_on.checks)
DIFF_READERS: Final = _full_names(lambda add_on: add_on.diff_readers)
IMAGE_READERS: Final = _full_names(lambda add_on: add_on.image_readers)
AGENT_SERVICES: Final = _full_names(lambda add_on: add_on.agent_services)
COORDINATOR_SERVICES: Final = _full_names(lambda add_on: add_on.coordinator_services)
COORDINATOR_TABLES: Final = ("ci", "dashboard", "notifications", "release_key", "timestamps")
"""The tables that add-ons may have in ``coordinator.toml``. Each table is named after its add-on."""
HOOK_MODULES: Final = {
    hook: module for name, add_on in ADD_ONS.items() for hook, module in add_on.hooks.items()
}
SIDECAR_FILES: Final = frozenset(path for add_on in ADD_ONS.values() for path in add_on.sidecar_files)
SIDECAR_DIRECTORIES: Final = tuple(sorted({path.partition("/")[0] for path in SIDECAR_FILES}))
