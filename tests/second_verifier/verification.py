# SPDX-License-Identifier: Apache-2.0
"""The steps of docs/spec/verification.md."""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

from tests.second_verifier import cosignatures, timestamps, values
from tests.second_verifier.bundle import (
    Bundle,
    Part,
    ReplayedPart,
    checkpoint_of,
    read_bundle,
    replay_part,
    verify_log_proof,
)
from tests.second_verifier.ceremony import Ceremony, RevokedKeys, requesters_of
from tests.second_verifier.envelopes import read_envelope
from tests.second_verifier.policy_chain import PolicyChain, verify_policy_chain
from tests.second_verifier.refusals import Refusal, require
from tests.second_verifier.statements import read_statement, request_subjects
from tests.second_verifier.strict_json import exactly, fields, integer, read_json, truth

KIB = 1024
FOREVER = 1 << 60


@dataclass(frozen=True, slots=True, kw_only=True)
class Trust:
    """The trust file."""

    organisation: str
    policy: str
    minimum_version: int
    minimum_policy: str
    status_max_age: int
    status_required: bool
    timestamp_required: bool


def read_trust(data: bytes) -> Trust:
    found = fields(
        read_json(data, at_most=64 * KIB),
        {
            "format": exactly(0),
            "organisation": values.name,
            "policy": values.digest,
            "minimum_version": integer(1),
        },
        {
            "minimum_policy": values.digest,
            "status_max_age_seconds": integer(1),
            "status_required": truth,
            "timestamp_required": truth,
        },
    )
    require((found["minimum_version"] > 1) == (found["minimum_policy"] is not None), "trust.format")
    age = found["status_max_age_seconds"]
    return Trust(
        organisation=found["organisation"],
        policy=found["policy"],
        minimum_version=found["minimum_version"],
        minimum_policy=found["minimum_policy"] or found["policy"],
        status_max_age=(7 * 86400 if age is None else age) * 1000,
        status_required=bool(found["status_required"]),
        timestamp_required=bool(found["timestamp_required"]),
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class VerifyOptions:
    """Options of a verification."""

    product: str | None = None
    version: str | None = None
    renamed: bool = False
    now: int | None = None
    """Milliseconds since 1970."""
    status: bytes | None = None
    allow_provisional: bool = False
    allow_unlogged: bool = False
    allow_drill: bool = False
    require_timestamp: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckedBundle:
    """A bundle that follows the rules; the options are not applied yet."""

    chain: PolicyChain
    bundle: Bundle
    judged: tuple[ReplayedPart, ...]

    @property
    def unlogged(self) -> bool:
        """Whether any part has no log."""
        return not all(it.part.logged for it in self.judged)


def verify(data: bytes, trust: Trust, digests: Mapping[str, str], terms: VerifyOptions) -> str:
    """Return the release's validity, or refuse it."""
    from tests.second_verifier import status_file

    held = check_bundle(data, trust)
    first = held.judged[0].ceremony
    require(first.said["kind"] == "release", "bundle.kind")
    _check_artifacts(held, digests, terms)
    standing = _check_validity(held, terms)
    last = held.judged[-1]
    cosignatures.check_cosignatures(held.bundle, last, held.chain.since(last.ceremony.policy))
    status_file.check_status(held, trust, terms, standing)
    _check_timestamps(held, trust, terms)
    if any(it.ceremony.policy.drill for it in held.judged):
        require(terms.allow_drill, "drill.exercise")
        return "drill"
    return standing


def check_bundle(data: bytes, trust: Trust, beside: PolicyChain | None = None) -> CheckedBundle:
    """Do steps 1, 2 and 4 to 8, without options; ``beside`` has the policies of a status file."""
    bundle = read_bundle(data, alone=beside is None)
    chain = (
        beside if beside is not None and not bundle.policies else verify_policy_chain(bundle.policies, trust)
    )
    judged: list[ReplayedPart] = []
    for part in bundle.parts:
        require(bool(part.entries), "chain.broken", "no entries")
        policy, held_from = chain.policy_in_pin(_named_policy(part))
        found = replay_part(part, policy, chain.before(policy))
        if part.logged:
            assert part.index is not None
            index, since = held_from
            require(part.index > index and part.entries[-1]["at"] >= since, "policy_chain.not_yet")
            before = checkpoint_of(judged[-1].part) if judged else []
            verify_log_proof(part, chain.since(policy), before)
        judged.append(found)
    last = judged[-1].ceremony.policy
    require(last.version >= trust.minimum_version, "policy_chain.below_minimum")
    _check_parts_fit(judged)
    return CheckedBundle(chain=chain, bundle=bundle, judged=tuple(judged))


def _named_policy(part: Part) -> Any:
    first = part.entries[0]
    require(first["type"] == "opened" and first["body"].get("envelope") is not None, "chain.broken")
    return read_statement(read_envelope(first["body"]["envelope"]), "request/v1").said["policy"]


def _check_parts_fit(judged: list[ReplayedPart]) -> None:
    """Refuse ceremonies that do not belong together in one bundle."""
    first = judged[0].ceremony
    kinds = [it.ceremony.said["kind"] for it in judged]
    require(kinds[0] in ("release", "release-revocation", "release-hold"), "bundle.kind")
    rest = kinds[1:]
    if first.emergency:
        require(rest in ([], ["ratification"], ["ratification", "re-approval"]), "bundle.kind")
    elif kinds[0] == "release":
        require(rest in ([], ["re-approval"]), "bundle.kind")
    else:
        require(not rest, "bundle.kind")
    for before, after in pairwise(judged):
        _check_approved(before)
        _check_follows(before, after)
    _check_approved(judged[-1])


def _check_approved(judged: ReplayedPart) -> None:
    match judged.ceremony.ended:
        case "approved" | "provisional":
            return
        case None:
            raise Refusal("quorum.short")
        case "rejected" | "vetoed":
            raise Refusal("ceremony.rejected")
        case _:
            raise Refusal("ceremony.unapproved")


def _check_follows(before: ReplayedPart, after: ReplayedPart) -> None:
    """Refuse a later ceremony that is not about exactly the earlier one."""
    said, earlier = after.ceremony.said, before.ceremony.said
    kind = said["kind"]
    code = "ratification.other" if kind == "ratification" else "re_approval.other"
    about = said["ratified"] if kind == "ratification" else said["reapproved"]
    require(about["ceremony"] == earlier["ceremony"], code)
    require(about["request"] == before.ceremony.request.digest, code)
    require(about["conclusion"] == before.part.entries[-1]["hash"], code)
    require(set(about["requesters"]) == requesters_of(earlier), code)
    same = all(said[name] == earlier[name] for name in ("product", "version", "subjects"))
    require(same and after.ceremony.policy.version >= before.ceremony.policy.version, code)
    require(after.ceremony.opened_at >= before.ceremony.ended_at, code)
    if kind == "ratification":
        require(said["hard_stop"] <= earlier["emergency"]["ratify_by"], code)
        _check_requester_of_ratification(before.ceremony, after.ceremony)


def _check_requester_of_ratification(emergency: Ceremony, ratification: Ceremony) -> None:
    """Refuse a ratification by a machine, or by a participant of the emergency if others could ask."""
    policy, rule = emergency.policy, emergency.rule
    assert rule.break_glass is not None
    roles = {*rule.requesters, *(role for role, _ in (*rule.quorum, *rule.break_glass.quorum))}
    people = {who for role in roles for who in policy.roles[role].members if policy.signers[who].person}
    people -= policy.passkeys_alone  # who cannot ask
    signer, took_part = ratification.request.signer, emergency.took_part
    require(ratification.said["on_behalf_of"] is None, "ratification.requester")
    require(signer not in took_part or people <= took_part, "ratification.requester")


def _check_artifacts(held: CheckedBundle, digests: Mapping[str, str], terms: VerifyOptions) -> None:
    said = held.judged[0].ceremony.said
    require(terms.product is None or terms.product == said["product"], "bundle.product")
    require(terms.version is None or terms.version == said["version"], "bundle.version")
    require(bool(digests), "artifact.none")
    subjects = request_subjects(said)
    listed = {subject.name: subject.digest for subject in subjects}
    decided = {next((name for name in _path_ends(path) if name in listed), "") for path in digests}
    for given, digest in digests.items():
        require(digest in listed.values(), "artifact.other_bytes")
        files = {subject.digest for subject in subjects if subject.uri is None}
        require(digest in files, "artifact.other_kind", "it is an image")
        plain = re.sub(r" ?\([0-9]{1,3}\)(?=\.|$)|\.(crdownload|download|part|partial|tmp)$", "", given)
        ends = [name for path in (given, plain) for name in _path_ends(path) if name in listed]
        require(not ends or listed[ends[0]] == digest, "artifact.other_bytes")
        called = {each.digest for each in subjects if each.uri is None and each.name.endswith(f"/{plain}")}
        require(bool(ends) or called == {digest} or terms.renamed, "artifact.renamed")
        others = {each.name for each in subjects if each.uri is None and each.digest != digest}
        longer = {name for name in others if ends and name.endswith(f"/{ends[0]}")}
        require(longer <= decided or terms.renamed, "artifact.renamed")


def _path_ends(path: str) -> list[str]:
    """Return a path, then the same without its first folder, without its first two, and so on."""
    parts = path.split("/")
    return ["/".join(parts[start:]) for start in range(len(parts))]


def _check_validity(held: CheckedBundle, terms: VerifyOptions) -> str:
    first, last = held.judged[0].ceremony, held.judged[-1].ceremony
    now, skew = terms.now, first.policy.skew
    standing = {"release": "approved", "ratification": "ratified", "re-approval": "re-approved"}[
        last.said["kind"]
    ]
    if last.emergency:
        standing = "provisional"
        require(terms.allow_provisional, "provisional.not_allowed")
        require(now is not None, "provisional.clock")
        assert now is not None
        said = first.said["emergency"]
        require(now < min(said["provisional_until"], said["ratify_by"]), "provisional.lapsed")
        require(now >= first.ended_at - skew, "provisional.clock")
    if held.unlogged:
        require(len(held.judged) == 1, "unlogged.not_allowed", "what is in no log ratifies nothing")
        standing = standing if standing == "provisional" else "unlogged"
        require(terms.allow_unlogged, "unlogged.not_allowed")
        require(now is not None, "unlogged.clock")
        assert now is not None
        for it in held.judged:
            if not it.part.logged:
                require(now < it.ceremony.said["hard_stop"], "unlogged.too_late")
                require(now >= it.ceremony.ended_at - skew, "unlogged.clock")
    return standing


def is_quorum_left(held: CheckedBundle, fallen: Mapping[str, int], unlogged: Iterable[str]) -> bool:
    """Whether a quorum is left without revoked keys; without a log, these lose all their signatures."""

    def stands(it: ReplayedPart) -> bool:
        since = dict(fallen) if it.part.logged else dict.fromkeys(unlogged, -FOREVER)
        return it.ceremony.is_quorum_met(it.ceremony.counted_at, RevokedKeys(since=since))

    if len(held.judged) == 1:
        return stands(held.judged[0])
    return any(stands(it) for it in held.judged if not it.ceremony.emergency)


def _check_timestamps(held: CheckedBundle, trust: Trust, terms: VerifyOptions) -> None:
    by_id = {it.ceremony.said["ceremony"]: it for it in held.judged}
    stamped = set()
    for ceremony, token in held.bundle.timestamps:
        it = by_id.get(ceremony)
        require(it is not None and it.part.logged, "timestamp.imprint")
        assert it is not None
        found = timestamps.read_timestamp(it.ceremony.policy, token)
        require(found.latest >= it.ceremony.ended_at - it.ceremony.policy.skew, "timestamp.time")
        stamped.add(ceremony)
    if trust.timestamp_required or terms.require_timestamp:
        require(stamped == set(by_id), "timestamp.missing")
