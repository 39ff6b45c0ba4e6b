# SPDX-License-Identifier: Apache-2.0
"""All commands and add-ons.  Modules are named as strings, so that a command loads only itself."""

from collections.abc import Callable, Mapping
from importlib import import_module
from types import ModuleType
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen, field


class Command(Frozen, kw_only=False):
    """Its module has ``ABOUT``, ``add_arguments(parser)`` and ``run(arguments) -> int``."""

    module: str
    help: str
    claim: str = "done"
    """The field of its JSON that is false after an error."""


class AddOn(Frozen):
    """A directory of ``quorumseal_addons``.  Its modules are named from there; see ``quorumseal.addon_api``."""

    commands: Mapping[str, Command] = field(default_factory=dict)
    groups: Mapping[str, str] = field(default_factory=dict)
    inspectors: tuple[str, ...] = ()
    checks: tuple[str, ...] = ()
    """Those that its inspectors decide.  If one gives no answer, they have failed."""
    diff_readers: tuple[str, ...] = ()
    """At most one of all add-ons."""
    agent_services: tuple[str, ...] = ()
    coordinator_services: tuple[str, ...] = ()
    image_readers: tuple[str, ...] = ()
    parts: Mapping[str, str] = field(default_factory=dict)
    """The modules that the core imports for one job each, by ``import_part``.  No two add-ons do the same."""
    directories_beside: tuple[str, ...] = ()
    """What it may publish beside a bundle, as ``PRODUCT@VERSION.DIRECTORY``."""


_REQUESTS: Final = "signer_agent.requests"
_DECISIONS: Final = "signer_agent.decisions"
_RELEASES: Final = "signer_agent.releases"
_ORGANIZATION: Final = "signer_agent.organization"
_OPERATOR: Final = "coordinator.operator"

# fmt: off
_CORE_COMMANDS: Final = {
    "verify": Command(
        "quorumseal.consumer.verify_command",
        "check that files are a release that a quorum approved",
        "verified",
    ),
    "trust update": Command(
        "quorumseal.consumer.trust_command", "move a trust file on to the newest root and policy", "trusted"
    ),

    "request": Command(f"{_REQUESTS}.request_command", "ask for the approval of a release"),
    "extend": Command(f"{_REQUESTS}.extend_command", "give a request more time"),
    "cancel": Command(f"{_REQUESTS}.cancel_command", "take your request back"),
    "remind": Command(f"{_REQUESTS}.remind_command", "remind those who have not decided"),
    "revoke": Command(f"{_REQUESTS}.revoke_command", "ask to take a release back for good"),
    "break-glass": Command(f"{_REQUESTS}.break_glass_command", "release with fewer people, for a while"),
    "hold": Command(f"{_REQUESTS}.hold_command", "stop a release with fewer people, for a while"),
    "report": Command(f"{_REQUESTS}.report_command", "say what happened in a break-glass"),

    "list": Command(f"{_DECISIONS}.list_command", "list releases; those that wait for you come first"),
    "review": Command(f"{_DECISIONS}.review_command", "look at what you are asked to approve"),
    "approve": Command(f"{_DECISIONS}.approve_command", "review a request, and sign your approval"),
    "reject": Command(f"{_DECISIONS}.reject_command", "sign your no, or veto a break-glass"),
    "show": Command(f"{_RELEASES}.show_command", "show how a release stands, and who is missing"),
    "wait": Command(f"{_RELEASES}.wait_command", "wait until a release is decided"),
    "fetch": Command(f"{_RELEASES}.fetch_command", "get a release's bundle, or a copy of the log"),
    "submit": Command(f"{_RELEASES}.submit_command", "send what an air-gapped signer has signed"),

    "join": Command(f"{_ORGANIZATION}.join_command", "join an organization by its invitation"),
    "agent run": Command("signer_agent.service.run_command", "keep reading and cosigning the log"),
    "policy show": Command(f"{_ORGANIZATION}.show_command", "show the policy in words"),
    "policy check": Command(f"{_ORGANIZATION}.check_command", "say what a policy.toml would change"),
    "policy edit": Command(f"{_ORGANIZATION}.edit_command", "propose a change of the policy"),
    "policy sign": Command(f"{_ORGANIZATION}.sign_command", "read a proposed policy, and sign it"),
    "key rotate": Command(f"{_ORGANIZATION}.rotate_command", "change to a new key of yours"),
    "key block": Command(f"{_ORGANIZATION}.block_command", "stop a lost or stolen key at once"),

    "try": Command(f"{_OPERATOR}.try_command", "play a whole release on this machine"),
    "doctor": Command(
        "quorumseal.cli.doctor_command", "find out what is wrong with an agent or a coordinator", "healthy"
    ),
    "coordinator init": Command(f"{_OPERATOR}.init_command", "set up a coordinator, and invite the founders"),
    "coordinator invite": Command(f"{_OPERATOR}.invite_command", "invite a newcomer or an auditor"),
    "coordinator run": Command(f"{_OPERATOR}.run_command", "serve the organisation"),
    "coordinator backup": Command(f"{_OPERATOR}.backup_command", "write a backup while it runs"),
    "coordinator restore": Command(
        f"{_OPERATOR}.restore_command", "restore from a backup, or from an agent's copy"
    ),
    "coordinator rotate-key": Command(f"{_OPERATOR}.rotate_key_command", "propose a new key for the log"),
}
# fmt: on

_CORE_GROUPS: Final = {
    "trust": "keep a trust file up to date",
    "agent": "keep your agent running",
    "policy": "show and change who may approve what",
    "key": "replace or block a key",
    "coordinator": "run the server",
}

# An add-on leaves with its directory and its entry here.  `scripts/without` shows that.
ADD_ONS: Final[dict[str, AddOn]] = {
    "release_key": AddOn(
        commands={
            "release-key create": Command("create_command", "set up a key for gpg and other tools"),
            "release-key sign": Command("sign_command", "sign a release that its quorum approved"),
            "release-key reshare": Command(
                "threshold.reshare_command", "pass a key in shares on to other holders"
            ),
        },
        groups={"release-key": "sign approved releases for other tools"},
        agent_services=("threshold.service",),
        coordinator_services=("service",),
        parts={"copy verifier": "platform_signing.verification", "policy receipt checker": "policy_updates"},
        directories_beside=("signatures",),
    ),
    "inspect": AddOn(
        commands={"compare": Command("compare_command", "show what is new in an artifact", "compared")},
        inspectors=("inspector",),
        checks=("tests", "vulnerabilities", "provenance"),
        diff_readers=("diff.worker",),
    ),
    "notifications": AddOn(coordinator_services=("service",)),
    "dashboard": AddOn(
        commands={"approval-page": Command("phone.page_command", "write the page on which phones approve")},
        agent_services=("phone.page_integrity",),
        coordinator_services=("service",),
        parts={"passkey inviter": "phone.invitation"},
    ),
    "ci": AddOn(
        coordinator_services=("oidc_admission",),
        parts={"job asker": "as_job", "job checker": "job_review"},
    ),
    "images": AddOn(
        coordinator_services=("service",),
        image_readers=("lookup_worker",),
        parts={"image verifier": "verification"},
    ),
    "timestamps": AddOn(
        coordinator_services=("service",),
        parts={"timestamp verifier": "verification"},
        directories_beside=("timestamps",),
    ),
    "exports": AddOn(
        commands={
            "export policy": Command("policy_command", "let Kyverno, cosign or podman demand the same"),
            "export approvals": Command(
                "approvals_command", "write a bundle's approvals for cosign and openssl"
            ),
        },
        groups={"export": "write files for other tools"},
        coordinator_services=("service",),
        directories_beside=("approvals",),
    ),
    "audit": AddOn(
        commands={
            "audit query": Command("query_command", "answer an auditor's question"),
            "audit check": Command("check_command", "replay the log or a pack: was any rule bent?"),
            "audit export": Command("export_command", "write an audit pack, or stream new entries"),
        },
        groups={"audit": "inspect the log"},
    ),
}


def _modules(of: Callable[[AddOn], tuple[str, ...]]) -> tuple[str, ...]:
    return tuple(
        f"quorumseal_addons.{name}.{each}" for name, add_on in ADD_ONS.items() for each in of(add_on)
    )


COMMANDS: Final = _CORE_COMMANDS | {
    words: Command(f"quorumseal_addons.{name}.{command.module}", command.help, command.claim)
    for name, add_on in ADD_ONS.items()
    for words, command in add_on.commands.items()
}
GROUPS: Final = _CORE_GROUPS | {word: says for on in ADD_ONS.values() for word, says in on.groups.items()}
"""The first words of commands that have two."""
INSPECTORS: Final = _modules(lambda on: on.inspectors)
INSPECTED_CHECKS: Final = frozenset(check for on in ADD_ONS.values() for check in on.checks)
DIFF_READERS: Final = _modules(lambda on: on.diff_readers)
AGENT_SERVICES: Final = _modules(lambda on: on.agent_services)
COORDINATOR_SERVICES: Final = _modules(lambda on: on.coordinator_services)
COORDINATOR_TABLES: Final = tuple(sorted(name for name, on in ADD_ONS.items() if on.coordinator_services))
"""In ``coordinator.toml``, an add-on's table has its name."""
IMAGE_READERS: Final = _modules(lambda on: on.image_readers)
PARTS: Final = {
    part: f"quorumseal_addons.{name}.{module}"
    for name, on in ADD_ONS.items()
    for part, module in on.parts.items()
}
DIRECTORIES_BESIDE: Final = tuple(sorted(name for on in ADD_ONS.values() for name in on.directories_beside))


def import_part(part: str) -> ModuleType:
    if part not in PARTS:
        raise UserFacingError("usage.install", f"No add-on has the {part}", "Install all of Quorumseal.")
    return import_module(PARTS[part])
