# SPDX-License-Identifier: Apache-2.0
"""Write ``policy.toml``, with the comments that are its reference."""

import json
from collections.abc import Iterable, Iterator, Mapping, Set
from datetime import datetime, time
from itertools import groupby
from typing import Final

from quorumseal.frozen import instant_text
from quorumseal.governance.policy_config import PolicyConfig
from quorumseal.kernel.policy import ReleaseKey, Rule
from quorumseal.kernel.signers import load_key
from quorumseal.rules.calendar import write_span
from quorumseal.rules.policy_settings import PolicySettings

_FILE: Final = """\
# Who may release what.  People's keys are not here: they come by `join`.
organization = {organisation}
# Nothing is released after this day.  Left out, it is a year from now.
{expires}
# People who do not join; a machine can still ask in their name.
without_keys = {without_keys}
{demo}
# Each person's roles.  All people also have the role "everyone".
[people]
{people}
# A machine asks in a person's name, or else it approves: ci = ["builders"]
[machines]
{machines}
# So many of these people can change everything in this file.
[root]
members = {root}
threshold = {root_threshold}

# So many agents must have checked the log before anything is published.
# Without members, the agent of every person is a witness.
[witnesses]
{witnesses}
threshold = {witness_threshold}

# One rule for each action and product.
#   action            release, revoke; or for a while break-glass, hold
#   quorum            so many of each role approve; nobody fills two seats
#   requesters        the roles that may ask; left out, everyone
#   requester_counts  whether whoever asks may also approve; left out, false
#   veto              the roles in which one rejection ends a request
#   checks            what approvers must state: {{ security = ["scan"] }}
#   waivable          the checks that a request may waive
#   duration          of a break-glass or hold; at most "14d"
{rules}
# A release key signs approved releases of its products for gpg, cosign and
# others.  `quorumseal release-key create` makes one, and writes its lines.
{release_keys}
# What the coordinator enforces.  Times are like "10m", "12h" and "3d";
# a deadline may also be in business days or hours, like "3bd" and "8bh".
[settings]
deadline = {deadline}
max_extensions = {settings.max_extensions}
# Roles that are invited one after another.
approval_order = {turns}
# A break-glass waits so long for a veto, and then needs a report.
veto_window = {veto_window}
report_within = {report_within}
break_glass_per_quarter = {settings.break_glass_per_quarter}

# Where provenance must say that a product was built from:
# widget = "github.com/acme/widget"
[sources]
{sources}
# A pipeline's job may ask for a release by its forge's token, when somebody
# pushes the tag vVERSION.  The coordinator has the key of its machine.
# [jobs.widget]
# machine = "pipelines"
# provider = "github"
# issuer = "https://token.actions.githubusercontent.com"
# repository = "github.com/acme/widget"
# repository_id = "456789"
# workflow = ".github/workflows/release.yml"
# Who may push it, by the numbers of their accounts:
# [accounts."github.com"]
# alice = "583231"
{jobs}
# Business time.  A zone is like "Europe/Berlin", a holiday like "2027-01-01".
[calendar]
{calendar}"""


def write_policy_config(config: PolicyConfig) -> str:
    settings = config.settings
    return _FILE.format(
        organisation=_toml(config.organisation),
        expires=_expires(config.expires),
        without_keys=_toml(config.without_keys),
        demo="# One person has all the keys, so verify refuses its releases.\ndemo = true\n"
        if settings.drill
        else "",
        people=_lines(sorted(config.people.items())),
        machines=_lines(sorted(config.machines.items())),
        root=_toml(config.root),
        root_threshold=config.root_threshold,
        witnesses='# members = ["alice"]'
        if config.witnesses is None
        else f"members = {_toml(config.witnesses)}",
        witness_threshold=config.witness_threshold,
        rules="".join(f"\n[[rule]]\n{_lines(_rule_fields(rule))}" for rule in config.rules),
        release_keys="".join(map(write_release_key, config.release_keys)),
        settings=settings,
        deadline=_toml(write_span(settings.deadline)),
        turns=_toml(settings.turns),
        veto_window=_toml(write_span(settings.veto_window)),
        report_within=_toml(write_span(settings.report_within)),
        sources=_lines((source.product, source.repository) for source in settings.sources or ()),
        jobs="".join(_job_tables(settings)),
        calendar=_lines(settings.calendar.to_json().items()),
    )


def write_release_key(listed: ReleaseKey) -> str:
    key = load_key(listed.key)
    fields = ("key", key.ssh_line if key and key.is_plain else "unusable"), ("products", listed.products)
    return f"[[release_key]]\n{_lines(fields)}"


def _job_tables(settings: PolicySettings) -> Iterator[str]:
    for job in settings.jobs or ():
        yield f"[jobs.{_key(job.product)}]\n"
        signed = job.to_json()
        del signed["product"]
        yield _lines(("provider" if name == "forge" else name, value) for name, value in signed.items())
    for host, accounts in groupby(settings.accounts or (), key=lambda account: account.host):
        yield f"[accounts.{_toml(host)}]\n{_lines((account.name, account.number) for account in accounts)}"


def _expires(at: datetime | None) -> str:
    if at is None:
        return "# expires = 2030-12-31"
    return f"expires = {at.date() if at.time() == time() else instant_text(at)}"


def _rule_fields(rule: Rule) -> Iterator[tuple[str, object]]:
    yield "action", str(rule.action)
    yield "products", rule.products
    yield "quorum", {requirement.role: requirement.threshold for requirement in rule.quorum}
    yield "requesters", rule.requesters
    yield "requester_counts", rule.requester_counts
    yield "veto", rule.veto
    if checks := {requirement.role: requirement.checks for requirement in rule.quorum if requirement.checks}:
        yield "checks", checks
    if rule.waivable:
        yield "waivable", rule.waivable
    if rule.lasts is not None:
        yield "duration", write_span(rule.lasts)


def _lines(pairs: Iterable[tuple[str, object]]) -> str:
    return "".join(f"{_pair(name, value)}\n" for name, value in pairs)


def _pair(name: str, value: object) -> str:
    return f"{_key(name)} = {_toml(value)}"


def _key(name: str) -> str:
    """A dot in a bare key would begin a table."""
    return _toml(name) if "." in name else name


def _toml(value: object) -> str:
    if isinstance(value, Mapping):
        return "{ " + ", ".join(_pair(name, each) for name, each in value.items()) + " }"
    return json.dumps(sorted(value) if isinstance(value, Set) else value)
