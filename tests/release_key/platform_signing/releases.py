# SPDX-License-Identifier: Apache-2.0
"""Releases the files that a workspace has built, and signs them with ``release-key sign --script``."""

from collections.abc import Sequence
from typing import Any

from quorumseal.frozen import replace
from quorumseal.kernel.documents import Subject, read_file, write_file
from quorumseal.kernel.verifier import Bundle
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_file_reader import read_policy_config
from quorumseal.policy.policy_file_writer import write_policy_config
from quorumseal.replay.policy_lookup import load_policy
from signer_agent.release_key.signing_host import adopt_policy
from tests.harness.documents import MINUTE, subject
from tests.harness.error_causes import add_cause
from tests.harness.grpc_org import now
from tests.harness.in_memory_org import POLICY, ROOT, InMemoryOrg
from tests.harness.process_org import CommandResult
from tests.release_key.harness import RULES
from tests.release_key.platform_signing.harness import SigningHarness

_PLAN = write_policy_config(policy_config_of(ROOT, replace(POLICY, rules=RULES)))
_NOTING = '#!/bin/sh\necho "$1" >>"$0.started"\nexec "${0%/*}/signing/sign" "$1"\n'


class Releases:
    """Creates releases that contain all files in ``dist`` and the given images."""

    def __init__(self, workshop: SigningHarness, images: Sequence[Subject] = ()) -> None:
        self.workshop = workshop
        self.directory = workshop.directory
        (self.directory / "noting").write_text(_NOTING)
        (self.directory / "noting").chmod(0o700)
        (self.directory / "trust.json").write_bytes(write_file(InMemoryOrg().trust))
        create = "quorumseal release-key create --product widget --trust trust.json --json"
        made = workshop.run(f"{create} --directory quorumseal-release-key").json
        listed = read_policy_config(_PLAN + made["release_key"]["policy"]).release_keys
        self.org = InMemoryOrg(at=now() - 60 * MINUTE, release_keys=listed, rules=RULES)
        signed_policy = load_policy(self.org.store, self.org.state.policy.digest).signed
        adopt_policy(
            signed_policy, self.directory / "quorumseal-release-key"
        )  # The coordinator would send it.
        dist = self.directory / "dist"
        self.files = sorted(path.relative_to(dist).as_posix() for path in dist.rglob("*") if path.is_file())
        built = [subject(name, (dist / name).read_bytes()) for name in self.files]
        self.artifacts = tuple(sorted([*built, *images], key=lambda artifact: artifact.name))
        self.bundle = self._release("1.0")

    def sign(self) -> None:
        """Sign the release into ``signed``, and check that ``verify`` accepts all of the files."""
        answer = self._ask(self.bundle)
        assert answer.exit == 0, (
            answer.text + (self.directory / "quorumseal-release-key/signed.log").read_text()
        )
        assert len(self._take_started()) == len(self.artifacts)
        self.workshop.run("tar -x -f answer.tar -C signed")
        self.workshop.run("quorumseal verify signed --platform-signed --trust trust.json --version 1.0")

    def check_errors(self) -> None:
        """Check the rejections. The last check revokes the release, so sign the release first."""
        whole = read_file(self.bundle, Bundle)
        request, first, _, commit = whole.entries
        short = replace(whole, entries=(request, first, replace(commit, previous=first.digest)))
        self._check_refused("quorum.short", write_file(short))
        self.workshop.run(f"cp -r dist changed; printf x >>'changed/{self.files[-1]}'")
        self._check_refused("artifact.other", self.bundle, "changed")
        self._check_refused("release_key.not_allowed product", self._release("1.0", product="gadget"))
        self._check_refused("release.provisional", self._release("1.1", action="break-glass"))
        self._release("1.0", action="revoke")
        self._check_refused("release.revoked", self.bundle)

    def _release(self, version: str, **changes: Any) -> bytes:
        return self.org.bundle(self.org.release(version, artifacts=self.artifacts, **changes))

    def _ask(self, bundle: bytes, files: str = "dist") -> CommandResult:
        (self.directory / "widget@1.0.quorumseal.json").write_bytes(bundle)
        (self.directory / "status.json").write_bytes(self.org.status_file())
        return self.workshop.attempt(
            f"tar -c --sort=name widget@1.0.quorumseal.json status.json -C {files} . |"
            " quorumseal release-key sign quorumseal-release-key --script ./noting"
            " --since 2020-01-01T00:00:00Z >answer.tar"
        )

    def _check_refused(self, code: str, bundle: bytes, files: str = "dist") -> None:
        refused = self._ask(bundle, files)
        shown = code.partition(" ")[0]
        assert add_cause(shown, refused.text) == code
        assert refused.exit != 0, f"{code}: {refused.text}"
        assert f"[{shown}]" in refused.err, f"{code}: {refused.text}"
        assert self._take_started() == [], code
        assert (self.directory / "answer.tar").read_bytes() == b"", code

    def _take_started(self) -> list[str]:
        """Return the arguments that the script has received since the previous call."""
        notes = self.directory / "noting.started"
        started = notes.read_text().splitlines() if notes.exists() else []
        notes.unlink(missing_ok=True)
        return started
