# SPDX-License-Identifier: Apache-2.0
"""``quorumseal try``: a whole release on this machine, by the commands that a team types."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from argparse import ArgumentParser
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final, NoReturn, TextIO

from quorumseal.cli.options import CommandOptions
from quorumseal.cli.prompts import YesOption, can_ask
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.record.severity import Severity
from quorumseal.system.files import reading
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote

ABOUT: Final = """\
Release a file of yours as a team of three would. You play alice, who asks, and
bob and carol, who approve. Without a terminal, or with --yes, the demo plays
all three. It ends by verifying the file. Nothing leaves this machine.

You hold every key, so it is a demo, which verify refuses unless you allow it.
The keys are deleted at the end; the bundle stays in a temporary directory."""

_ROLES: Final = {"alice": "engineering", "bob": "security", "carol": "release"}
_OPERATOR: Final = "operator"
_CONSUMER: Final = "consumer"
_MAX_SECONDS_TO_END: Final = 10
_SECONDS_BETWEEN_LOOKS: Final = 0.05


class Options(CommandOptions, YesOption):
    """The options of ``quorumseal try``."""

    file: str | None


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("file", nargs="?", metavar="FILE", help="default: an example")
    parser.add_argument("--yes", action="store_true", help="play all three without you")


def run(options: Options) -> int:
    if options.file is not None:
        with reading(options.file):
            os.stat(options.file)  # noqa: PTH116 - pathlib takes "" for the present directory
    for closed in (signal.SIGHUP, signal.SIGTERM):
        signal.signal(closed, _interrupt)
    stream = sys.stderr if options.json else sys.stdout
    with _keeping_only_on_success() as kept:
        file = Path(options.file).absolute() if options.file else kept / "widget-1.0.txt"
        if not options.file:
            file.write_text("hello\n")
        product, version = name_release(file.name)
        with tempfile.TemporaryDirectory(dir=kept) as machines, ExitStack() as processes:
            demo = _Demo(Path(machines), processes, stream, is_played=can_ask() and not options.yes)
            demo.found(product)
            demo.release(f"{product}@{version}", file, kept)
            (bundle,) = kept.glob("*.quorumseal.json")
            trust = kept / "trust.json"
            words = ["verify", str(file), "--bundle", str(bundle), "--trust", str(trust), "--allow-demo"]
            demo.verify(file, words)
    verify = f"quorumseal {' '.join(map(shell_quote, words))}"
    if options.json:
        print_json({"done": True, "directory": str(kept), "bundle": str(bundle), "verify": verify})
    else:
        _draw_end(Screen(stream), f"{product} {version}", verify)
    return ExitCode.DONE


def name_release(file_name: str) -> tuple[str, str]:
    """Return widget and 2.1 for ``widget-2.1.tar.gz``."""
    stem = re.split(r"[-_ ]v?[0-9]|\.", file_name.lower(), maxsplit=1)[0]
    version = re.search(r"[-_ ]v?([0-9]{1,9}(\.[0-9]{1,9}){0,3})", file_name)
    return re.sub(r"[^a-z0-9]+", "-", stem)[:32].strip("-") or "widget", version[1] if version else "1.0"


class _Demo:
    """An operator and three people, each with a directory of their own."""

    def __init__(self, machines: Path, processes: ExitStack, stream: TextIO, *, is_played: bool) -> None:
        self._machines, self._processes = machines, processes
        self._stream, self._screen = stream, Screen(stream)
        self._is_played = is_played

    def found(self, product: str) -> None:
        signers = [word for name, role in _ROLES.items() for word in ("--signer", f"{name}={role}")]
        init = ["coordinator", "init", "acme", "--product", product, *signers]
        self._show(
            "The operator sets up a coordinator, and runs it", "coordinator init acme …", "coordinator run"
        )
        self._finish(
            _OPERATOR, self._start(_OPERATOR, [*init, "--listen", "127.0.0.1:0", "--demo", "--json"])
        )
        invitations: Mapping[str, str] = json.loads(self._said(_OPERATOR))["invitations"]
        server = self._start(_OPERATOR, ["coordinator", "run"], stdout=subprocess.PIPE)
        if server.stdout is None or not server.stdout.readline():
            self._fail(_OPERATOR)
        self._show("alice, bob and carol join, and sign the policy: all three approve", "join INVITATION")
        join = ["--new-key", "--no-passphrase", "--no-at-login", "--yes"]
        waiting = {name: self._start(name, ["join", line, *join]) for name, line in invitations.items()}
        while waiting:  # each waits for the others, so one that fails must be seen at once
            for name, process in list(waiting.items()):
                try:
                    self._finish(name, process, seconds=_SECONDS_BETWEEN_LOOKS)
                except subprocess.TimeoutExpired:
                    continue
                del waiting[name]

    def release(self, release: str, file: Path, kept: Path) -> None:
        self._sign("alice", "asks for the release, and approves it", ["request", release], file)
        for name in ("bob", "carol"):
            self._sign(name, f"approves for {_ROLES[name]}", ["approve", release], file)
        self._show("alice gets the bundle", f"fetch {release}")
        self._finish("alice", self._start("alice", ["fetch", release, "--to", str(kept)]))
        shutil.copy(self._machines / "alice" / "trust.json", kept)

    def verify(self, file: Path, words: Sequence[str]) -> None:
        """Run ``verify`` as a consumer would, and show its output."""
        self._show("A consumer verifies the file, offline", f"verify {shell_quote(file.name)} …")
        self._screen.line()
        self._finish(_CONSUMER, self._start(_CONSUMER, words, stdout=self._stream.fileno()))

    def _sign(self, name: str, does: str, words: Sequence[str], file: Path) -> None:
        self._show(f"{name} {does}", " ".join([*words, shell_quote(file.name)]))
        if not self._is_played:
            self._finish(name, self._start(name, [*words, str(file), "--yes"]))
            return
        self._screen.line()
        if self._start(name, [*words, str(file)], at_terminal=True).wait():
            reason = f"{name} did not sign, so nothing is released"
            raise UserFacingError("dialogue.declined", reason, "Run it again when you are ready.")
        self._screen.line()

    def _show(self, happens: str, *commands: str) -> None:
        self._screen.say(Severity.FACT, happens)
        for command in commands:
            self._screen.add(f"$ quorumseal {command}", indent=GAP)

    def _start(
        self, name: str, words: Sequence[str], *, stdout: int | None = None, at_terminal: bool = False
    ) -> subprocess.Popen[bytes]:
        directory = str(self._machines / name)
        with self._output(name).open("wb") as output, _interrupts_deferred():
            process = subprocess.Popen(  # noqa: S603 - our own program
                [sys.executable, "-P", "-m", "quorumseal", *words],
                env={**os.environ, "QUORUMSEAL_HOME": directory, "QUORUMSEAL_DATA_DIR": directory},
                stdin=None if at_terminal else subprocess.DEVNULL,
                stdout=sys.stderr if at_terminal else stdout or output,
                stderr=None if at_terminal else output,
            )
            self._processes.callback(_end, process)
        return process

    def _finish(self, name: str, process: subprocess.Popen[bytes], *, seconds: float | None = None) -> None:
        if process.wait(seconds):
            self._fail(name)

    def _output(self, name: str) -> Path:
        return self._machines / f"{name}.txt"

    def _said(self, name: str) -> str:
        return self._output(name).read_text(errors="replace")

    def _fail(self, name: str) -> NoReturn:
        sys.stderr.write(self._said(name))  # our own screens, which are safe to show
        raise UserFacingError("demo.failed", f"The command of {name} failed", "What it said stands above.")


def _end(process: subprocess.Popen[bytes]) -> None:
    with process:
        process.terminate()
        try:
            process.wait(_MAX_SECONDS_TO_END)
        except subprocess.TimeoutExpired:
            process.kill()


def _interrupt(*_: object) -> NoReturn:
    """Act as on Ctrl-C, or the coordinator would keep running."""
    for closed in (signal.SIGHUP, signal.SIGTERM):
        signal.signal(closed, signal.SIG_IGN)
    raise KeyboardInterrupt


@contextmanager
def _interrupts_deferred() -> Iterator[None]:
    """An interrupt while a process starts would leave one that nobody knows of."""
    came: list[int] = []
    interrupts = signal.SIGHUP, signal.SIGINT, signal.SIGTERM
    handlers = {
        signals: signal.signal(signals, lambda number, _: came.append(number)) for signals in interrupts
    }
    try:
        yield
    finally:
        for signals, handler in handlers.items():
            signal.signal(signals, handler)
        if came:
            signal.raise_signal(came[0])


@contextmanager
def _keeping_only_on_success() -> Iterator[Path]:
    kept = Path(tempfile.mkdtemp(prefix="quorumseal-try-"))
    try:
        yield kept
    except BaseException:
        shutil.rmtree(kept, ignore_errors=True)
        raise


def _draw_end(screen: Screen, release: str, verify: str) -> None:
    screen.line()
    screen.say(Severity.PROVED, f"{release} is released, as a demo: alice, bob and carol approved it")
    screen.add("The coordinator has stopped, and all keys are deleted.")
    if shutil.which("quorumseal") is None:
        programs = shell_quote(str(Path(sys.executable).parent))
        screen.command("To type its commands:", f'export PATH={programs}:"$PATH"')
    screen.line("To verify the file again:")
    screen.command("", verify)
