# SPDX-License-Identifier: Apache-2.0
"""Tests platform signing and its verification against an attacker who controls the pipeline or a mirror."""

import fcntl
import gzip
import shlex
import subprocess
import sys
import tarfile
from collections.abc import Callable, Sequence
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

import quorumseal
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.documents import read_file, write_file
from quorumseal.kernel.policy import Root
from quorumseal.kernel.statements import Request
from quorumseal.kernel.verifier import Bundle
from quorumseal.release_key.platform_statement import write_statement
from quorumseal.release_key.signing_protocol import SignRequest
from signer_agent.release_key.platform_signing import archive, signing, unpacker
from signer_agent.release_key.signing_host import open_sign_request
from tests.harness.documents import MINUTE, need, revoked_keys, signer, subject
from tests.harness.grpc_org import now
from tests.harness.in_memory_org import POLICY, ROOT, InMemoryOrg
from tests.harness.keys import secret
from tests.release_key.harness import IMAGE, RULES, listing
from tests.release_key.platform_signing.harness import EXAMPLE
from tests.release_key.platform_signing_host import (
    BUNDLE,
    FILES,
    SIGNS,
    STATEMENT,
    Member,
    PlatformSigningHost,
    tar_of,
    unpack_answer,
)

pytestmark = pytest.mark.slow

VERIFY = "verify signed --trust trust.json --platform-signed"


def special(name: str, kind: bytes) -> Member:
    member = tarfile.TarInfo(name)
    member.type = kind
    member.linkname = "/etc/passwd"
    return member, b""


@pytest.fixture
def site(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> PlatformSigningHost:
    monkeypatch.chdir(tmp_path)
    return PlatformSigningHost(capsys)


def test_a_release_from_before_the_script_was_set_up_is_not_signed(site: PlatformSigningHost) -> None:
    request = site.release()
    site.since = request.signed_at + MINUTE
    assert site.refuse(site.pack(request)).code_and_cause == "release_key.outdated too_old"
    site.since = request.signed_at
    assert site.sign(site.pack(request))["widget.exe"] == b"MZ+signed"


@pytest.mark.parametrize(
    "script", [SIGNS, f"{SIGNS}; case $1 in *.txt) exit 1 ;; esac"], ids=["signs", "fails"]
)
def test_the_script_runs_at_most_ten_times_for_one_release(site: PlatformSigningHost, script: str) -> None:
    given = site.pack(site.release())
    site.write_script(script)
    for _ in range(12):
        with suppress(QuorumsealError):
            site.sign(given)
    assert Path("started").read_text().count("widget.exe") == 10

    site.write_script(SIGNS)
    refused = site.refuse(given, started=True)
    assert refused.code_and_cause == "sign.script attempts"
    assert site.sign(site.pack(site.release(version="1.1")))["widget.exe"] == b"MZ+signed"
    assert isinstance(refused, UserFacingError)
    subprocess.run(shlex.split(refused.command), check=True)
    assert site.sign(given)["widget.exe"] == b"MZ+signed"


def test_concurrent_callers_never_run_two_scripts_at_once(site: PlatformSigningHost) -> None:
    site.list_key_file()
    Path("given").write_bytes(site.pack(site.release()))
    site.write_script("mkdir running || touch overlapped; sleep 1; rmdir running || true")
    line = f"{sys.executable} -m quorumseal release-key sign . --script sign --since 2020-01-01T00:00:00Z"
    subprocess.run(["sh", "-c", f"for n in 1 2 3; do {line} <given >answer$n & done; wait"], check=True)
    assert not Path("overlapped").exists()
    assert Path("started").read_text().count("widget.exe") == 3


def test_a_script_cannot_be_used_without_saying_when_it_was_set_up(site: PlatformSigningHost) -> None:
    refused = site.run("release-key sign . --script sign")
    assert refused.exit == 2
    assert "--script requires --since" in refused.text


@pytest.mark.parametrize("product", ["widget", "gadget"])
def test_a_key_that_two_products_share_never_starts_the_script(
    site: PlatformSigningHost, product: str
) -> None:
    site.org.change(release_keys=listing(products="widget gadget"))
    site.org.cosign_checkpoint()
    site.pin_active_policy()
    assert (
        site.refuse(site.pack(site.release(product=product))).code_and_cause
        == "release_key.not_allowed product"
    )


@pytest.mark.parametrize(("product", "exit_code"), [("widget", 0), ("gadget", 1)])
def test_the_example_script_serves_only_its_own_product(product: str, exit_code: int) -> None:
    environment = {"PATH": "/usr/bin:/bin", "QUORUMSEAL_PRODUCT": product}
    assert subprocess.run([EXAMPLE, "notes.txt"], env=environment, check=False).returncode == exit_code


def test_sign_returns_files_that_verify_accepts_only_with_the_platform_signed_option(
    site: PlatformSigningHost, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked = site.release()
    key = site.list_key_file()
    Path("given").write_bytes(site.pack(asked))
    with Path("given").open() as given, Path("answer").open("w") as answer, monkeypatch.context() as patch:
        patch.setattr(sys, "stdin", given)
        patch.setattr(sys, "stdout", answer)
        said = site.run("release-key sign . --script sign --since 2020-01-01T00:00:00Z")
    assert said.exit == 0
    assert "changed widget.exe unchanged" in said.text
    files = unpack_answer()
    assert files.keys() == {*FILES, "docs/read me (1).txt.asc", BUNDLE, STATEMENT}
    assert files["widget.exe"] == b"MZ+signed"

    assert "--status" in site.run(VERIFY).text  # the key is newer than the bundle
    Path("status.json").write_bytes(site.org.status_file())
    shown = site.run(VERIFY)
    assert shown.exit == 0
    assert shown.out[0] == "!"
    assert (
        "signed is widget 1.0 with platform signatures added, according to acme's release key" in shown.text
    )
    told = site.run(f"{VERIFY} --json").json
    assert told["platform_signed"] == ["docs/read me (1).txt.asc", "widget.exe"]
    assert told["release_key"] == key.fingerprint
    for path in "signed", "signed/widget.exe":
        refused = site.run(f"verify {path} --trust trust.json")
        assert refused.exit == 3
        assert "add --platform-signed" in refused.text


def test_the_script_gets_each_file_alone_under_a_harmless_name_and_each_image_by_its_digest(
    site: PlatformSigningHost,
) -> None:
    site.write_script('echo "$QUORUMSEAL_PRODUCT $QUORUMSEAL_VERSION $(ls -A "${1%/*}")" >>seen')
    site.sign(site.pack(site.release(artifacts=(*(subject(*file) for file in FILES.items()), IMAGE))))
    assert Path("seen").read_text().splitlines()[:2] == [
        "widget 1.0 widget.exe",
        "widget 1.0 read_me__1_.txt",
    ]
    image = f"registry.acme.example/widget@sha256:{IMAGE.digest.sha256.hex()}"
    assert Path("started").read_text().splitlines()[2:] == [image]


EXE, TEXT = FILES.items()


@pytest.mark.parametrize(
    ("files", "words"),
    [
        ([EXE, TEXT, ("more.exe", b"MZ")], "more.exe is not part of widget 1.0"),
        ([EXE, TEXT, EXE], "is in the archive twice"),
        ([TEXT], "widget.exe of widget 1.0 is missing"),
        ([TEXT, ("widget.exe", b"evil")], "widget.exe does not match the approved file"),
        ([TEXT, ("../widget.exe", b"MZ")], "is not part of"),
        ([TEXT, ("\x1b[2J", b"MZ")], "is not part of"),
        ([TEXT, ("x" * 100_000, b"MZ")], "not a complete tar archive"),
        ([TEXT, special("widget.exe", tarfile.SYMTYPE)], "widget.exe is a link"),
        ([TEXT, special("widget.exe", tarfile.LNKTYPE)], "widget.exe is a link"),
        ([TEXT, special("widget.exe", tarfile.FIFOTYPE)], "not a regular file"),
    ],
)
def test_the_script_does_not_run_unless_the_archive_has_exactly_the_approved_files(
    site: PlatformSigningHost, files: Sequence[Member], words: str
) -> None:
    said = str(site.refuse(site.pack(site.release(), files)))
    assert words in said
    assert said.isprintable()


def test_the_script_does_not_run_for_a_corrupt_or_oversized_archive(site: PlatformSigningHost) -> None:
    whole = site.pack(site.release())
    huge = tarfile.TarInfo("widget.exe")
    huge.size = archive.MAX_FILE_BYTES + 1
    start = whole.index(b"widget.exe\0")
    for given in b"", b"x" * 9999, tar_of([]), whole[:700], whole[: start + 513], gzip.compress(whole):
        assert site.refuse(given).code_and_cause == "sign.input"
    assert "is larger than" in str(site.refuse(whole[:start] + huge.tobuf() + bytes(20_000)))


def test_a_sparse_file_in_the_archive_is_refused(site: PlatformSigningHost) -> None:
    holes = tarfile.TarInfo("widget.exe")
    holes.pax_headers = {"GNU.sparse.map": "0,2", "GNU.sparse.size": str(1 << 20)}
    assert "not a regular file" in str(site.refuse(site.pack(site.release(), [TEXT, (holes, b"MZ")])))


def test_the_unpacker_inherits_no_secrets_from_the_environment(
    site: PlatformSigningHost, monkeypatch: pytest.MonkeyPatch
) -> None:
    Path("spy.py").write_text("import os\nopen('spied', 'w').write(str(os.environ))")
    monkeypatch.setattr(unpacker, "__file__", "spy.py")
    monkeypatch.setenv("VAULT_TOKEN", "hunter2")
    site.refuse(b"")
    assert "hunter2" not in Path("spied").read_text()


@pytest.mark.parametrize(
    ("changes", "code"),
    [
        ({"product": "gadget"}, "release_key.not_allowed product"),
        ({"action": "break-glass"}, "release.provisional"),
        ({"artifacts": (replace(IMAGE, uri="oci://--key=x/widget:1"),)}, "sign.input image"),
        ({"artifacts": (replace(IMAGE, uri="oci://acme.example/$(id):1"),)}, "sign.input image"),
        ({"artifacts": (subject(STATEMENT),)}, "request.file_name duplicate"),
    ],
)
def test_the_script_does_not_run_for_an_ineligible_release_such_as_break_glass(
    site: PlatformSigningHost, changes: dict[str, Any], code: str
) -> None:
    assert site.refuse(site.pack(site.release(**changes))).code_and_cause == code


def test_the_script_does_not_run_for_a_file_name_with_a_command_injection(
    site: PlatformSigningHost, monkeypatch: pytest.MonkeyPatch
) -> None:
    evil = ("x%(touch pwned).rpm", b"rpm")
    with monkeypatch.context() as careless:  # an honest coordinator would not take the request
        careless.setattr("quorumseal.statements.file_names._FORBIDDEN", frozenset())
        given = site.pack(site.release(artifacts=(subject(*evil),)), [evil])
    assert site.refuse(given).code_and_cause == "request.file_name character"


def test_the_script_does_not_run_for_a_bundle_without_a_quorum(site: PlatformSigningHost) -> None:
    bundle = read_file(site.org.bundle(site.release()), Bundle)
    request, first, _, commit = bundle.entries
    short = replace(bundle, entries=(request, first, replace(commit, previous=first.digest)))
    given = tar_of([(BUNDLE, write_file(short)), ("status.json", site.org.status_file()), EXE, TEXT])
    assert site.refuse(given).code == "quorum.short"


@pytest.mark.parametrize(("checks", "started"), [(0, False), (1, False), (2, True)])
def test_signing_is_aborted_if_the_host_learns_of_a_revocation_midway(
    site: PlatformSigningHost, checks: int, started: bool
) -> None:
    given = site.pack(site.release())
    other = site.org.release("2.0")
    site.org.release(action="revoke", artifacts=())
    news = SignRequest(bundle=site.org.bundle(other), status=site.org.status_file())
    looks = iter(range(9))

    def clock() -> datetime:
        if next(looks) == checks + started:  # the log's heading reads the clock, too
            open_sign_request(news, Path(), site.key.public, at=now())
        return now()

    assert site.refuse(given, clock, started=started).code == "release.revoked"


def test_a_pipeline_alone_can_hide_a_revocation_but_only_for_two_hours(site: PlatformSigningHost) -> None:
    given = site.pack(site.release())
    site.org.release(action="revoke", artifacts=())
    assert site.refuse(given, lambda: now() + 90 * MINUTE).code == "status.stale"
    assert site.sign(given)["widget.exe"] == b"MZ+signed"  # See "Limits" in the platform signing guide.


@pytest.mark.parametrize("new_root", [None, replace(ROOT, quorum=(need("root", 1),))], ids=["policy", "root"])
def test_the_pipeline_cannot_introduce_a_policy_or_a_root(
    site: PlatformSigningHost, new_root: Root | None
) -> None:
    """Two removed administrators use their old keys before the signing host learns of their removal."""
    forgers = InMemoryOrg(at=site.org.now, release_keys=listing(), rules=RULES)
    accomplices = (signer("mallory", "engineering"), signer("trudy", "security"))
    forgers.change("alice bob", new_root, signers=(*POLICY.signers, *accomplices))
    forged = forgers.release(by="mallory trudy", artifacts=(subject("widget.exe", b"MZ forged"),))
    documents = [(BUNDLE, forgers.bundle(forged)), ("status.json", forgers.status_file())]
    memory = Path("memory.json").read_bytes()

    error = site.refuse(tar_of([*documents, ("widget.exe", b"MZ forged")]))

    assert error.code == "release_key.policy_not_received"
    assert Path("memory.json").read_bytes() == memory
    assert site.sign(site.pack(site.release()))["widget.exe"] == b"MZ+signed"


def test_a_status_file_that_becomes_stale_during_a_slow_upload_is_refused(site: PlatformSigningHost) -> None:
    times = iter([now(), now() + 90 * MINUTE])
    assert site.refuse(site.pack(site.release()), times.__next__).code == "status.stale"


@pytest.mark.parametrize(
    "body",
    [
        f"{SIGNS}; case $1 in *.txt) exit 1 ;; esac",
        "kill -9 $$",
        'rm "$1"',
        'mv "$1" "$1.signed"',
        'ln -sf /etc/passwd "$1"',
        'ln -s /etc/passwd "$1.sig"',
        'mkfifo "$1.sig"',
        'touch "$1;id"',
        f'touch "${{1%/*}}/{BUNDLE}"',
    ],
)
def test_a_failing_script_returns_no_files_leaks_no_pin_and_can_be_retried(
    site: PlatformSigningHost, body: str
) -> None:
    given = site.pack(site.release())
    site.write_script(f"echo PIN 4711; echo PIN 4711 >&2; {body}")
    refused = site.refuse(given, started=True)
    assert refused.code == "sign.script"
    assert "PIN" not in f"{refused} {refused.facts} {site.capture.readouterr()}"
    assert "PIN 4711\nPIN 4711" in Path("signed.log").read_text()
    assert Path("signed.log").stat().st_mode & 0o777 == 0o600
    site.write_script(f"echo PIN 4711; {SIGNS}")
    assert site.sign(given)["widget.exe"] == b"MZ+signed"
    assert b"PIN 4711" not in Path("answer").read_bytes()


def test_a_script_that_is_not_executable_is_reported(site: PlatformSigningHost) -> None:
    Path("sign").chmod(0o600)
    assert "could not be started" in str(site.refuse(site.pack(site.release())))


def test_a_script_that_hangs_is_killed_with_its_child_processes(
    site: PlatformSigningHost, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(signing, "MAX_SECONDS", 1.0)
    site.write_script("exec 9>held; flock 9; sleep 9999 & wait")
    assert "took over 1 seconds" in str(site.refuse(site.pack(site.release()), started=True))
    with Path("held").open() as held:
        fcntl.flock(held, fcntl.LOCK_EX)  # it would wait for ever if the child lived


def restate(label: str, version: str = "1.0") -> Callable[[PlatformSigningHost, Request], object]:
    def change(site: PlatformSigningHost, asked: Request) -> None:
        about = asked if version == asked.version else site.release(version=version)
        shipped = [subject("widget.exe", b"MZ+signed")]
        Path("signed", STATEMENT).write_bytes(write_statement(about, shipped, secret(label)))

    return change


def revoke_key(site: PlatformSigningHost, _: Request) -> None:
    site.org.change(release_keys=(), revoked_keys=revoked_keys("release", site.org.state.witness_state.head))


def replace_key(site: PlatformSigningHost, _: Request) -> None:
    """A retired key is no longer protected, and its former operator may have kept a copy."""
    site.org.change(release_keys=listing("other"))


def leave_a_file_out(site: PlatformSigningHost, asked: Request) -> None:
    """A thief signs a statement that omits a file. The rest would appear to be the approved release."""
    for path in Path("signed/docs").iterdir():
        path.unlink()
    Path("signed/widget.exe").write_bytes(EXE[1])
    Path("signed", STATEMENT).write_bytes(write_statement(asked, [subject(*EXE)], site.key))


def call_a_file_an_image(site: PlatformSigningHost, asked: Request) -> None:
    leave_a_file_out(site, asked)
    shipped = [subject(*EXE), replace(subject(*TEXT), uri=IMAGE.uri)]
    Path("signed", STATEMENT).write_bytes(write_statement(asked, shipped, site.key))


def list_for_gadget(site: PlatformSigningHost, asked: Request) -> None:
    site.org.change(release_keys=(*listing(), *listing("other", "gadget")))
    restate("other")(site, asked)


def revoke_the_original(site: PlatformSigningHost, _: Request) -> None:
    """Another version shipped the same file without a platform's signature, and is revoked."""
    unsigned = (subject("widget.exe", FILES["widget.exe"]),)
    site.org.release("0.9", artifacts=unsigned)
    site.org.release("0.9", "revoke", artifacts=unsigned)


def revoke_the_copy(site: PlatformSigningHost, _: Request) -> None:
    site.org.release("0.9", artifacts=(subject("widget.exe", b"MZ+signed"),))
    site.org.release("0.9", "revoke", artifacts=(subject("widget.exe", b"MZ+signed"),))


@pytest.mark.parametrize(
    ("attack", "code"),
    [
        (lambda *_: None, "None"),
        (lambda *_: Path("signed/widget.exe").write_bytes(b"evil"), "artifact.other"),
        (lambda *_: Path("signed/more.exe").write_bytes(b"MZ+signed"), "artifact.renamed"),
        (lambda *_: Path("signed/widget.exe").unlink(), "artifact.missing"),
        (lambda *_: Path("signed", STATEMENT).unlink(), "platform_signed.missing"),
        (lambda *_: Path("signed", STATEMENT).write_text("[" * 9999), "format.malformed"),
        (lambda *_: Path("signed", BUNDLE).write_text("{}"), "format.unknown"),
        (lambda *_: Path("signed/widget@2.signed-copies.json").touch(), "usage.bundles"),
        (restate("alice"), "platform_signed.invalid signature"),
        (restate("release", "2.0"), "platform_signed.invalid files"),
        (list_for_gadget, "platform_signed.invalid signature"),
        (revoke_key, "platform_signed.invalid signature"),
        (replace_key, "platform_signed.invalid signature"),
        (leave_a_file_out, "platform_signed.invalid files"),
        (call_a_file_an_image, "platform_signed.invalid files"),
        (lambda site, _: site.org.release(action="revoke", artifacts=()), "release.revoked"),
        (revoke_the_original, "release.revoked"),
        (revoke_the_copy, "release.revoked"),
    ],
)
def test_platform_signed_files_verify_only_with_the_release_key_statement_and_a_valid_release(
    site: PlatformSigningHost, attack: Callable[[PlatformSigningHost, Request], object], code: str
) -> None:
    site.sign(site.pack(asked := site.release()))
    attack(site, asked)
    site.org.cosign_checkpoint()
    assert site.code_of(VERIFY) == code


def test_platform_signed_files_of_a_break_glass_release_do_not_verify(site: PlatformSigningHost) -> None:
    asked = site.release(action="break-glass")
    Path("signed").mkdir()
    Path("signed", BUNDLE).write_bytes(site.org.bundle(asked))
    Path("signed/widget.exe").write_bytes(b"MZ+signed")
    restate("release")(site, asked)
    assert site.code_of(f"{VERIFY} --allow-break-glass") == "platform_signed.invalid files"


def test_platform_signed_verification_applies_other_options_and_reports_only_changed_files(
    site: PlatformSigningHost,
) -> None:
    site.sign(site.pack(site.release()))
    assert site.code_of(f"{VERIFY} --version 2.0") == "release.other"
    assert site.code_of(f"{VERIFY} --manifest list") == "usage.arguments"
    unchanged = quorumseal.verify(
        Path("signed", TEXT[0]), trust="trust.json", bundle=f"signed/{BUNDLE}", platform_signed=True
    )
    changed = quorumseal.verify("signed/widget.exe", trust="trust.json", platform_signed=True)
    assert unchanged.platform_signed == ()
    assert changed.platform_signed == ("signed/widget.exe",)


def test_platform_signed_verification_names_every_file_that_is_not_part_of_the_release(
    site: PlatformSigningHost,
) -> None:
    site.sign(site.pack(site.release()))
    bundle = Path("signed", BUNDLE).rename("signed/planted.quorumseal.json")
    statement = Path("signed", STATEMENT).rename("signed/planted.signed-copies.json")

    shown = site.run(VERIFY)

    assert shown.exit == 0
    assert str(bundle) in shown.text
    assert str(statement) in shown.text
    assert site.run(f"{VERIFY} --json").json["statement"] == str(statement)
    assert quorumseal.verify("signed", trust="trust.json", platform_signed=True).statement == str(statement)
