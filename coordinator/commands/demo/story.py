# SPDX-License-Identifier: Apache-2.0
"""The steps of the demo. Every result on the screen is the output of a real command.

The deadline and the veto window are real too. They are a few seconds long, and run during other steps.
"""

import json
import re
import shutil
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from coordinator.commands.demo.computers import Computers
from coordinator.commands.demo.samples import name_release, write_altered_copy, write_sample
from quorumseal.cli.prompts import ask
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.untrusted_text import path_or_placeholder, shell_quote

DOWNLOAD_DIRECTORY: Final = "download"
"""Where the demo keeps what a user would download, apart from the trust file."""
_POLICY: Final = """\
organization = "acme"
demo = true

[people]
alice = ["engineering"]
bob = ["engineering"]
carol = ["engineering"]
dan = ["security"]
frank = ["release"]

[root]
members = ["alice", "dan", "frank"]
threshold = 2

[settings]
deadline = "3d"
veto_window = "5s"

[[rule]]
action = "release"
products = {products}
quorum = {{ engineering = 2, security = 1, release = 1 }}
requester_counts = true
veto = ["security"]

[[rule]]
action = "break-glass"
products = {products}
quorum = {{ engineering = 1, security = 1 }}
requester_counts = true
veto = ["everyone"]

[[rule]]
action = "hold"
products = {products}
quorum = {{ everyone = 2 }}
requester_counts = true

[[rule]]
action = "revoke"
products = {products}
quorum = {{ engineering = 1, security = 1 }}
requester_counts = true
"""
_HOLDERS: Final = "alice", "dan", "frank"
_OPERATOR: Final = "operator"
_USER: Final = "user"
_DEADLINES_SECONDS: Final = 8, 30, 120
_MAX_WAIT_SECONDS: Final = 120
_POLL_SECONDS: Final = 0.1


class Story:
    """The demo's parts. The first release is ``file``, whose bundle and trust file are saved in ``kept``."""

    def __init__(self, computers: Computers, file: Path, kept: Path, *, is_interactive: bool) -> None:
        self._computers = computers
        self._screen = Screen(computers.stream)
        self._file = file
        self._download = kept / DOWNLOAD_DIRECTORY
        self._is_interactive = is_interactive
        self._part = 0

        self._product, version = name_release(file.name)
        self._release = f"{self._product}@{version}"
        self.bundle = self._download / f"{self._release}.quorumseal.json"
        self._trust_file = kept / "keys/trust.json"
        self.proof = ["--bundle", str(self.bundle), "--trust", str(self._trust_file), "--allow-demo"]
        self.review_page = kept / "review.html"
        self.audit_report = kept / "audit-report.html"

    def play(self, *, is_sample: bool) -> None:
        # The later releases are samples, which must not be compared with a user's own file.
        is_name_taken = self._product == "widget" and not is_sample
        sample = "gadget" if is_name_taken else "widget"

        self._create_organization(sorted({self._product, sample}))
        self._create_threshold_key()
        self._release_and_verify()
        if not is_sample:
            self._release_baseline(f"{sample}@1.0.0")

        late = f"{sample}@1.1.0"
        hotfix = f"{sample}@1.0.1"
        self._start_timers(late, hotfix)
        self._reject_tampered(sample)
        self._check_threshold_signature()

        self._begin_part("The request that nobody approves times out")
        self._show_result("alice", "wait", late, exit_code=ExitCode.REFUSED)

        self._ratify(hotfix)

        self._begin_part("The audit verifies the whole log, and lists the emergency as an exception")
        self._show_result("frank", "audit", "check", exit_code=ExitCode.REFUSED, paragraphs=2)
        self._write_page(self.audit_report, "frank", "audit", "check")
        self._pause()  # On a small terminal, the closing lines would push the audit's result out of view.

    def find_dashboard(self) -> str:
        """Return the dashboard's URL, which has a port that the system chose."""
        log = self._computers.read_log(f"{_OPERATOR}-service.err")
        match = re.search(r"dashboard is available at (\S+)", log)
        if match is None:
            self._computers.fail(f"{_OPERATOR}-service")
        return match[1]

    def _create_organization(self, products: Sequence[str]) -> None:
        computers = self._computers
        self._begin_part("Five signers join a coordinator, each with a signer agent and a key")
        self._say(
            "A release needs 2 of 3 engineers (alice, bob, carol), security (dan), and release (frank)."
        )
        self._say("An emergency needs one engineer and security, and can be vetoed for 5 seconds.")

        policy = _POLICY.format(products=json.dumps(products))
        (computers.directory / "policy.toml").write_text(policy)
        ports = "--listen", "127.0.0.1:0", "--dashboard", "127.0.0.1:0"
        created = computers.run(
            _OPERATOR, "coordinator", "init", "acme", "--policy", "policy.toml", *ports, "--json"
        )

        server = computers.serve(_OPERATOR, "coordinator", "run")
        while not computers.read_log(f"{_OPERATOR}-service.out"):
            if server.poll() is not None:
                computers.fail(f"{_OPERATOR}-service")
            time.sleep(_POLL_SECONDS)

        invitations = json.loads(created)["invitations"]
        enroll = "--no-passphrase", "--yes", "--no-wait", "--json"
        enrolled = computers.run_together(
            {name: ["join", line, *enroll] for name, line in invitations.items()}
        )

        # The agent that enrolled last reports the verification code, and the others check it.
        code = max(json.loads(output)["code"] or "" for output in enrolled.values())
        computers.run_together({name: ["join", "--yes", "--code", code] for name in invitations})

    def _create_threshold_key(self) -> None:
        computers = self._computers
        product = ("--product", self._product)
        self._say("alice, dan, and frank each create one share of the threshold release key.")

        (computers.directory / "passphrase").write_text("only for this demo\n")
        share = "release-key", "share", *product, "--passphrase-file", "passphrase", "--json", "--backup"
        outputs = computers.run_together({name: [*share, f"{name}.share"] for name in _HOLDERS})

        for name in _HOLDERS:
            computers.serve(name, "agent", "run")

        shares = [f"--share={json.loads(output)['share']}" for output in outputs.values()]
        proposed = computers.run("alice", "release-key", "create", *product, *shares, "--yes", "--json")
        proposal = json.loads(proposed)["proposal"]
        computers.run("dan", "policy", "sign", proposal, "--yes")
        computers.run_together(dict.fromkeys(_HOLDERS, ("release-key", "accept", "--yes")))

    def _release_and_verify(self) -> None:
        computers = self._computers
        release = self._release
        file = self._file

        self._begin_part("A release waits for its quorum")
        self._say("alice requests the release, and she, dan, and frank approve it.")
        self._show_command("request", release, path_or_placeholder(file.name))
        computers.run("alice", "request", release, str(file), "--yes")
        computers.run_together(dict.fromkeys(("dan", "frank"), ("approve", release, "--yes")))
        self._show_result("alice", "wait", release, "--timeout", "0", exit_code=ExitCode.WAITING)

        self._decide("bob", "gives the second approval from engineering", "approve", release)
        computers.run("alice", "fetch", release, "--to", str(self._download))
        self._trust_file.parent.mkdir()
        shutil.copy(computers.directory / "alice/agent-trust.json", self._trust_file)
        self._announce_bundle()

        self._begin_part(
            "A user verifies the release offline, and then a copy with one more byte", pause=True
        )
        altered = write_altered_copy(file, computers.directory)
        for download, exit_code in (file, ExitCode.DONE), (altered, ExitCode.REFUSED):
            self._show_command("verify", path_or_placeholder(download.name), "…")
            verify = ["verify", *self.proof, "--", download.name]
            computers.show_result(_USER, verify, cwd=download.parent, exit_code=exit_code)

    def _announce_bundle(self) -> None:
        """Say whose approvals the published bundle combines, according to the verifier."""
        verified = self._computers.run(_USER, "verify", *self.proof, "--json", "--", str(self._file))
        approvals = json.loads(verified)["approvals"]
        approvers = [f"{name} ({role})" for role, names in approvals.items() for name in names]
        self._screen.say(Severity.PROVED, f"The coordinator has published the bundle {self.bundle.name}.")
        self._screen.add(f"It combines the approvals of {names_text(approvers)}.")

    def _release_baseline(self, release: str) -> None:
        self._say(f"The team also approves the sample {release}, whose later versions the next steps use.")
        self._computers.run("alice", "request", release, self._write_sample(release), "--yes")
        self._computers.run_together(dict.fromkeys(("bob", "dan", "frank"), ("approve", release, "--yes")))

    def _start_timers(self, late: str, hotfix: str) -> None:
        computers = self._computers
        self._begin_part("Two timers start", pause=True)
        self._say("alice requests another release with a short deadline. Nobody will approve it.")
        self._request_with_short_deadline(late)

        self._say("alice and dan approve an emergency release, which starts its veto window.")
        file = self._write_sample(hotfix)
        emergency = "break-glass", hotfix, file
        self._show_command(*emergency, "…")
        output = computers.run("alice", *emergency, "--reason", "Logins fail.", "--yes", "--json")

        requests = json.loads(output)["record"]["requests"]
        digest = next(request["digest"] for request in requests if request["action"] == "break-glass")
        computers.run("dan", "approve", hotfix, "--request", digest, "--yes")

    def _request_with_short_deadline(self, release: str) -> None:
        """Request a release. On a busy computer, the deadline can pass before the command has finished."""
        file = self._write_sample(release)
        for seconds in _DEADLINES_SECONDS:
            request = "request", release, file, "--deadline", f"{seconds}s"
            self._show_command(*request)

            deadline = time.monotonic() + seconds
            exit_code = self._computers.attempt("alice", *request, "--no-approve", "--yes")
            if exit_code == ExitCode.DONE:
                return
            if time.monotonic() < deadline:
                break  # The command failed for another reason.
            self._say("That deadline was too short for this computer.")

        self._computers.fail("alice")

    def _reject_tampered(self, product: str) -> None:
        release = f"{product}@1.2.0"
        self._begin_part("Meanwhile, an attacker tampers with the next build, and dan reviews it")

        previous = self._write_sample(f"{product}@1.0.0")
        tampered = self._write_sample(release, is_tampered=True)
        details = "--reason", "A routine update with small fixes.", "--ticket", "REL-42"
        self._computers.run("alice", "request", release, tampered, *details, "--no-approve", "--yes")
        self._write_page(self.review_page, "dan", "review", release)

        self._show_result("dan", "compare", previous, tampered, exit_code=ExitCode.REFUSED)
        self._decide("dan", "rejects the release", "reject", release, "--reason", "It steals npm tokens.")
        if not self._is_interactive:
            self._show_result("alice", "wait", release, exit_code=ExitCode.REFUSED)

    def _check_threshold_signature(self) -> None:
        self._begin_part("A standard tool checks the first release's threshold signature", pause=True)
        self._say("The three shares made one ordinary Ed25519 signature, after the quorum was reached.")
        directory = self._fetch_threshold_signature()

        if command := choose_standard_tool():
            self._run_standard_tool(command, directory)
            return

        signature = (directory / "SHA256SUMS.sig").read_bytes()
        message = (directory / "SHA256SUMS").read_bytes()
        release_key = PublicKey.from_pem((directory / "acme.pem").read_bytes())
        release_key.verify(signature, message)
        self._say("Neither gpgv nor OpenSSL 3 is installed, so the demo checks the signature itself.")
        self._screen.say(Severity.PROVED, "The signature on SHA256SUMS is valid for acme's release key.")

    def _fetch_threshold_signature(self) -> Path:
        """Wait for the first release's signatures, and return a directory with them and the public key."""
        directory = self._download / f"{self._release}.signatures"
        deadline = time.monotonic() + _MAX_WAIT_SECONDS
        while not directory.exists():
            self._computers.run("alice", "fetch", self._release, "--to", str(self._download))
            if time.monotonic() > deadline:
                self._computers.fail("alice")

        accepted = self._computers.run("alice", "release-key", "accept", "--yes", "--json")
        for public_file in json.loads(accepted)["public_files"][self._product]:
            shutil.copy(public_file, directory)
        return directory

    def _run_standard_tool(self, command: Sequence[str], directory: Path) -> None:
        self._screen.add(f"$ {' '.join(command)}")
        result = subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)  # noqa: S603
        self._computers.show_output(result.stdout + result.stderr)
        if result.returncode:
            reason = f"{command[0]} refused the signature"
            raise UserFacingError("demo.failed", reason, "See its output above.")

    def _ratify(self, hotfix: str) -> None:
        self._begin_part("Nobody vetoes the emergency release, so it is valid for three days")
        self._show_result("alice", "wait", hotfix, exit_code=ExitCode.PROVISIONAL)

        self._say("alice submits the incident report, and the full quorum ratifies the release.")
        self._computers.run("alice", "report", hotfix, "--reason", "A certificate had expired.", "--yes")
        ratifiers = "bob", "carol", "dan", "frank"
        self._computers.run_together(dict.fromkeys(ratifiers, ("approve", hotfix, "--yes")))
        self._show_result("alice", "wait", hotfix)

    def _write_page(self, path: Path, name: str, *arguments: str) -> None:
        """Have a command write its page. Its exit code depends on the findings, so the file is checked."""
        self._computers.attempt(name, *arguments, "--html", str(path))
        if not path.exists():
            self._computers.fail(name)

    def _write_sample(self, release: str, *, is_tampered: bool = False) -> str:
        product, _, version = release.partition("@")
        return write_sample(self._computers.directory, product, version, is_tampered=is_tampered).name

    def _begin_part(self, title: str, *, pause: bool = False) -> None:
        """Write a heading. With ``pause``, a user at a terminal can first read the previous part."""
        if pause:
            self._pause()

        self._part += 1
        self._screen.line()
        self._screen.line(f"{self._part}. {title}")

    def _pause(self) -> None:
        if self._is_interactive:
            ask("Press Enter to continue: ")

    def _decide(self, name: str, action: str, *arguments: str) -> None:
        """Run a command that signs. At a terminal, the user sees its screen and answers its prompt."""
        if self._is_interactive:
            self._say(f"Your turn: you are {name}, who {action}.")
            self._show_command(*arguments)
            self._computers.run_at_terminal(name, arguments)
        else:
            self._say(f"{name} {action}.")
            self._show_command(*arguments)
            self._computers.run(name, *arguments, "--yes")

    def _show_result(
        self, name: str, *arguments: str, exit_code: int = ExitCode.DONE, paragraphs: int = 1
    ) -> None:
        self._show_command(*arguments)
        self._computers.show_result(name, arguments, exit_code=exit_code, paragraphs=paragraphs)

    def _say(self, text: str) -> None:
        self._screen.say(Severity.FACT, text)

    def _show_command(self, *arguments: str) -> None:
        words = (word if word == "…" else shell_quote(word) for word in arguments)
        self._screen.add(f"$ quorumseal {' '.join(words)}")


def choose_standard_tool() -> list[str] | None:
    """Return a command that checks the signature in its working directory, if a program for that exists."""
    if shutil.which("gpgv"):
        return ["gpgv", "--keyring", "./acme.gpg", "SHA256SUMS.asc", "SHA256SUMS"]

    openssl = shutil.which("openssl")
    if not openssl:
        return None
    version = subprocess.check_output([openssl, "version"])  # noqa: S603
    if not re.match(rb"OpenSSL [3-9]", version):
        return None

    key_options = ["-pubin", "-inkey", "acme.pem"]
    file_options = ["-rawin", "-in", "SHA256SUMS", "-sigfile", "SHA256SUMS.sig"]
    return ["openssl", "pkeyutl", "-verify", *key_options, *file_options]
