# SPDX-License-Identifier: Apache-2.0
"""``quorumseal try``: release a file of yours by a quorum, in a minute, on this machine."""

import json
import os
import pty
import re
import secrets
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from argparse import ArgumentParser, Namespace
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from coordinator.operator.arguments import OrganisationPlan
from coordinator.operator.folders import make_organisation
from quorumseal.cli.files import write_new_file
from quorumseal.cli.ssh_agent import SshAgentKey, offer_ssh_keys
from quorumseal.proofs.strict_json.values import check_name
from quorumseal.refusal import FileError, Refusal, ValueFormatError
from quorumseal.rules.releases.bundle_names import bundle_name
from quorumseal.terminal import Foreign, Mark, shell_text
from quorumseal.terminal.screen import open_screen

_ROLES: Final = {"engineering": ["alice"], "security": ["carol"], "release": ["dan"], "managers": ["rita"]}
_DECIDE: Final = ("engineering", "security", "release")
_EXAMPLE: Final = "hello.txt"
_QUORUMSEAL: Final = str(Path(sys.executable).with_name("quorumseal"))
_ANSWER_MARKS: Final = ("✓", "✗", "!", "?")
_MAX_WAIT_SECONDS: Final = 60.0


def add_try_arguments(parser: ArgumentParser) -> None:
    parser.add_argument(
        "artifacts", nargs="*", type=Path, metavar="FILE", help="a file to release (default: an example)"
    )
    parser.add_argument(
        "--image",
        metavar="IMAGE",
        help="release this container image, such as REGISTRY/NAME:TAG, in place of a file",
    )
    parser.add_argument("--yes", action="store_true", help="play all roles without you")
    parser.add_argument(
        "--keep",
        type=Path,
        metavar="DIR",
        help="keep the organisation in this new folder, to continue with it",
    )


def run_try(arguments: Namespace) -> int:
    """Release a file of yours as an organisation would, with its own server and four people.

    You play rita, who starts the request, then alice, carol and dan, who review the files and sign. The
    result is a bundle. Verifiers refuse it unless they allow exercises: you had every key. At the end a shell
    opens, in which all these commands work. Nothing leaves this machine. Only the bundle remains, unless you
    --keep all.
    """
    if not arguments.yes and not (sys.stdin.isatty() and sys.stderr.isatty()):
        raise Refusal(
            "usage.not_confirmed",
            "there is no terminal to play the roles",
            hint="--yes plays them for you",
        )
    for file in arguments.artifacts:
        if not file.exists():
            raise FileError(
                "usage.file",
                f"{file} is not there",
                hint="name a file of yours; without a name, this releases an example",
            )
    if arguments.keep and arguments.keep.exists():
        raise FileError("usage.exists", f"{arguments.keep} is there already", hint="name a new folder")
    folder = arguments.keep.absolute() if arguments.keep else Path(tempfile.mkdtemp(prefix="quorumseal-try-"))
    for closed in (signal.SIGHUP, signal.SIGTERM):
        signal.signal(closed, _interrupt)
    try:
        return _Exercise(folder, arguments).run()
    except BaseException:
        shutil.rmtree(folder, ignore_errors=True)
        raise


def _interrupt(*_: object) -> None:
    """Act as on Ctrl-C if the terminal is closed: otherwise the server would keep running."""
    for closed in (signal.SIGHUP, signal.SIGTERM):
        signal.signal(closed, signal.SIG_IGN)
    raise KeyboardInterrupt


class _Exercise:
    """One release in a new organisation."""

    def __init__(self, folder: Path, arguments: Namespace) -> None:
        self._folder, self._arguments = folder, arguments
        self._acme, self._trust = folder / "acme", folder / "acme" / "trust.json"
        self._approvals, self._passphrase = folder / "approvals", folder / "passphrase"
        self._image = ["--image", arguments.image] if arguments.image else []
        self._files: list[Path] = arguments.artifacts or ([] if self._image else [folder / _EXAMPLE])
        called = arguments.image.partition("@")[0].rpartition("/")[2] if self._image else self._files[0].name
        self._product, self._version = _product(called), _version(called)

    def run(self) -> int:
        if not (self._arguments.artifacts or self._image):
            write_new_file(self._folder / _EXAMPLE, b"hello\n")
        listen = f"127.0.0.1:{_free_port()}"
        self._make_organisation(listen)
        with self._coordinator(listen):
            bundle = self._release()
            self._draw(bundle, *self._extract(bundle))
            if not self._arguments.yes:
                self._open_shell()
        if not self._arguments.keep:
            self._remove_organisation()
        return 0

    def _remove_organisation(self) -> None:
        """Leave only what the printed commands read."""
        for gone in ("acme/people", "acme/coordinator", "acme/policy.toml", "passphrase", "coordinator.log"):
            path = self._folder / gone
            shutil.rmtree(path) if path.is_dir() else path.unlink()
        open_screen().talk("")
        open_screen().talk("The server has stopped, and all keys of the exercise are deleted.")
        open_screen().talk(
            f"The bundle and its approvals are left in {self._folder}: delete it when you are done."
        )

    def _make_organisation(self, listen: str) -> None:
        write_new_file(self._passphrase, secrets.token_urlsafe(24).encode() + b"\n", mode=0o600)
        open_screen().talk("making an organisation of four people and a server, for you to play…")
        plan = OrganisationPlan(
            name="acme",
            roles=_ROLES,
            quorum=dict.fromkeys(_DECIDE, 1),
            requesters=["managers"],
            products=[self._product],
            listen=listen,
            guardians=_DECIDE,
        )
        make_organisation(
            self._acme,
            plan,
            held=self._offer_own_key(),
            passphrase=self._passphrase.read_bytes().strip(),
            at=datetime.now(UTC),
            passphrase_file=self._passphrase,
        )

    def _release(self) -> Path:
        """Start the request, approve it in each role, and return the bundle."""
        release, files = f"{self._product}@{self._version}", [str(file) for file in self._files]
        asked = ["start", self._product, self._version, *files, *self._image]
        self._run_as("rita", "asks for a release", *asked, asks=False)
        given = [word for file in files for word in ("--artifacts", file)]
        for role in _DECIDE:
            self._run_as(_ROLES[role][0], f"decides for {role}", "approve", release, *given)
        bundle = self._acme / "published" / bundle_name(self._product, self._version)
        _wait_until(bundle.exists, "the bundle was not published")
        return bundle

    def _offer_own_key(self) -> Mapping[str, SshAgentKey]:
        """Offer to let alice sign with a key from the user's ssh-agent."""
        keys = () if self._arguments.yes else offer_ssh_keys()
        if not keys:
            return {}
        open_screen().talk(f"your ssh-agent has {keys[0].public.key_id}", Foreign(keys[0].comment))
        answer = input("Be alice with it, instead of a new key? Type yes, or Enter for a new one: ")
        return {"alice": keys[0]} if answer.strip().lower() in ("y", "yes") else {}

    def _run_as(self, person: str, what: str, *words: str, asks: bool = True) -> None:
        """Run a command as one person. With --yes only its answer and its verdict are shown.

        ``asks`` is off for the request: it would ask where the others find the files, which are here.
        """
        screen = open_screen()
        for line in ("", f"{person} {what}", f"  $ {shell_text(['quorumseal', *words])}"):
            screen.talk(line)
        command, environment = [_QUORUMSEAL, *words], self._environment(person)
        stopped = FileError("usage.not_confirmed", f"{person} did not go on, so nothing is released")
        if self._arguments.yes:
            code, lines = _play(command, environment, asks=asks)
            for line in lines:
                if code or line.startswith(_ANSWER_MARKS):
                    screen.talk(f"  {line}")
                if not code and line.startswith(("✗", "!")):
                    screen.talk(
                        "    This exercise types yes all the same. Play without --yes to read why not."
                    )
            if code:
                raise stopped
            return
        typed = None if asks else subprocess.DEVNULL
        while subprocess.run(command, env=environment, stdin=typed, check=False).returncode:  # noqa: S603 - ours
            if not asks:
                raise stopped
            input(f"{person} did not go on. Press Enter to play {person} once more, or Ctrl-C to end: ")

    def _environment(self, person: str) -> dict[str, str]:
        """Return an environment in which the printed commands work, for one person."""
        path = os.pathsep.join([str(Path(_QUORUMSEAL).parent), os.environ.get("PATH", os.defpath)])
        return {**os.environ, "PATH": path, "QUORUMSEAL_HOME": str(self._acme / "people" / person)}

    def _open_shell(self) -> None:
        screen = open_screen()
        screen.talk("")
        screen.talk("You are alice now, in a shell where all commands above work, and the server still runs.")
        screen.talk(f"Try: quorumseal show {self._product}@{self._version}. `exit` ends the exercise.")
        subprocess.run(  # noqa: S603 - the user's own shell
            [os.environ.get("SHELL") or "/bin/sh"], env=self._environment("alice"), check=False
        )

    @contextmanager
    def _coordinator(self, address: str) -> Iterator[None]:
        settings, log = self._acme / "coordinator" / "coordinator.toml", self._folder / "coordinator.log"
        with log.open("wb") as output:
            server = subprocess.Popen(  # noqa: S603 - our own program
                [_QUORUMSEAL, "coordinator", "run", "--settings", str(settings)],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        try:
            _wait_until(lambda: _answers(address) or server.poll() is not None, "the server did not start")
            if server.poll() is not None:
                said = " ".join(log.read_text(errors="replace").split()).removeprefix("✗ ")
                raise FileError("usage.file", f"the server did not start: {said[-500:]}")
            yield
        finally:
            server.terminate()
            server.wait()

    def _extract(self, bundle: Path) -> tuple[list[str], list[str]]:
        """Write each approval as files, and return how cosign and openssl check one."""
        words = ["bundle", "extract", str(bundle), "--trust", str(self._trust), "--out", str(self._approvals)]
        done = subprocess.run(  # noqa: S603 - our own program
            [_QUORUMSEAL, *words, "--allow-drill", "--json"], stdout=subprocess.PIPE, check=True
        )
        approvals = json.loads(done.stdout)["approvals"]
        first = next(each for each in approvals if "cosign" in each)  # alice may have a security key
        return shlex.split(first["cosign"]), shlex.split(first["openssl"])

    def _draw(self, bundle: Path, cosign: Sequence[str], openssl: Sequence[str]) -> None:
        open_screen().talk("")
        screen = open_screen()
        screen.answer(
            Mark.DONE,
            f"{self._product} {self._version} is released, as an exercise: three roles approved it",
        )
        screen.facts(
            [("  bundle", str(bundle)), ("  approvals", f"{self._approvals}: one by one, for other tools")]
        )
        released = self._image or [str(file) for file in self._files]
        # cosign takes no folder, and looks for an image's approvals in its registry, where there are none
        if not self._image and self._files[0].is_file():
            screen.heading("With cosign, which needs only one approval")
            screen.command([*cosign[:-1], released[0]], indent=2)
        screen.heading("With openssl, which checks one signature")
        screen.command(openssl, indent=2)
        if self._arguments.keep:
            screen.heading("To go on with the exercise: run the server, then invite colleagues")
            settings = str(self._acme / "coordinator" / "coordinator.toml")
            screen.command(["quorumseal", "coordinator", "run", "--settings", settings], indent=2)
            screen.command(["quorumseal", "org", "invite", "NAME", "--settings", settings], indent=2)
        status = bundle.with_name("status.json")
        where = ["--bundle", str(bundle), "--trust", str(self._trust), "--status", str(status)]
        screen.next(
            "With Quorumseal, which checks the whole quorum, and refuses an exercise unless you allow it",
            ["quorumseal", "verify", *released, *where, "--allow-drill"],
        )


def _play(command: Sequence[str], environment: Mapping[str, str], *, asks: bool) -> tuple[int, list[str]]:
    """Run a command at a terminal of its own, and type yes: ``approve --yes`` would stop at a warning."""
    ours, theirs = pty.openpty()
    shown = b""
    with subprocess.Popen(  # noqa: S603 - our own program
        command,
        env={**environment, "NO_COLOR": "1", "COLUMNS": "200"},
        stdin=theirs if asks else subprocess.DEVNULL,
        stdout=theirs,
        stderr=theirs,
    ) as process:
        os.close(theirs)
        with (
            os.fdopen(ours, "r+b", buffering=0) as terminal,
            suppress(OSError),
        ):  # Linux ends it with an error
            while piece := terminal.read(1 << 16):
                shown += piece
                if shown.endswith(b"Type yes to sign: "):
                    terminal.write(b"yes\n")
    return process.returncode, shown.decode(errors="replace").splitlines()


def _product(file: str) -> str:
    """Return a name for what is released, after its file: widget for widget-1.0.tar.gz."""
    stem = re.split(r"[-_ ]v?\d|[.:]", file.lower(), maxsplit=1)[0]
    try:
        return check_name(re.sub(r"[^a-z0-9]+", "-", stem).strip("-")[:32])
    except ValueFormatError:
        return "widget"


def _version(file: str) -> str:
    found = re.search(r"[-_ :]v?(\d{1,9}(\.\d{1,9}){0,3})", file)
    return found[1] if found else "1.0"


def _free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


def _answers(address: str) -> bool:
    host, _, port = address.rpartition(":")
    with socket.socket() as probe:
        probe.settimeout(1)
        return probe.connect_ex((host, int(port))) == 0


def _wait_until(there: Callable[[], bool], otherwise: str) -> None:
    until = time.monotonic() + _MAX_WAIT_SECONDS
    while not there():
        if time.monotonic() > until:
            raise FileError("usage.file", otherwise, hint="try again; if it stays so, tell us")
        time.sleep(0.05)
