# SPDX-License-Identifier: Apache-2.0
"""Builds and signs a story's documents in dependency order, so that later documents match a mutated one."""

from typing import Any, Final

from quorumseal.frozen import replace
from quorumseal.kernel.documents import IN_TOTO, NOTHING
from quorumseal.kernel.entries import FIRST_HEAD
from quorumseal.proofs.log.merkle import leaf_hash
from quorumseal.proofs.signatures.dsse import PAYLOAD_TYPE, pre_authentication_encoding
from quorumseal.proofs.signatures.encodings import encode_base64
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.proofs.strict_json.values import digest_of, format_timestamp
from tests.differential.checkpoints import prove_last
from tests.differential.json_mutations import Json, Meddler
from tests.differential.keys import MalformedSigner, honest_pen
from tests.differential.scenarios import ARTIFACTS, HYBRID_LABELS, POLICY, ROLES, ROOT
from tests.differential.second_keys import SecondKey, honest_second_key
from tests.harness import example_org
from tests.harness.documents import DAY, MINUTE, START, request
from tests.harness.keys import key, owner

_ROOT: Final[Json] = ROOT.to_json()
_POLICY: Final[Json] = POLICY.to_json()
_TRUST: Final[Json] = example_org.FIRST.trust().to_json()
_REQUEST: Final[Json] = request("rita", POLICY, START, artifacts=ARTIFACTS).to_json()
_NOTHING: Final = [subject.to_json() for subject in NOTHING]
_GOVERNORS: Final = ["alice/root", "bob/root"]
_HASHES: Final = [subject.digest.sha256.hex() for subject in ARTIFACTS]
_MANY_OUTCOMES: Final = 100


class Forger:
    """Builds a story's documents as plain JSON, because the kernel's classes reject malformed values."""

    def __init__(self, meddle: Meddler) -> None:
        self._meddle = meddle
        self._now = START
        self._odd_pens: dict[str, MalformedSigner] = meddle("keys", {}) | meddle("unknown-key", {})
        """By the labels of the keys that they replace."""
        self._second_keys: dict[str, SecondKey] = {}
        self._roots: list[Json] = []
        self._root = ""
        self._lineage: list[str] = []
        self._draft = _POLICY
        self._outcomes: list[Json] = []
        self._recent: list[Json] = []
        self._leaves = [bytes(32)]
        self._witnesses = ["alice", "bob"]
        self._statuses: list[str] = []
        self._bundle = ""

    def play(self, story: str) -> Json:
        """Perform the story's steps, and return a test case in the format that the Go verifier reads."""
        steps = story.split()
        if steps[0] == "hybrid":  # The keys are hybrid from the first root on.
            self._take(steps.pop(0))
        self._adopt_root()
        self._first_root = self._root
        self._trust = {**_TRUST, "root": self._root}
        for step in self._meddle("story", steps):
            self._now += MINUTE
            self._take(step)
        question = {
            "files": [{"path": ARTIFACTS[0].name, "sha256": _HASHES[0], "in_directory": False}],
            "product": "widget",
            "version": "",
            "renamed": False,
            "allow_break_glass": True,
        }
        return {
            "trust": self._file("trust", self._trust),
            "bundle": self._bundle,
            "statuses": self._meddle("statuses", self._statuses),
            "at": self._meddle("time", format_timestamp(self._now)),
            **self._meddle("question", question),
        }

    def _take(self, step: str) -> None:
        match step:
            case "hybrid":
                self._add_second_keys()
            case "require-post-quantum":
                self._trust |= {"post_quantum_required": True}
            case "root":
                self._adopt_root()
            case "retired-root":
                self._roots = self._roots[:1]
                self._root = self._first_root
                self._adopt_policy()
            case "policy":
                self._adopt_policy()
            case "fork":
                self._lineage = self._lineage[:-1]
                self._adopt_policy()
            case "departure":
                self._revoke_key(good_until=self._head())
            case "theft":
                self._revoke_key(good_until=FIRST_HEAD)
            case "release":
                self._release()
            case "release-by-phone":
                self._release(approvers="alice bob/phone carol")
            case "release-by-machine":
                self._release("ci", on_behalf_of="rita")
            case "release-with-scanner":
                self._release(approvers="bob carol scanner")
            case "release-by-phone-and-scanner":
                self._release("alice", "bob rita carol/phone scanner")
            case "release-with-waiver":
                self._release(waivers=["scan"])
            case "release-that-lifts":
                self._release(lifts=sorted(map(_digest, range(len(self._outcomes)))))
            case "break-glass":
                self._release("bob", "bob carol", action="break-glass")
            case "revoke":
                self._revoke("0.9", _HASHES[:1])
            case "revoke-other":
                self._revoke("0.9", _HASHES[1:2])
            case "hold":
                self._revoke("1.0", [], until=format_timestamp(self._now + 3 * DAY))
            case "recent-hold":
                self._recent = [{"entries": self._ceremony("bob", "bob carol/phone", action="hold")}]
            case "years":
                self._add_many_outcomes()
            case "forget":
                self._outcomes = self._outcomes[:-1]
            case "status":
                self._publish_status()
            case "require":
                self._trust |= {"status_required": True}
            case "pin":
                self._trust |= {"oldest_policy": self._lineage[-1], "root": self._root}
            case "spare-witness":
                self._witnesses = ["alice", "bob", "carol"]
            case "days":
                self._now += 4 * DAY
            case "weeks":
                self._now += 21 * DAY
            case _:
                raise ValueError(step)

    def _add_second_keys(self) -> None:
        """Sign with second keys from now on, and list them in all later roots and policies."""
        honest = {label: honest_second_key(label) for label in self._meddle("hybrid-keys", HYBRID_LABELS)}
        self._second_keys = honest | self._meddle("second-keys", {})

    def _adopt_root(self) -> None:
        links = {"previous": self._root} if self._root else {}
        root = self._meddle("root", {**self._with_odd_keys(_ROOT), **links})
        envelope, self._root = self._sign("root", root, _GOVERNORS)
        self._roots = [*self._roots, envelope]
        self._adopt_policy()

    def _adopt_policy(self) -> None:
        links = {"root": self._root, "history": self._lineage, "seen": self._head()}
        expires = format_timestamp(self._now + 20 * DAY)
        policy = self._meddle("policy", {**self._with_odd_keys(self._draft), **links, "expires": expires})
        envelope, digest = self._sign("policy", policy, _GOVERNORS)
        self._lineage = [*self._lineage, digest]
        self._signed = {"roots": self._roots, "policy": envelope}

    def _revoke_key(self, good_until: str) -> None:
        """Replace the key of an approver or of a witness."""
        label = self._meddle("revoked-key", "bob")
        revoked = [{"id": self._pen_of(label).id, "good_until": good_until}]
        self._draft = _substitute(_POLICY, {key(label).public: key(f"{label}/2").to_json()})
        self._draft["revoked_keys"] = revoked
        self._adopt_policy()

    def _pen_of(self, label: str) -> MalformedSigner:
        pen = self._odd_pens.get(label) or honest_pen(label)
        second = self._second_keys.get(label)
        if second is None:
            return pen
        listed = pen.listed | {"mldsa44": second.listed} if second.listed else pen.listed
        return replace(pen, listed=listed, second=second)

    def _with_odd_keys(self, draft: Json) -> Json:
        keys = {
            key(label).public: self._pen_of(label).listed for label in (*self._odd_pens, *self._second_keys)
        }
        return dict(_substitute(draft, keys)) if keys else draft

    def _ceremony(self, by: str, approvers: str, **changes: Any) -> list[Json]:
        """Log a request and its decisions. A minus sign before a label makes the decision a rejection."""
        by, *deciders = self._meddle("cast", [by, *approvers.split()])
        at = format_timestamp(self._now)
        expires = format_timestamp(self._now + 7 * DAY)
        usual = {**_REQUEST, "signer": owner(by), "signed_at": at, "expires": expires}
        asked = self._meddle("request", {**usual, "policy": self._lineage[-1], **changes})
        envelope, digest = self._sign("request", asked, [by])
        subjects = asked.get("artifacts") if asked.get("action") == "release" else _NOTHING
        bodies = [envelope]
        for decider in deciders:
            label = decider.removeprefix("-")
            said = {"signer": owner(label), "signed_at": at, "request": digest, "roles": ROLES.split()}
            if decider.startswith("-"):
                bodies.append(self._sign("rejection", self._meddle("decision", said), [label])[0])
            else:
                said = self._meddle("decision", {**said, "checks": [] if "waivers" in changes else ["scan"]})
                bodies.append(self._sign("approval", said, [label], subjects)[0])
        entries: list[Json] = []
        links = {"ceremony": digest}
        for body in bodies:
            entries.append(self._write("statement", body=body, **links))
            links["previous"] = _digest(entries[-1])
        return [*entries, self._write("commit", **links)]

    def _release(self, by: str = "rita", approvers: str = "alice bob carol", **changes: Any) -> None:
        entries = self._ceremony(by, approvers, **changes)
        self._add_outcome({"commit": _digest(entries[-1])})
        self._bundle = self._file("bundle", {**self._signed, "entries": entries, "proofs": self._prove()})

    def _revoke(self, version: str, hashes: list[str], **more: str) -> None:
        revocation = {"product": "widget", "version": version, "artifacts": hashes, **more}
        self._add_outcome({"commit": _digest(len(self._outcomes)), "revocation": revocation})

    def _add_outcome(self, outcome: Json) -> None:
        self._outcomes = [*self._outcomes, self._meddle("outcome", outcome)]

    def _add_many_outcomes(self) -> None:
        """Add a long run of releases, for which the verifiers have fast paths, around one revocation."""
        first = len(self._outcomes)
        outcomes: list[Json] = [{"commit": _digest(first + number)} for number in range(_MANY_OUTCOMES)]
        revocation = {"product": "gadget", "version": "1.0", "artifacts": _HASHES[:1]}
        outcomes[_MANY_OUTCOMES // 2]["revocation"] = revocation
        self._outcomes = [*self._outcomes, *self._meddle("many-outcomes", outcomes)]

    def _head(self) -> str:
        head = FIRST_HEAD
        for outcome in self._outcomes:
            head = digest_of(head.encode() + canonical_json(outcome))
        return head

    def _publish_status(self) -> None:
        entry = self._write("status", body={"head": self._head()})
        status = {"entry": entry, "proofs": self._prove(), "outcomes": self._outcomes, "recent": self._recent}
        status = self._meddle("status", {**status, "signed_at": format_timestamp(self._now)})
        self._recent = []
        envelope, _ = self._sign("status", status, ["log"])
        self._statuses.append(self._file("status-file", {**self._signed, "status": envelope}))

    def _sign(self, name: str, predicate: Json, by: list[str], subjects: Any = _NOTHING) -> tuple[Json, str]:
        """Return an envelope, and the digest of its payload."""
        statement = {"_type": IN_TOTO, "predicateType": _type(name), "subject": subjects}
        payload = canonical_json({"predicate": predicate, **self._meddle("statement", statement)})
        payload = self._meddle("payload", payload)
        if name == "status" and len(self._outcomes) >= _MANY_OUTCOMES:
            payload = self._meddle("long-status-payload", payload)
        message = pre_authentication_encoding(PAYLOAD_TYPE, payload)
        pens = sorted(map(self._pen_of, self._meddle("signers", by)), key=lambda pen: pen.id)
        signatures = [self._signature(pen, message) for pen in pens]
        envelope = {"payload": encode_base64(payload), "payloadType": PAYLOAD_TYPE, "signatures": signatures}
        return self._meddle("envelope", envelope), digest_of(payload)

    def _signature(self, pen: MalformedSigner, message: bytes) -> Json:
        signature = {"keyid": pen.id, "sig": encode_base64(pen.sign(message))}
        if pen.second is None:
            return signature
        signature["mldsa44"] = encode_base64(pen.second.raw + pen.second.sign(message))
        return dict(self._meddle("second-signature", (signature, message, pen.second))[0])

    def _write(self, kind: str, **fields: Any) -> Json:
        usual = {"type": kind, "at": format_timestamp(self._now), "policy": self._lineage[-1]}
        entry: Json = self._meddle("entry", {**usual, **fields})
        self._leaves.append(leaf_hash(canonical_json(entry)))
        return entry

    def _prove(self) -> list[Json]:
        cosigned = [(witness, format_timestamp(self._now)) for witness in self._witnesses]
        return prove_last(self._leaves, cosigned, self._meddle, self._pen_of)

    def _file(self, name: str, fields: Json) -> str:
        data = canonical_json(self._meddle(name, {"_type": _type(name), **fields}))
        return encode_base64(self._meddle(f"{name}-bytes", data))


def _type(name: str) -> str:
    return f"https://quorumseal.dev/{name}/v1"


def _digest(value: Any) -> str:
    return digest_of(canonical_json(value))


def _substitute(draft: Any, keys: dict[str, Json]) -> Any:
    """Return a draft with other keys in place of those that have these ``public`` texts."""
    if isinstance(draft, list):
        return [_substitute(item, keys) for item in draft]
    if isinstance(draft, dict):
        return keys.get(draft.get("public", "")) or {name: _substitute(draft[name], keys) for name in draft}
    return draft
