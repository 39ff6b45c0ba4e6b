# SPDX-License-Identifier: Apache-2.0
"""The ``quorumseal try`` command, which runs a demo release on this computer with the real commands."""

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
Run a demo release of a file with a team of three. You act as alice, who
requests the release, and as bob and carol, who approve it. With --yes, or
without a terminal, the demo signs for all three automatically. The last step
verifies the file. Nothing leaves this computer.

Because you hold every key, the release is marked as a demo, and verify rejects
it unless you add --allow-demo. The keys are deleted at the end, and the bundle
is kept in a temporary directory."""

_ROLES: Final = {"alice": "engineering", "bob": "security", "carol": "release"}
_OPERATOR: Final = "operator"
_CONSUMER: Final = "consumer"
_MAX_SECONDS_TO_END: Final = 10
_POLL_SECONDS: Final = 0.05


class Options(CommandOptions, YesOption):
    """The options of ``quorumseal try``."""

    file: str | None


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument(
        "file", nargs="?", metavar="FILE", help="the file to release (default: a sample file)"
    )
    parser.add_argument("--yes", action="store_true", help="sign for all three people without prompting")


def run(options: Options) -> int:
    if options.file is not None:
        with reading(options.file):
            os.stat(options.file)  # noqa: PTH116 - pathlib treats "" as the current directory
    for stop_signal in (signal.SIGHUP, signal.SIGTERM):
        signal.signal(stop_signal, _interrupt)
    stream = sys.stderr if options.json else sys.stdout
    with _keeping_only_on_success() as output_dir:
        file = Path(options.file).absolute() if options.file else output_dir / "widget-1.0.txt"
        if not options.file:
            file.write_text("hello\n")
        product, version = name_release(file.name)
        with tempfile.TemporaryDirectory(dir=output_dir) as homes, ExitStack() as processes:
            demo = _Demo(Path(homes), processes, stream, is_interactive=can_ask() and not options.yes)
            demo.create_organization(product)
            demo.release(f"{product}@{version}", file, output_dir)
            (bundle,) = output_dir.glob("*.quorumseal.json")
            trust = output_dir / "trust.json"
            arguments = ["verify", str(file), "--bundle", str(bundle), "--trust", str(trust), "--allow-demo"]
            demo.verify(file, arguments)
    verify = f"quorumseal {' '.join(map(shell_quote, arguments))}"
    if options.json:
        print_json({"done": True, "directory": str(output_dir), "bundle": str(bundle), "verify": verify})
    else:
        _draw_end(Screen(stream), f"{product} {version}", verify)
    return ExitCode.DONE


def name_release(file_name: str) -> tuple[str, str]:
    """Guess a product and a version from a file name, such as widget and 2.1 for ``widget-2.1.tar.gz``."""
    stem = re.split(r"[-_ ]v?[0-9]|\.", file_name.lower(), maxsplit=1)[0]
    version = re.search(r"[-_ ]v?([0-9]{1,9}(\.[0-9]{1,9}){0,3})", file_name)
    return re.sub(r"[^a-z0-9]+", "-", stem)[:32].strip("-") or "widget", version[1] if version else "1.0"


class _Demo:
    """Runs the commands of an operator and three signers as subprocesses, each in a separate directory."""

    def __init__(self, homes: Path, processes: ExitStack, stream: TextIO, *, is_interactive: bool) -> None:
        self._homes, self._processes = homes, processes
        self._stream, self._screen = stream, Screen(stream)
        self._is_interactive = is_interactive

    def create_organization(self, product: str) -> None:
        """Create and start a coordinator, and let the three signers create the organization."""
        signers = [argument for name, role in _ROLES.items() for argument in ("--signer", f"{name}={role}")]
        init = ["coordinator", "init", "acme", "--product", product, *signers]
        self._show(
            "The operator creates and starts a coordinator", "coordinator init acme …", "coordinator run"
        )
        self._finish(
            _OPERATOR, self._start(_OPERATOR, [*init, "--listen", "127.0.0.1:0", "--demo", "--json"])
        )
        invitations: Mapping[str, str] = json.loads(self._read_output(_OPERATOR))["invitations"]
        server = self._start(_OPERATOR, ["coordinator", "run"], stdout=subprocess.PIPE)
        if server.stdout is None or not server.stdout.readline():
            self._fail(_OPERATOR)
        self._show("alice, bob, and carol join and sign a policy that requires all three", "join INVITATION")
        join = ["--new-key", "--no-passphrase", "--no-at-login", "--yes"]
        waiting = {name: self._start(name, ["join", line, *join]) for name, line in invitations.items()}
        while waiting:  # The processes wait for each other, so poll all of them to notice a failure at once.
            for name, process in list(waiting.items()):
                try:
                    self._finish(name, process, seconds=_POLL_SECONDS)
                except subprocess.TimeoutExpired:
                    continue
                del waiting[name]

    def release(self, release: str, file: Path, output_dir: Path) -> None:
        """Request and approve the release, and save its bundle and the trust file in ``output_dir``."""
        self._sign("alice", "requests and approves the release", ["request", release], file)
        for name in ("bob", "carol"):
            self._sign(name, f"approves for the {_ROLES[name]} role", ["approve", release], file)
        self._show("alice downloads the bundle", f"fetch {release}")
        self._finish("alice", self._start("alice", ["fetch", release, "--to", str(output_dir)]))
        shutil.copy(self._homes / "alice" / "trust.json", output_dir)

    def verify(self, file: Path, arguments: Sequence[str]) -> None:
        """Run ``verify`` as a consumer would, and show its output."""
        self._show("A user verifies the file offline", f"verify {shell_quote(file.name)} …")
        self._screen.line()
        self._finish(_CONSUMER, self._start(_CONSUMER, arguments, stdout=self._stream.fileno()))

    def _sign(self, name: str, action: str, arguments: Sequence[str], file: Path) -> None:
        self._show(f"{name} {action}", " ".join([*arguments, shell_quote(file.name)]))
        if not self._is_interactive:
            self._finish(name, self._start(name, [*arguments, str(file), "--yes"]))
            return
        self._screen.line()
        if self._start(name, [*arguments, str(file)], at_terminal=True).wait():
            reason = f"The demo was canceled because {name} did not sign"
            raise UserFacingError("dialogue.declined", reason, "To start over, run the command again.")
        self._screen.line()

    def _show(self, description: str, *commands: str) -> None:
        self._screen.say(Severity.FACT, description)
        for command in commands:
            self._screen.add(f"$ quorumseal {command}", indent=GAP)

    def _start(
        self, name: str, arguments: Sequence[str], *, stdout: int | None = None, at_terminal: bool = False
    ) -> subprocess.Popen[bytes]:
        directory = str(self._homes / name)
        with self._output(name).open("wb") as output, _interrupts_deferred():
            process = subprocess.Popen(  # noqa: S603 - this runs Quorumseal itself
                [sys.executable, "-P", "-m", "quorumseal", *arguments],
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
        return self._homes / f"{name}.txt"

    def _read_output(self, name: str) -> str:
        return self._output(name).read_text(errors="replace")

    def _fail(self, name: str) -> NoReturn:
        sys.stderr.write(
            self._read_output(name)
        )  # This is Quorumseal's own output, which is already escaped.
        raise UserFacingError("demo.failed", f"The demo step for {name} failed", "See its output above.")


def _end(process: subprocess.Popen[bytes]) -> None:
    with process:
        process.terminate()
        try:
            process.wait(_MAX_SECONDS_TO_END)
        except subprocess.TimeoutExpired:
            process.kill()


def _interrupt(*_: object) -> NoReturn:
    """Treat SIGHUP and SIGTERM like Ctrl+C, so that the demo coordinator is not left running."""
    for stop_signal in (signal.SIGHUP, signal.SIGTERM):
        signal.signal(stop_signal, signal.SIG_IGN)
    raise KeyboardInterrupt


@contextmanager
def _interrupts_deferred() -> Iterator[None]:
    """Defer signals during the block. An interrupt while a subprocess starts could leave it orphaned."""
    received: list[int] = []
    interrupts = signal.SIGHUP, signal.SIGINT, signal.SIGTERM
    handlers = {kind: signal.signal(kind, lambda number, _: received.append(number)) for kind in interrupts}
    try:
        yield
    finally:
        for interrupt, handler in handlers.items():
            signal.signal(interrupt, handler)
        if received:
            signal.raise_signal(received[0])


@contextmanager
def _keeping_only_on_success() -> Iterator[Path]:
    output_dir = Path(tempfile.mkdtemp(prefix="quorumseal-try-"))
    try:
        yield output_dir
    except BaseException:
        shutil.rmtree(output_dir, ignore_errors=True)
        raise


def _draw_end(screen: Screen, release: str, verify: str) -> None:
    screen.line()
    screen.say(Severity.PROVED, f"Demo complete: alice, bob, and carol approved {release}.")
    screen.add("The demo coordinator has stopped, and the demo keys have been deleted.")
    screen.line()
    if shutil.which("quorumseal") is None:
        programs = shell_quote(str(Path(sys.executable).parent))
        screen.command("To add quorumseal to your PATH:", f'export PATH={programs}:"$PATH"')
    screen.line("To verify the release again, as a user would:")
    screen.command("", verify)
