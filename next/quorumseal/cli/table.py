# SPDX-License-Identifier: Apache-2.0
"""All commands and add-ons.  Modules are named as strings, so that a command loads only itself."""

from typing import Final

from quorumseal.value import Value


class Command(Value, kw_only=False):
    """Its module has ``ABOUT``, ``add_arguments(parser)`` and ``run(arguments) -> int``."""

    module: str
    help: str
    claim: str = "done"
    """The field of its JSON that is false after a refusal."""


_REQUESTS: Final = "signer_agent.requests"
_DECISIONS: Final = "signer_agent.decisions"
_RELEASES: Final = "signer_agent.releases"
_ORGANISATION: Final = "signer_agent.organisation"
_OPERATOR: Final = "coordinator.operator"
_PHONE: Final = "quorumseal_addons.pages.phone"
_RELEASE_KEY: Final = "quorumseal_addons.release_key"
_AUDIT: Final = "quorumseal_addons.audit"

# fmt: off
COMMANDS: Final = {
    "verify": Command(
        "quorumseal.consumer.verify_command",
        "check that files are a release that a quorum approved",
        "verified",
    ),
    "trust update": Command(
        "quorumseal.consumer.trust_command", "move a trust file on to the newest root and policy", "trusted"
    ),

    "start": Command(f"{_REQUESTS}.start_command", "ask for the approval of a release"),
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

    "join": Command(f"{_ORGANISATION}.join_command", "join an organisation by its invitation"),
    "gate": Command("quorumseal_addons.forges.gate_command", "hold pipelines' jobs until a quorum approves"),
    "agent run": Command("signer_agent.service.run_command", "keep reading and cosigning the log"),
    "policy show": Command(f"{_ORGANISATION}.show_command", "show the policy in words"),
    "policy check": Command(f"{_ORGANISATION}.check_command", "say what a policy.toml would change"),
    "policy edit": Command(f"{_ORGANISATION}.edit_command", "propose a change of the policy"),
    "policy sign": Command(f"{_ORGANISATION}.sign_command", "read a proposed policy, and sign it"),
    "key rotate": Command(f"{_ORGANISATION}.rotate_command", "change to a new key of yours"),
    "key block": Command(f"{_ORGANISATION}.block_command", "stop a lost or stolen key at once"),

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
    "approval-page": Command(f"{_PHONE}.page_command", "write the page on which phones approve"),

    "release-key create": Command(f"{_RELEASE_KEY}.create_command", "set up a key for gpg and other tools"),
    "release-key sign": Command(f"{_RELEASE_KEY}.sign_command", "sign a release that its quorum approved"),
    "release-key hand-on": Command(
        f"{_RELEASE_KEY}.shares.hand_on_command", "pass a key in shares on to other holders"
    ),

    "compare": Command(
        "quorumseal_addons.inspect.compare_command", "show what is new in an artifact", "compared"
    ),

    "export policy": Command(
        "quorumseal_addons.exports.policy_command", "let Kyverno, cosign or podman demand the same"
    ),
    "export approvals": Command(
        "quorumseal_addons.exports.approvals_command", "write a bundle's approvals for cosign and openssl"
    ),

    "audit ask": Command(f"{_AUDIT}.ask_command", "answer an auditor's question"),
    "audit check": Command(f"{_AUDIT}.check_command", "replay the log or a pack: was any rule bent?"),
    "audit export": Command(f"{_AUDIT}.export_command", "write an audit pack, or stream new entries"),
}
# fmt: on

GROUPS: Final = {
    "trust": "keep a trust file up to date",
    "agent": "keep your agent running",
    "policy": "show and change who may approve what",
    "key": "replace or block a key",
    "coordinator": "run the server",
    "release-key": "sign approved releases for other tools",
    "export": "write files for other tools",
    "audit": "inspect the log",
}
"""The first words of commands that have two."""

# The other seams of add-ons; ``quorumseal.seams`` says what each module must have.
INSPECTORS: Final[tuple[str, ...]] = ("quorumseal_addons.inspect.inspector",)
AGENT_SERVICES: Final[tuple[str, ...]] = (
    "quorumseal_addons.inspect.rebuilds.service",
    f"{_RELEASE_KEY}.shares.service",
    f"{_PHONE}.comparison",
)
COORDINATOR_SERVICES: Final[tuple[str, ...]] = (
    f"{_RELEASE_KEY}.service",
    "quorumseal_addons.notifications.service",
    "quorumseal_addons.pages.service",
    "quorumseal_addons.images.service",
    "quorumseal_addons.timestamps.service",
    "quorumseal_addons.exports.service",
)
PASSKEY_INVITERS: Final[tuple[str, ...]] = (f"{_PHONE}.invitation",)
IMAGE_READERS: Final[tuple[str, ...]] = ("quorumseal_addons.images.description",)
IMAGE_VERIFIERS: Final[tuple[str, ...]] = ("quorumseal_addons.images.verification",)
"""At most one, with ``judge_image(address, known, demands)``."""
TIMESTAMP_VERIFIERS: Final[tuple[str, ...]] = ("quorumseal_addons.timestamps.demand",)
"""At most one, with ``open_timestamp(verified, root_file)``."""
FOLDERS_BESIDE: Final = ("approvals", "signatures", "timestamps")
"""What add-ons may publish beside a bundle, as ``PRODUCT@VERSION.FOLDER``."""
