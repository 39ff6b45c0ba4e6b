# SPDX-License-Identifier: Apache-2.0
"""Builds the first ``policy.toml`` from the options of ``coordinator init``.

The people and rules come either from ``--policy``, or from ``--product`` and ``--signer``. In both cases, the
other options then add the same machine signers and settings.

An option can fill in what a policy file omits, but it never changes a value that the file states. The text is
edited instead of being written again, because that keeps its comments, and because the defaults of ``[root]``
depend on who joins, and with which keys.
"""

import tomllib
from collections import defaultdict
from collections.abc import Mapping, MutableMapping
from typing import Any

import tomlkit

from coordinator.commands.key_holders import HolderOptions, check_holder_options
from coordinator.commands.release_pipeline import PipelineOptions, add_pipeline_settings
from coordinator.server.bootstrap import read_policy_file
from quorumseal.errors import UserFacingError
from quorumseal.frozen import replace
from quorumseal.policy.bootstrap import write_suggested_policy
from quorumseal.policy.defaults import add_holders, add_job_machines, add_publishers, suggest_policy_config
from quorumseal.policy.policy_config import PolicyConfig
from quorumseal.policy.policy_file_reader import read_policy_config
from quorumseal.policy.policy_file_writer import write_policy_config
from quorumseal.statements.policy_settings import PolicySettings


class PolicyOptions(PipelineOptions, HolderOptions):
    """The options that determine the first policy."""

    organization: str
    product: list[str]
    signer: list[tuple[str, set[str]]]
    policy: str | None


def build_policy_file(options: PolicyOptions) -> str:
    """Return the text of the first policy. The caller must still check that the policy could work."""
    if options.policy is not None and not options.product and not options.signer:
        return _complete_policy_file(options.policy, options)
    if options.policy is None and options.product and options.signer:
        return _draft_policy_file(options)

    reason = "This command needs either both --product and --signer, or --policy instead of them"
    command = "quorumseal coordinator init --help"
    raise UserFacingError("usage.arguments", reason, "To see an example:", command=command)


def _draft_policy_file(options: PolicyOptions) -> str:
    roles_of: dict[str, set[str]] = defaultdict(set)
    for name, roles in options.signer:
        roles_of[name] |= roles

    config = suggest_policy_config(options.organization, options.product, roles_of, PolicySettings())
    return write_suggested_policy(_apply_options(config, options))


def _complete_policy_file(path: str, options: PolicyOptions) -> str:
    text = read_policy_file(path)
    original = read_policy_config(text, path)
    completed = _apply_options(original, options)
    if completed == original:
        return text

    _check_new_machines(original, completed)

    document = tomlkit.parse(text)
    before = tomllib.loads(write_policy_config(original))
    after = tomllib.loads(write_policy_config(completed))
    _fill_in(document, before, after)
    return tomlkit.dumps(document)


def _apply_options(config: PolicyConfig, options: PolicyOptions) -> PolicyConfig:
    products = sorted({product for rule in config.rules for product in rule.products})
    config = replace(config, settings=add_pipeline_settings(config.settings, options, products))
    if options.job:
        config = add_job_machines(config)
    if options.publisher:
        config = add_publishers(config)

    check_holder_options(options, config)
    return add_holders(config, frozenset(options.holder), as_witnesses=options.holders_as_witnesses)


def _check_new_machines(original: PolicyConfig, completed: PolicyConfig) -> None:
    """Refuse additions that would change the meaning of a value in the file."""
    added = completed.machines.keys() - original.machines.keys()
    added_roles = {role for name in added for role in completed.machines[name]}
    for name, roles in original.roles_of.items():
        if shared := roles & added_roles:
            reason = f"The policy file gives {name} the role {min(shared)}, which these options need"
            raise UserFacingError("usage.arguments", reason, "Rename that role, or omit the option.")

    if keyless := original.without_keys & completed.settings.job_machines:
        reason = f"The policy file lists {min(keyless)} in without_keys, but the CI job needs its key"
        raise UserFacingError("usage.arguments", reason, "Remove it from that list.")

    # Without a list of members, the threshold counts people, so a server must not stand in for one of them.
    if original.witnesses is None and completed.witnesses and original.witness_threshold > 1:
        reason = (
            f"The policy file requires {original.witness_threshold} people as witnesses, "
            "but these options would let a server count"
        )
        members = tomlkit.item(sorted(completed.witnesses)).as_string()
        next_step = f"To allow that, add members = {members} under [witnesses]."
        raise UserFacingError("usage.arguments", reason, next_step)


def _fill_in(
    table: MutableMapping[str, Any], before: Mapping[str, Any], after: Mapping[str, Any], where: str = ""
) -> None:
    """Add the values in which ``after`` differs from ``before`` to a table, and refuse to replace any."""
    for key, value in after.items():
        if value == before.get(key):
            continue

        if isinstance(value, dict):
            if key not in table:
                table[key] = {}
            _fill_in(table[key], before.get(key, {}), value, f"[{key}]")
        elif key == "rule" and not where:
            for rule, old, new in zip(table[key], before[key], value, strict=True):
                _fill_in(rule, old, new, f"the {new['action']} rule")
        elif key in table:
            reason = f"These options conflict with the policy file, which sets {key} in {where}"
            next_step = f"Change it to {key} = {tomlkit.item(value).as_string()}, or omit the option."
            raise UserFacingError("usage.arguments", reason, next_step)
        else:
            table[key] = value
