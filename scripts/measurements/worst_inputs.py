# SPDX-License-Identifier: Apache-2.0
"""Measure the CPU time and memory that the costliest inputs within the limits take.

The command that reads such an input judges it, in a limited process of its own.
"""

import json
import resource
import subprocess
import sys
import time
from argparse import ArgumentParser
from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from typing import Any

from quorumseal.value import Value, replace

SECONDS, MEBIBYTES = 1.0, 256
"""What nothing may exceed; a command that verifies a genuine bundle is measured beside them."""
EXAMPLES = Path(__file__).parents[2] / "docs" / "examples"
_ENOUGH_SECONDS, _ENOUGH_BYTES = 60, 4 << 30


class Case(Value):
    """One input, and the command that judges it."""

    name: str
    data: bytes
    command: Sequence[str]
    """With ``{}`` where the file goes."""


class Measured(Value):
    """What it took."""

    name: str
    size: int
    seconds: float
    mebibytes: int
    answer: str

    @property
    def within(self) -> bool:
        """Whether it stays within the limits."""
        return self.seconds <= SECONDS and self.mebibytes <= MEBIBYTES


def measure(case: Case, folder: Path) -> Measured:
    """Let a process of its own judge an input."""
    file = folder / case.name.replace(" ", "-")
    file.write_bytes(case.data)
    words = [word.format(file) for word in case.command]
    done = subprocess.run(
        [sys.executable, "-m", "scripts.measurements.worst_inputs", "--judge", *words],
        capture_output=True,
        text=True,
        check=False,
        cwd=EXAMPLES.parent.parent,
    )
    *said, last = done.stderr.splitlines() or [""]
    try:
        taken = json.loads(last)
    except ValueError:
        taken, said = {"seconds": float("inf"), "mebibytes": _ENOUGH_BYTES >> 20}, [*said, last]
    answer = " ".join((done.stdout or "\n".join(said)).split())
    return Measured(name=case.name, size=len(case.data), answer=answer, **taken)


def judge(words: Sequence[str]) -> int:
    """Run a command within limits, and say what it took on the last line."""
    resource.setrlimit(resource.RLIMIT_CPU, (_ENOUGH_SECONDS, _ENOUGH_SECONDS))
    resource.setrlimit(resource.RLIMIT_AS, (_ENOUGH_BYTES, _ENOUGH_BYTES))
    from quorumseal.cli.main import main

    code = main(words)
    status = Path("/proc/self/status").read_text()
    peak = next(int(line.split()[1]) for line in status.splitlines() if line.startswith("VmHWM"))
    print(json.dumps({"seconds": round(time.process_time(), 2), "mebibytes": peak >> 10}), file=sys.stderr)
    return code


def worst_policies(seeds: range) -> Iterator[bytes]:
    """Write policies as large as they may be, whose every group of roles has hardly a member to spare."""
    from quorumseal.proofs.signatures.keys import Ed25519PrivateKey, P256PrivateKey
    from quorumseal.rules.policy.break_glass import BreakGlass
    from quorumseal.rules.policy.log import Log, LogKey
    from quorumseal.rules.policy.policy import MAX_MACHINES, MAX_RULES, MAX_SIGNERS, Kind, Policy, Role
    from quorumseal.rules.policy.quorum import Threshold
    from quorumseal.rules.policy.role_groups import MAX_ROLES_PER_RULE
    from quorumseal.rules.policy.rule import Rule
    from quorumseal.rules.policy.signed_policy import genesis_previous, write_policy
    from quorumseal.rules.policy.signers import Signer, SignerKey, SignerKind

    since, until = datetime(2026, 1, 1, tzinfo=UTC), datetime(2030, 1, 1, tzinfo=UTC)
    names = [f"s{number}" for number in range(MAX_SIGNERS)]
    machines = frozenset(names[:MAX_MACHINES])
    signers = {
        name: Signer(
            name=name,
            kind=SignerKind.MACHINE if name in machines else SignerKind.PERSON,
            keys=tuple(
                SignerKey(
                    key=P256PrivateKey((1 + 4 * place + key).to_bytes(32)).public,
                    valid_from=since,
                    valid_until=until,
                )
                for key in range(2 + (place % 3 == 0))
            ),
        )
        for place, name in enumerate(names)
    }
    hour = timedelta(hours=1)
    for seed in seeds:
        random = Random(seed)  # noqa: S311 - to make inputs again
        shared, places = random.sample(names, 3), random.sample(names, len(names))
        size = random.choice([1, 5, 6])
        roles = {
            f"r{number}": Role(
                name=f"r{number}",
                members=frozenset([*shared, *places[number * size : (number + 1) * size]])
                if seed % 2 == 0
                else frozenset(random.sample(names, 400)),
                guardian=True,
            )
            for number in range(MAX_ROLES_PER_RULE)
        }
        quorum = [Threshold(role=role, count=size) for role in roles]
        rules = {}
        for number in range(MAX_RULES):
            random.shuffle(quorum)
            rules[f"x{number}"] = Rule(
                name=f"x{number}",
                quorum=tuple(quorum),
                requesters=frozenset({"everybody"}),
                veto=frozenset(roles),
                checks=frozenset(),
                deadline=hour,
                longest=hour,
                emergency=BreakGlass(
                    quorum=tuple(replace(each, count=1) for each in quorum),
                    reasons=frozenset({"x"}),
                    checks=frozenset(),
                    veto_window=hour,
                    provisional=hour,
                    ratify=hour,
                    report=hour,
                ),
            )
        written = write_policy(
            Policy(
                organisation="acme.example",
                version=1,
                previous=genesis_previous("acme.example"),
                expires=until,
                clock_skew=timedelta(minutes=1),
                signers=signers,
                roles={**roles, "everybody": Role(name="everybody", members=frozenset(names))},
                rules=rules,
                products={"widget": {Kind.RELEASE: "x0", Kind.REVOCATION: "x0"}},
                governance=tuple(quorum),
                log=Log(
                    origin="log.acme.example",
                    keys=(LogKey(key=Ed25519PrivateKey(bytes(32)).public, from_size=0),),
                ),
            )
        )
        yield written


def cases(policies: range) -> Iterator[Case]:
    """Make the worst of everything that strangers send or publish."""
    from quorumseal.proofs.signatures.dsse import PAYLOAD_TYPE
    from quorumseal.proofs.signatures.encodings import encode_base64
    from quorumseal.proofs.signatures.timestamps import MAX_TOKEN_BYTES
    from quorumseal.proofs.strict_json.document import MAX_VALUES, write_json
    from quorumseal.rules.entries.entries import MAX_ENTRY_BYTES
    from quorumseal.rules.policy.signed_policy import MAX_POLICY_BYTES, read_policy
    from quorumseal.rules.policy_toml.writer import policy_text
    from quorumseal.verifier.bundle import BUNDLE_TYPE, MAX_BUNDLE_BYTES
    from quorumseal.verifier.policy_chain import MAX_TRUST_BYTES
    from quorumseal.verifier.status_file import MAX_STATUS_BYTES
    from quorumseal.verifier.witnesses import MAX_TIMESTAMPS
    from signer_agent.offline.files import MAX_FILE_BYTES, REQUEST_TYPE

    genuine: dict[str, Any] = json.loads((EXAMPLES / "widget@1.0.quorumseal.json").read_bytes())
    trust = ["--trust", f"{EXAMPLES}/trust.json"]
    artifact = f"{EXAMPLES}/widget.tar.gz"
    verify = ["verify", artifact, "--bundle", "{}", *trust]
    head = f'"format":0,"type":"{BUNDLE_TYPE}","policies":['.encode()
    yield Case(name="a genuine bundle", data=write_json(genuine), command=verify)

    for name, command, most, begin in (
        ("bundle", verify, MAX_BUNDLE_BYTES, b"{" + head),
        ("status file", [*verify[:3], f"{EXAMPLES}/widget@1.0.quorumseal.json", *trust, "--status", "{}"],
         MAX_STATUS_BYTES, b'{"payloadType":"x","signatures":['),
        ("trust file", [*verify[:3], f"{EXAMPLES}/widget@1.0.quorumseal.json", "--trust", "{}"],
         MAX_TRUST_BYTES, b'{"format":['),
        ("offline file", ["offline", "assemble", "{}", *trust], MAX_FILE_BYTES,
         f'{{"format":0,"type":"{REQUEST_TYPE}","policies":['.encode()),
    ):  # fmt: skip
        room = most - len(begin) - 4
        yield Case(name=f"{name} of empty lists", data=_filled(begin, b"[],", room), command=command)
        few = min(room, 3 * (MAX_VALUES // 2 - 8))
        yield Case(name=f"{name} of few enough objects", data=_filled(begin, b"{},", few), command=command)
        text = b'"' + b"a" * (room - 9) + "\U0001f511".encode() + b'",'  # 4 bytes for each character
        yield Case(name=f"{name} of one long text", data=_filled(begin, text, len(text)), command=command)

    inner = b'{"predicate":["' + b"a" * (MAX_STATUS_BYTES * 3 // 4 - 200) + "\U0001f511".encode() + b'"]}'
    signatures = [{"keyid": "", "sig": encode_base64(bytes(64))}]
    sealed = {"payload": encode_base64(inner), "payloadType": PAYLOAD_TYPE, "signatures": signatures}
    yield Case(
        name="status file with a long payload",
        data=json.dumps(sealed).encode(),
        command=[*verify[:3], f"{EXAMPLES}/widget@1.0.quorumseal.json", *trust, "--status", "{}"],
    )
    entry = _filled(b'{"at":[', b"0,", MAX_ENTRY_BYTES // 5).decode()
    change = write_json({"change": {"entries": [entry]}}) + b","
    yield Case(
        name="bundle of unsigned changes",
        data=_filled(b"{" + head, change, MAX_BUNDLE_BYTES - len(head) - 100),
        command=verify,
    )
    yield Case(name="bundle of made-up losses", data=_losing(genuine), command=verify)
    stamp = {"ceremony": json.loads(genuine["parts"][0]["entries"][0])["ceremony"]}
    tokens = [bytes([number]) * MAX_TOKEN_BYTES for number in range(MAX_TIMESTAMPS)]
    stamps = [{**stamp, "token": encode_base64(token)} for token in tokens]
    yield Case(
        name="timestamp tokens", data=json.dumps({**genuine, "timestamps": stamps}).encode(), command=verify
    )

    check = ["policy", "check", "{}"]
    for key in ("a." * 5 + "a", "a." * (MAX_POLICY_BYTES // 2 - 8) + "a"):
        lines = (f"{key}{number}=1\n" for number in range(MAX_POLICY_BYTES // (len(key) + 8)))
        yield Case(name=f"policy toml with {len(key) // 2} dots", data="".join(lines).encode(), command=check)
    for payload in worst_policies(policies):
        opening = json.loads(genuine["parts"][0]["entries"][0])
        opening["body"]["policy"] = payload.decode()
        unsigned = json.dumps(opening, sort_keys=True, separators=(",", ":"))
        opened = {"change": {"entries": [unsigned]}}
        followed = json.dumps({**genuine, "policies": [*genuine["policies"], opened]}).encode()
        yield Case(name="bundle with an unsigned policy", data=followed, command=verify)
        yield Case(name="policy", data=payload, command=["policy", "diff", "{}", "{}"])
        text = policy_text(read_policy(payload)).encode()
        yield Case(name="policy toml", data=text, command=check)


def _losing(genuine: Mapping[str, Any]) -> bytes:
    """Add as many later policies to a genuine ceremony as are read: these entries are unsigned."""
    from quorumseal.rules.ceremony.budget import MAX_ENTRIES
    from quorumseal.rules.entries.entries import EntryType, read_entry, write_entry

    part = genuine["parts"][0]
    last = read_entry(part["entries"][0].encode())
    entries = [last.payload.decode()]
    while len(entries) < MAX_ENTRIES:
        body: dict[str, Any] = {"version": last.seq + 2, "digest": last.hash}
        body |= {"keys": [], "members": [], "delegations": []}
        last = write_entry(
            EntryType.NARROWED, body, at=last.at, ceremony=last.ceremony, seq=last.seq + 1, prev=last.hash
        )
        entries.append(last.payload.decode())
    return json.dumps({**genuine, "parts": [{**part, "entries": entries}]}).encode()


def _filled(begin: bytes, item: bytes, room: int) -> bytes:
    """Repeat an item in the list that a document ends with."""
    return begin + (item * (room // len(item)))[:-1] + b"]}"


def main(words: Sequence[str]) -> int:
    """Measure everything; 1 where something takes too long or too much."""
    if words[:1] == ["--judge"]:
        return judge(words[1:])
    parser = ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--deep", action="store_true", help="try 100 policies instead of one")
    arguments = parser.parse_args(words)
    worst: dict[str, Measured] = {}
    with TemporaryDirectory() as folder:
        for case in cases(range(100 if arguments.deep else 1)):
            found = measure(case, Path(folder))
            if case.name not in worst or found.seconds > worst[case.name].seconds:
                worst[case.name] = found
    print("| input | bytes | s of processor | MiB | |\n|---|---|---|---|---|")
    for each in worst.values():
        mark = "" if each.within else "**too much** "
        print(
            f"| {each.name} | {each.size:,} | {each.seconds} | {each.mebibytes} | {mark}{each.answer[:90]} |"
        )
    return 0 if all(each.within for each in worst.values()) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
