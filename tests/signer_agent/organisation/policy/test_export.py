# SPDX-License-Identifier: Apache-2.0
"""``policy export``: other tools demand the same quorum, though they only count keys."""

import json
import os
import shutil
import subprocess
from base64 import b64encode
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import timedelta
from itertools import combinations
from pathlib import Path
from typing import Any

import pytest
import yaml

from quorumseal.cli.main import main
from quorumseal.proofs.signatures.sigstore import sigstore_bundle
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.published.seal import make_seal
from quorumseal.rules.policy.policy import POLICY_NAME, Kind
from quorumseal.rules.policy.quorum import quorum_met
from quorumseal.rules.policy.signed_policy import SignedPolicy
from quorumseal.rules.policy.signers import Signer, SignerKey, SignerKind
from quorumseal.rules.statements.statements import REQUEST, PolicyReference, Subject
from quorumseal.value import replace
from quorumseal.verifier.bundle import read_bundle
from quorumseal.verifier.policy_chain import read_trust, verify_newest_policy
from signer_agent.organisation import export_command
from signer_agent.organisation.tool_policies import (
    Demand,
    make_demand,
    write_cosign_script,
    write_kyverno_policy,
    write_openshift_policy,
    write_podman_policy,
)
from tests.stage.organisation import NOW, Organisation, key_of
from tests.stage.published import ROOT, flat, publish, said
from tests.stage.refusing import refuses

APART = {"engineering": ("alice", "bob", "erin"), "security": ("carol", "dan"), "managers": ("mallory",)}
TWO_AND_ONE = {"engineering": 2, "security": 1}
EXAMPLES = ROOT / "docs" / "examples"
IMAGE, ORIGIN = "registry.acme.example/widget", "origin.acme.example/widget"


def with_seals(policy: SignedPolicy, *names: str) -> SignedPolicy:
    """Return a policy that names release keys as well."""
    year = timedelta(days=365)
    seals = {
        name: Signer(
            name=name,
            kind=SignerKind.SEAL,
            keys=(SignerKey(key=key_of(name).public, valid_from=NOW - year, valid_until=NOW + year),),
        )
        for name in names
    }
    return replace(policy, policy=replace(policy.policy, signers={**policy.policy.signers, **seals}))


def demanded(organisation: Organisation, *, revoked: Sequence[str] = (), sealed: bool = False) -> Demand:
    keys = [organisation.key(name).public.key_id for name in revoked]
    return make_demand(organisation.policy, "widget", keys, sealed=sealed, at=NOW)


@pytest.mark.parametrize(
    ("organisation", "revoked", "groups"),
    [
        pytest.param(
            Organisation(roles=APART, quorum=TWO_AND_ONE),
            (),
            {"engineering": (2, "alice bob erin"), "security": (1, "carol dan")},
            id="roles without a common member are demanded one by one",
        ),
        pytest.param(
            Organisation(),
            (),
            {
                "engineering": (2, "alice bob erin"),
                "security": (1, "bob carol dan"),
                "release": (1, "dan rita"),
                "engineering and security together": (3, "alice bob carol dan erin"),
                "security and release together": (2, "bob carol dan rita"),
                "engineering, security and release together": (4, "alice bob carol dan erin rita"),
            },
            id="a person in two roles has one seat",
        ),
        pytest.param(
            Organisation(roles=APART, quorum=TWO_AND_ONE),
            ("bob",),
            {"engineering": (2, "alice erin"), "security": (1, "carol dan")},
            id="a revoked key is left out",
        ),
        pytest.param(
            Organisation(
                roles=APART, quorum=TWO_AND_ONE, valid_until={"dan": NOW}, founded=NOW - timedelta(days=1)
            ),
            (),
            {"engineering": (2, "alice bob erin"), "security": (1, "carol")},
            id="a key that has ended is left out",
        ),
    ],
)
def test_people_are_demanded_by_their_keys(
    organisation: Organisation, revoked: Sequence[str], groups: Mapping[str, tuple[int, str]]
) -> None:
    found = demanded(organisation, revoked=revoked)
    assert {each.roles: (each.count, " ".join(each.people)) for each in found.groups} == groups
    assert found.keys.keys() == {name for _, people in groups.values() for name in people.split()}


@pytest.mark.parametrize("quorum", [{"engineering": 2, "security": 1, "release": 1}, TWO_AND_ONE])
def test_the_groups_are_filled_exactly_where_the_quorum_is(quorum: Mapping[str, int]) -> None:
    organisation = Organisation(quorum=quorum)
    policy = organisation.policy.policy
    needs = policy.needs(policy.rule_for("widget", Kind.RELEASE).quorum)
    groups, people = demanded(organisation).groups, sorted(policy.signers)
    met = 0
    for count in range(len(people) + 1):
        for approving in map(frozenset, combinations(people, count)):
            filled = all(len(approving & set(group.people)) >= group.count for group in groups)
            assert filled == quorum_met(needs, dict.fromkeys(approving, frozenset(quorum)))
            met += filled
    assert met


def test_people_with_security_keys_or_passkeys_are_not_left_out_but_lead_to_the_release_key() -> None:
    for acme in (
        Organisation(security_keys=frozenset({"alice"})),
        Organisation(passkeys=frozenset({"alice"})),
        Organisation(security_keys=frozenset({"alice"}), spare=frozenset({"alice"})),
    ):
        with refuses("policy.not_countable", match="cannot count alice, who sign"):
            demanded(acme)
        policy = with_seals(acme.policy, "seal")
        assert make_demand(policy, "widget", [], sealed=True, at=NOW).keys.keys() == {"seal"}


def test_policies_that_other_tools_would_miscount_are_not_exported() -> None:
    apart = Organisation(roles=APART, quorum=TWO_AND_ONE)
    with refuses(
        "policy.unsatisfiable", match=r"security \(1\) needs 1 person, but no member can count there"
    ):
        demanded(apart, revoked=("carol", "dan"))
    with refuses("seal.none"):
        demanded(apart, sealed=True)
    with refuses("drill.exercise"):
        demanded(replace(apart, drill=True))


def test_a_person_with_two_keys_counts_once() -> None:
    twice = demanded(Organisation(roles=APART, quorum=TWO_AND_ONE, spare=frozenset({"alice"})))
    assert write_cosign_script(twice).count("signed alice <<") == 2
    said = kyverno_spec(twice)
    assert [each["name"] for each in said["attestors"]] == ["alice", "alice/1", "bob", "carol", "dan", "erin"]
    assert ".map(key, key.split('/')[0])" in said["variables"][0]["expression"]
    assert (
        "['alice', 'bob', 'erin'].filter(name, name in names).size() >= 2"
        in said["validations"][0]["expression"]
    )


def kyverno_spec(found: Demand) -> dict[str, Any]:
    """Return what Kyverno is told; `scripts/measure kyverno` shows what it makes of it."""
    spec = yaml.safe_load(write_kyverno_policy(found, [IMAGE]))["spec"]
    assert isinstance(spec, dict)
    return spec


def test_kyverno_demands_each_group_by_the_keys_of_the_policy() -> None:
    organisation = Organisation(roles=APART, quorum=TWO_AND_ONE)
    text = write_kyverno_policy(demanded(organisation), [IMAGE, "acme/widget"])
    assert "\n# - vetoes, deadlines" in text
    assert "on 2027-11-20: then a key ends" in text
    spec = yaml.safe_load(text)["spec"]
    (named,) = (each["expression"] for each in spec["matchImageReferences"])
    assert "registry() == 'registry.acme.example' &&" in named
    assert "registry() == 'index.docker.io' &&" in named
    assert named in spec["matchConditions"][1]["expression"], "or two policies would hang"
    assert spec["attestations"] == [
        {"name": "approval", "intoto": {"type": "https://quorumseal.dev/approval/v1"}}
    ]
    assert {each["name"]: f"{each['cosign']['key']['data']}\n" for each in spec["attestors"]} == {
        name: organisation.key(name).public.to_pem().decode()
        for name in sorted({*APART["engineering"], "carol", "dan"})
    }
    validations = [(each["expression"], each["message"]) for each in spec["validations"]]
    assert validations[1:] == [
        (
            "variables.approvers.all(names, ['carol', 'dan'].filter(name, name in names).size() >= 1)",
            "1 of security must approve this image, and fewer have: carol, dan",
        )
    ]
    assert "2 of engineering must approve" in validations[0][1]


def test_kyverno_counts_approvals_of_this_image_in_this_organisation_and_log_alone() -> None:
    """A file that was approved may have the bytes of an image's manifest, but it has no ``uri``."""
    acme = Organisation()
    (approvers,) = kyverno_spec(demanded(acme))["variables"]
    for condition in (
        f"signed.predicate.organisation == '{acme.name}' &&",
        f"signed.predicate.log == '{acme.origin}' &&",
        "signed.subject.exists(it, has(it.uri) && image.endsWith('@sha256:' + it.digest.sha256))",
    ):
        assert condition in approvers["expression"]


def test_the_seal_is_one_signature_by_a_release_key() -> None:
    policy = with_seals(Organisation().policy, "seal")
    found = make_demand(policy, "widget", (), sealed=True, at=NOW)
    spec = kyverno_spec(found)
    assert spec["attestations"][0]["intoto"]["type"] == "https://quorumseal.dev/image-seal/v1", (
        "a file has another"
    )
    assert "signed.predicate.product == 'widget' &&" in spec["variables"][0]["expression"]
    written = json.loads(write_podman_policy(found, [IMAGE]))
    assert written["default"] == [{"type": "reject"}]
    assert written["transports"]["docker"][IMAGE][0].keys() == {"type", "keyData"}
    two = make_demand(with_seals(policy, "next"), "widget", (), sealed=True, at=NOW)
    assert (
        len(json.loads(write_podman_policy(two, [IMAGE]))["transports"]["docker"][IMAGE][0]["keyDatas"]) == 2
    )


@pytest.mark.parametrize(
    ("any_tag", "mirror_of", "identity"),
    [
        (False, None, {"matchPolicy": "MatchRepoDigestOrExact"}),
        (True, None, {"matchPolicy": "ExactRepository", "exactRepository": {"repository": IMAGE}}),
        (True, ORIGIN, {"matchPolicy": "ExactRepository", "exactRepository": {"repository": ORIGIN}}),
        (
            False,
            ORIGIN,
            {"matchPolicy": "RemapIdentity", "remapIdentity": {"prefix": IMAGE, "signedPrefix": ORIGIN}},
        ),
    ],
)
def test_openshift_takes_the_release_key_and_the_name_in_the_seal(
    any_tag: bool, mirror_of: str | None, identity: object
) -> None:
    """A real API server accepted this shape by a schema from OpenShift's documentation."""
    found = make_demand(with_seals(Organisation().policy, "seal"), "widget", (), sealed=True, at=NOW)
    text = write_openshift_policy(found, [IMAGE, "quay.io/acme/widget"], any_tag=any_tag, mirror_of=mirror_of)
    first, second = yaml.safe_load_all(text)
    assert (first["apiVersion"], first["kind"]) == ("config.openshift.io/v1", "ClusterImagePolicy")
    assert first["metadata"] != second["metadata"]
    assert first["spec"]["scopes"] == [IMAGE]
    (key,) = found.keys["seal"]
    assert first["spec"]["policy"] == {
        "rootOfTrust": {
            "policyType": "PublicKey",
            "publicKey": {"keyData": b64encode(key.to_pem()).decode()},
        },
        "signedIdentity": identity,
    }


def test_openshift_gets_no_policy_while_two_release_keys_sign() -> None:
    """It would demand both seals, and each release has one."""
    two = make_demand(with_seals(Organisation().policy, "next", "seal"), "widget", (), sealed=True, at=NOW)
    with refuses("policy.not_countable", match="these sign now: next and seal"):
        write_openshift_policy(two, [IMAGE])


def test_without_a_home_a_bundle_and_the_status_file_say_what_is_in_force(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(export_command, "now", lambda: NOW)
    published = publish(tmp_path)
    files = published.with_status(at=NOW)
    assert main(["policy", "export", "cosign", "widget", *files]) == 0
    assert capsys.readouterr().out.startswith("#!/bin/sh")
    assert main(["policy", "export", "kyverno", "widget", IMAGE, *files]) == 0
    assert yaml.safe_load(text := capsys.readouterr().out)["kind"] == "ImageValidatingPolicy"
    assert main(["policy", "export", "kyverno", "widget", IMAGE, *files, "--json"]) == 0
    assert said(capsys.readouterr().out)["text"] == text
    for words, why in (
        (["podman", "widget", IMAGE, *files], "has no release key that signs now"),
        (["openshift", "widget", IMAGE, *files], "has no release key that signs now"),
        (["kyverno", "widget", *files], "kyverno has to know which images"),
        (["cosign", "widget", IMAGE, *files], "told which images when its script runs"),
        (["kyverno", "widget", f"{IMAGE}:1.0", *files], "name its repository, without tag"),
        (["kyverno", "widget", IMAGE, *files[:4]], "--bundle, --trust and --status"),
    ):
        assert main(["policy", "export", *words]) != 0
        assert why in flat(capsys.readouterr().err)


def test_a_policy_that_is_no_more_in_force_is_not_exported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """The bundle is of version 1, and version 2 has removed a person since."""
    monkeypatch.setattr(export_command, "now", lambda: NOW)
    newest = PolicyReference(version=2, digest="sha256:" + "2" * 64)
    files = publish(tmp_path).with_status(at=NOW, newest=newest)
    assert main(["policy", "export", "kyverno", "widget", IMAGE, *files]) == 15
    told = flat(capsys.readouterr().err)
    assert "policy version 2 is in force, and these files only prove version 1" in told
    assert "add the bundle of a release under that policy" in told


def test_podmans_remarks_are_on_the_screen_for_json_has_no_comments(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    sealing = with_seals(Organisation().policy, "seal")
    monkeypatch.setattr(export_command, "now", lambda: NOW)
    monkeypatch.setattr(export_command, "_in_force", lambda _: (sealing, ()))
    assert main(["policy", "export", "podman", "widget", IMAGE]) == 0
    out, err = capsys.readouterr()
    assert IMAGE in json.loads(out)["transports"]["docker"]
    assert "the release key revoked, since" in flat(err)
    assert "use-sigstore-attachments" in flat(err)
    assert "Two release keys" not in err
    monkeypatch.setattr(export_command, "_in_force", lambda _: (with_seals(sealing, "next"), ()))
    assert main(["policy", "export", "podman", "widget", IMAGE]) == 0
    assert "Two release keys sign now: older versions than podman 5.3" in flat(capsys.readouterr().err)
    assert main(["policy", "export", "kyverno", "widget", IMAGE, "--any-tag"]) != 0
    assert "kyverno compares no names" in flat(capsys.readouterr().err)


# What a shell makes of it

EVERYBODY_SIGNED = """\
#!/bin/sh
# A cosign to which every signature is good: what is refused now, the script itself refuses.
[ "$1" = verify-attestation ] || exit 0
for key in *.pub; do cmp -s "$5" "$key" && cat "$key.said"; done
exit 0
"""


PAIR = Organisation(
    roles={"engineering": ("alice",), "security": ("carol",), "managers": ("mallory",)},
    quorum={"engineering": 1, "security": 1},
)
"""Two people are a quorum: a script asks cosign about each key."""


class Shell:
    """Runs exported scripts, with that cosign, in a folder that has the approvals of two people."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        (folder / "bin").mkdir()
        (folder / "bin" / "cosign").write_text(EVERYBODY_SIGNED)
        (folder / "bin" / "cosign").chmod(0o755)

    def approve(
        self,
        organisation: Organisation,
        *subjects: Subject,
        signers: Sequence[str] = ("alice", "carol"),
        number: int = 1,
    ) -> None:
        """Write the approvals of a quorum as they are published, and as cosign repeats them."""
        request = organisation.sign_request(organisation.request(subjects=subjects, number=number))
        chain, _ = organisation.run(*signers, request=request)
        for signer, signed in chain.ceremony.decisions.items():
            public = organisation.key(signer).public
            bundle = sigstore_bundle(signed.envelope, public)
            (self.folder / f"{signer}.sigstore.json").write_bytes(bundle)
            (self.folder / f"{signer}.pub").write_bytes(public.to_pem())
            (self.folder / f"{signer}.pub.said").write_text(
                json.dumps(said(bundle.decode())["dsseEnvelope"], separators=(",", ":")) + "\n"
            )

    @property
    def said(self) -> list[Path]:
        """Where the approvals are, as they are published and as cosign repeats them."""
        return [*self.folder.glob("*.sigstore.json"), *self.folder.glob("*.said")]

    def run(self, script: str, *words: str) -> int:
        """Return the exit code: 0 lets it in."""
        (self.folder / "approved.sh").write_text(script)
        path = f"{self.folder / 'bin'}:{os.environ['PATH']}"
        done = subprocess.run(
            ["sh", "approved.sh", *words],
            cwd=self.folder,
            env={**os.environ, "PATH": path},
            capture_output=True,
            check=False,
        )
        return done.returncode


@pytest.fixture
def shell(tmp_path: Path) -> Shell:
    (tmp_path / FILE.name).write_bytes(BYTES)
    return Shell(tmp_path)


BYTES = b"what a registry calls a manifest"
DIGEST = digest_of(BYTES)
FILE = Subject(name="build-info.json", digest=DIGEST)
PUSHED = f"{IMAGE}@{DIGEST}"


def test_a_script_takes_no_file_for_an_image_though_a_quorum_approved_its_bytes(shell: Shell) -> None:
    acme = PAIR
    script = write_cosign_script(demanded(acme))
    shell.approve(acme, replace(FILE, uri=f"oci://{IMAGE}:1.0"))
    assert shell.run(script, PUSHED) == 0
    shell.approve(acme, FILE)
    assert shell.run(script, PUSHED) == 1
    image = Subject(name="widget", digest=digest_of(b"an image"), uri=f"oci://{IMAGE}:1.0")
    shell.approve(acme, FILE, image)
    assert shell.run(script, PUSHED) == 1, "another artifact of the release is an image"
    assert shell.run(script, f"{IMAGE}@{image.digest}") == 0
    assert shell.run(script, FILE.name, ".") == 0


@pytest.mark.parametrize(
    "elsewhere",
    [replace(PAIR, name="umbrella.example"), replace(PAIR, origin="log.acme.example/drill")],
    ids=["organisation", "drill"],
)
def test_approvals_by_the_same_keys_in_another_organisation_or_a_drill_let_nothing_in(
    shell: Shell, elsewhere: Organisation
) -> None:
    script = write_cosign_script(demanded(PAIR))
    for organisation, code in ((PAIR, 0), (elsewhere, 1)):
        shell.approve(organisation, FILE)
        assert shell.run(script, FILE.name, ".") == code
        shell.approve(organisation, replace(FILE, uri=f"oci://{IMAGE}"))
        assert shell.run(script, PUSHED) == code


def _nested(honest: str, other: str) -> str:
    return f'{{"said":\n{other}\n,{honest[1:]}\n'


def _twice(honest: str, other: str) -> str:
    return f"{other.rstrip()[:-1]},{honest[1:]}"


@pytest.mark.parametrize("written", [_nested, _twice])
def test_approvals_of_a_drill_let_nothing_in_by_a_second_text_that_cosign_does_not_verify(
    shell: Shell, written: Callable[[str, str], str]
) -> None:
    """cosign reads the last of two payloads, and fields of its older format, which this once did not."""
    acme, drill = PAIR, replace(PAIR, origin="log.acme.example/drill")
    image = replace(FILE, uri=f"oci://{IMAGE}")
    for subject, words in ((FILE, (FILE.name, ".")), (image, (PUSHED,))):
        shell.approve(acme, subject)
        forged = {file: file.read_text() for file in shell.said}
        assert shell.run(write_cosign_script(demanded(acme)), *words) == 0
        shell.approve(drill, subject)
        for file, other in forged.items():
            file.write_text(written(file.read_text(), other))
        assert shell.run(write_cosign_script(demanded(acme)), *words) == 1


@pytest.mark.parametrize("document", [REQUEST, POLICY_NAME])
def test_approvals_of_a_revocation_or_a_policy_let_that_document_in_as_no_file(
    shell: Shell, document: str
) -> None:
    """A request and a policy have other people's words in them, which a shell would run."""
    acme = PAIR
    payload = acme.policy.payload if document == POLICY_NAME else acme.sign_request().envelope.payload
    shell.approve(acme, Subject(name=document, digest=digest_of(payload)))
    for name in ("install.sh", document):
        (shell.folder / name).write_bytes(payload)
        assert shell.run(write_cosign_script(demanded(acme)), name, ".") != 0


def test_approvals_of_two_ceremonies_without_a_quorum_make_none_together(shell: Shell) -> None:
    script = write_cosign_script(demanded(PAIR))
    for signers, code in ((("alice",), 1), (("carol",), 1), (("alice", "carol"), 0)):
        shell.approve(PAIR, FILE, signers=signers, number=len(shell.said) + 1)
        assert shell.run(script, FILE.name, ".") == code


def test_the_cosign_script_says_that_it_ignores_the_log(
    shell: Shell,
) -> None:
    script = write_cosign_script(demanded(PAIR))
    shell.approve(PAIR, FILE, signers=["carol"])
    assert shell.run(script, FILE.name, ".") == 1, "files of a few people make no quorum"
    shell.approve(PAIR, FILE)
    assert shell.run(script, FILE.name, ".") == 0
    assert "\n# - the log: approvals count that it never had, and a no in it does not;\n" in script


def test_a_file_under_the_name_of_another_one_is_not_let_in(shell: Shell) -> None:
    remover = Subject(name="bin/remove.sh", digest=digest_of(b"remove"))
    installer = Subject(name="bin/install.sh", digest=digest_of(b"install"))
    shell.approve(PAIR, remover, installer)
    script = write_cosign_script(demanded(PAIR))
    for data, code in ((b"install", 0), (b"remove", 1)):
        (shell.folder / "install.sh").write_bytes(data)
        assert shell.run(script, "install.sh", ".") == code


def test_a_script_lets_no_file_in_as_another_one_that_shares_its_last_name(shell: Shell) -> None:
    files = {"install/run.sh": b"install", "purge/run.sh": b"purge"}
    shell.approve(PAIR, *(Subject(name=name, digest=digest_of(data)) for name, data in files.items()))
    script = write_cosign_script(demanded(PAIR))
    (shell.folder / "install").mkdir()
    for data, code in ((b"install", 0), (b"purge", 1)):
        for name in ("install/run.sh", "run.sh", "x\nrun.sh"):
            (shell.folder / name).write_bytes(data)
        assert shell.run(script, "./install/run.sh", ".") == code
        assert shell.run(script, "run.sh", ".") == 1, "it may be either"
    assert shell.run(script, "x\nrun.sh", ".") == 1


def test_a_script_lets_no_file_in_that_may_have_lost_its_folder(shell: Shell) -> None:
    """People fetch mac/widget, which arrives as widget; the mirror serves the one that is called so."""
    files = {"widget": b"linux", "mac/widget": b"mac", "notes": b"notes"}
    shell.approve(PAIR, *(Subject(name=name, digest=digest_of(data)) for name, data in files.items()))
    (shell.folder / "mac").mkdir()
    for name, data in files.items():
        (shell.folder / name).write_bytes(data)
    script = write_cosign_script(demanded(PAIR))
    for name, code in (("widget", 1), ("./widget", 1), ("mac/widget", 0), ("notes", 0)):
        assert shell.run(script, name, ".") == code, name


@pytest.mark.parametrize(
    "name",
    [
        "größe von 1.2.exe",
        "(touch ran) ! a=b ~.txt",
        pytest.param("^a+(b).txt", marks=pytest.mark.deep),
        pytest.param("x" * 255, marks=pytest.mark.deep),
    ],
)
def test_a_script_reads_names_as_people_have_them_and_runs_nothing_in_them(shell: Shell, name: str) -> None:
    shell.approve(PAIR, Subject(name=name, digest=digest_of(b"right")))
    script = write_cosign_script(demanded(PAIR))
    for data, code in ((b"right", 0), (b"wrong", 1)):
        (shell.folder / name).write_bytes(data)
        assert shell.run(script, name, ".") == code
    assert not (shell.folder / "ran").exists()


@pytest.mark.parametrize("name", ["ü" * 127, pytest.param("x" * 242, marks=pytest.mark.deep)])
def test_a_script_that_demands_the_seal_finds_it_however_long_the_name_is(shell: Shell, name: str) -> None:
    acme = replace(PAIR, seals=frozenset({"seal"}))
    asked = acme.sign_request(acme.request(subjects=(Subject(name=name, digest=digest_of(b"right")),)))
    for file, data in make_seal(asked, acme.key("seal")).files.items():
        (shell.folder / file).write_bytes(data)
    for data, code in ((b"right", 0), (b"wrong", 1)):
        (shell.folder / name).write_bytes(data)
        assert shell.run(write_cosign_script(demanded(acme, sealed=True)), name, ".") == code


def test_a_script_that_demands_the_seal_takes_no_file_for_another_one_of_its_name(shell: Shell) -> None:
    acme = replace(PAIR, seals=frozenset({"seal"}))
    names = "mac/widget", "widget", "other"
    files = tuple(Subject(name=name, digest=digest_of(name.encode())) for name in names)
    sealed = make_seal(acme.sign_request(acme.request(subjects=files)), acme.key("seal")).files
    script = write_cosign_script(demanded(acme, sealed=True))
    for name, code in (("mac/widget", 1), ("other", 0)):
        last = name.rpartition("/")[2]
        (shell.folder / last).write_bytes(name.encode())
        (shell.folder / f"{last}.sigstore.json").write_bytes(sealed[f"{name}.sigstore.json"])
        assert shell.run(script, last, ".") == code


def test_a_file_whose_name_has_two_lines_is_not_let_in_by_the_second(shell: Shell) -> None:
    shell.approve(PAIR, FILE)
    (shell.folder / f"x\n{FILE.name}").write_bytes(b"never approved")
    assert shell.run(write_cosign_script(demanded(PAIR)), f"x\n{FILE.name}", ".") == 1


def test_a_script_that_was_cut_off_lets_nothing_in(shell: Shell) -> None:
    shell.approve(PAIR, FILE)
    script = write_cosign_script(demanded(PAIR))
    begun = script.index("{") + 1
    assert begun < 16, "what a shell reads before is nothing to it"
    for end in {*range(begun, len(script) - 2, 97), *range(len(script) - 12, len(script) - 2)}:
        assert shell.run(script[:end], FILE.name, ".") != 0, script[:end][-40:]
    assert shell.run(script, FILE.name, ".") == 0


def test_a_script_that_is_not_told_what_to_judge_lets_nothing_in(shell: Shell) -> None:
    shell.approve(PAIR, FILE)
    script = write_cosign_script(demanded(PAIR))
    for words in ((), ("--help",), (FILE.name, "x", "."), (FILE.name, ""), (f"{IMAGE}@sha256:",), ("", ".")):
        assert shell.run(script, *words) != 0, words


@pytest.mark.parametrize(
    "words", [["cosign", "gizmo"], ["cosign"], ["cosine", "widget"], ["kyverno", "widget", IMAGE, "--sael"]]
)
def test_a_refused_export_is_a_script_that_refuses_and_no_policy_of_any_tool(
    shell: Shell, capsys: pytest.CaptureFixture[str], words: list[str]
) -> None:
    files = ["--bundle", "nowhere.json", "--trust", "trust.json", "--status", "status.json"]
    assert main(["policy", "export", *words, *files]) != 0
    script, _ = capsys.readouterr()
    assert "nothing is let in, for lack of a policy: " in script
    assert shell.run(script, FILE.name, ".") == 1
    with pytest.raises(json.JSONDecodeError):
        json.loads(script)
    with suppress(yaml.YAMLError):
        assert isinstance(yaml.safe_load(script), str), "Kubernetes wants an object"


def test_an_export_that_is_interrupted_lets_nothing_in(
    shell: Shell, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def interrupted(_: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(export_command, "_in_force", interrupted)
    assert main(["policy", "export", "cosign", "widget"]) != 0
    assert shell.run(capsys.readouterr().out, FILE.name, ".") == 1


def test_a_file_is_only_replaced_by_a_whole_policy(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(export_command, "now", lambda: NOW)
    monkeypatch.setattr(export_command, "_in_force", lambda _: (PAIR.policy, ()))
    script = tmp_path / "approved.sh"
    assert main(["policy", "export", "cosign", "widget", "--out", str(script)]) == 0
    before = script.read_text()
    assert before.startswith("#!/bin/sh")
    assert main(["policy", "export", "cosign", "gizmo", "--out", str(script)]) != 0
    assert script.read_text() == before
    assert capsys.readouterr().out == ""


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("cosign") is None, reason="no exported script was run, for want of cosign")
def test_cosign_accepts_the_quorum_and_nothing_less(tmp_path: Path) -> None:
    script, approvals, artifact = tmp_path / "demand.sh", tmp_path / "approvals", EXAMPLES / "widget.tar.gz"
    bundle = [str(EXAMPLES / "widget@1.0.quorumseal.json"), "--trust", str(EXAMPLES / "trust.json")]
    assert main(["bundle", "extract", *bundle, "--out", str(approvals)]) == 0
    policy = verify_newest_policy(
        read_bundle(Path(bundle[0]).read_bytes()).policies, read_trust(Path(bundle[2]).read_bytes())
    )
    script.write_text(write_cosign_script(make_demand(policy, "widget", (), sealed=False, at=NOW)))

    def run(what: Path) -> "subprocess.CompletedProcess[str]":
        return subprocess.run(["sh", script, what, approvals], capture_output=True, text=True, check=False)

    full = run(artifact)
    assert (full.returncode, full.stderr) == (0, "")
    assert full.stdout.splitlines()[0] == "2 of 2: engineering"
    other = tmp_path / "widget.tar.gz"
    other.write_bytes(b"other bytes")
    refused = run(other)
    assert refused.returncode == 1
    assert "no signature was found: cosign says" in refused.stderr
    (approvals / "dan.sigstore.json").unlink()
    short = run(artifact)
    assert (short.returncode, short.stderr) == (1, "")
    assert "0 of 1: release" in short.stdout
    assert "no such file" not in run(other).stderr, "who did not approve says nothing about the bytes"
