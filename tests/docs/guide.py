# SPDX-License-Identifier: Apache-2.0
"""Runs the commands of a documentation page at a pseudo-terminal, and compares the output with the page.

A test supplies what the page says in prose: who runs each command, and what happened before::

    guide = Guide("how-to/revoke.md", team.create_organization())
    team.release("1.0")
    guide.run("alice", "quorumseal revoke")  # The first unused command of the page that starts with this.
    guide.run("bob", "quorumseal revoke")
    guide.run("consumer", "quorumseal verify", exit_code=3)
    guide.check_all_ran()

Commands come from ``console`` blocks, where they start with ``$``, and from ``sh`` blocks. The output that a
``console`` block shows must appear in the real output, without gaps except where the page has ``[...]`` or
``...``. Line wrapping, dates, times, durations, and long random values are not compared. If the page shows
a prompt followed by an answer, the answer is typed. Passphrase prompts are ignored, because the keys in tests
have no passphrase. For the same reason, ``join`` needs ``add="--no-passphrase"``.

Put an example value that differs in every run, such as an invitation, into ``Guide.values``. To see the real
output of every command, for example to paste it into the page, run pytest with ``-s``. The reply that
``join`` prints is added automatically, for ``REPLY`` in a command and for ``NAME/[...]`` at a prompt.
"""

import fcntl
import os
import re
import shutil
import struct
import subprocess
import sys
import termios
import threading
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from tests.harness.process_org import MAX_COMMAND_SECONDS, ProcessOrg
from tests.harness.signed_elsewhere import check_no_alarm
from tests.harness.waiting import eventually

DOCS: Final = Path(__file__).resolve().parents[2] / "docs"

_BLOCK: Final = re.compile(r"(?ms)^( *)```(console|sh)\n(.*?)^ *```")
_ESCAPE: Final = re.compile(r"(?m)^[^\n]*\r\x1b\[K|\x1b\[[0-9;?]*[a-zA-Z]|\r")
"""What a terminal does not display: a progress meter that was erased, colors, and carriage returns."""
_QUOTED: Final = re.compile(r"""'[^']*'|"[^"$]*\"""")
_VARIES: Final = re.compile(
    r"\b(?:(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun),? )?\d{1,2} [A-Z][a-z]{2}\b(?: \d{4})?"  # A date.
    r"|\b\d{4}-\d\d-\d\d(?:T[\d:.]+Z?)?"
    r"|\b\d\d:\d\d(?::\d\d)?\b"
    r"|\bjust now\b|\b\d+ (?:second|minute|hour|day)s?\b(?: ago)?"
    r"|(?:\b\d+: ?)?\b(?:\d{5}[ -]){9,15}\d{5}\b"  # A fingerprint or a verification code.
    r"|\b[0-9a-f]{8,}\b"  # A digest.
    r"|(?<![\w+/-])(?=[\w+/-]*[A-Z])(?=[\w+/-]*[a-z])[\w+/-]{32,}=*"  # A value in base64.
)


@dataclass(frozen=True)
class Example:
    """A command on a page, and the output that the page shows for it."""

    command: str
    output: str = ""


def read_page(page: str) -> str:
    """Return a page under ``docs/``, or only one top-level section if it is named as ``PAGE#Heading``."""
    path, _, heading = page.partition("#")
    text = (DOCS / path).read_text()
    if not heading:
        return text
    (section,) = re.findall(rf"(?ms)^## {re.escape(heading)}\n.*?(?=^## |\Z)", text)
    return str(section)


def read_examples(text: str) -> list[Example]:
    """Return the commands of all ``console`` and ``sh`` blocks in a Markdown text, in their order."""
    examples: list[Example] = []
    for indent, language, block in _BLOCK.findall(text):
        joined = re.sub(r" *\\\n *", " ", re.sub(f"(?m)^{indent}", "", block))
        if language == "sh":
            joined = re.sub(r"(?m)^(for .*; do)\n(.*)\ndone$", r"\1\2; done", joined)
            examples += [Example(line.strip()) for line in joined.splitlines() if re.match(r" *[^ #]", line)]
        else:
            parts = (part.partition("\n") for part in re.split(r"(?m)^\$ ", joined)[1:])
            examples += [Example(command, output) for command, _, output in parts]
    return examples


def check_output(shown: str, printed: str) -> None:
    """Assert that each passage of ``shown`` between ellipses appears in ``printed``, in the same order."""
    shown = re.sub(r"(?m)^(Enter|Confirm) (a|the) passphrase.*", "", shown)
    rest = _normalize(printed)
    for passage in map(_normalize, re.split(r"\[\.\.\.\]|[0-9a-f]*(?:\.\.\.|…)", shown)):
        _, found, rest = rest.partition(passage) if passage else ("", "empty", rest)
        assert found, f"The page shows:\n{passage}\n\nThe command printed:\n{printed}"


def _normalize(text: str) -> str:
    return _VARIES.sub("*", " ".join(text.split()))


class RunningExample:
    """A command that runs at its own pseudo-terminal, where a thread types the answers from the page."""

    def __init__(self, team: ProcessOrg, computer: str, example: Example) -> None:
        self._example = example
        self._computer = computer
        self._directory = team.computer(computer)
        self._answers = example.output.splitlines()
        self._printed = b""
        self._terminal, theirs = os.openpty()
        fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("HHHH", 50, 80, 0, 0))
        streams = dict.fromkeys(("stdin", "stdout", "stderr"), theirs)
        program, _, arguments = example.command.partition(" ")
        if program == "quorumseal" and not re.search(r"[|<>;&$*~]", _QUOTED.sub("", arguments)):
            self.process = team.spawn(computer, arguments.partition(" #")[0], **streams)
        else:
            self.process = team.spawn_shell(computer, example.command, **streams)
        os.close(theirs)
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    @property
    def printed(self) -> str:
        """The text on the terminal so far, in which the computer's directory is called ``/home/NAME``."""
        text = _ESCAPE.sub("", self._printed.decode(errors="replace"))
        return text.replace(str(self._directory), f"/home/{self._computer}")

    def finish(self, *, exit_code: int | None = 0) -> str:
        """Wait for the command, check its exit code (unless None) and its output, and return the output."""
        with suppress(subprocess.TimeoutExpired):
            self.process.wait(MAX_COMMAND_SECONDS)
        self._reader.join(5)
        transcript = f"$ {self._example.command}\n{self.printed}"
        sys.stdout.write(f"\n[{self._computer}] {transcript}")
        assert self.process.returncode is not None, f"The command did not finish:\n{transcript}"
        assert exit_code in (None, self.process.returncode), f"{self.process.returncode}: {transcript}"
        assert "Traceback" not in transcript, transcript
        assert "The trust file is stored with" not in transcript, transcript
        check_no_alarm(transcript)
        check_output(self._example.output, self.printed)
        return self.printed

    def type(self, answer: str) -> None:
        """Type a line at the terminal."""
        os.write(self._terminal, f"{answer}\n".encode())

    def _read(self) -> None:
        with suppress(OSError):  # Reading fails when the command has closed the terminal.
            while chunk := os.read(self._terminal, 1 << 16):
                self._printed += chunk
                self._answer(self.printed.rpartition("\n")[2])
        os.close(self._terminal)

    def _answer(self, prompt: str) -> None:
        if not prompt.endswith(": "):
            return
        for index, line in enumerate(self._answers):
            if f"{line} ".startswith(prompt):
                del self._answers[: index + 1]
                self.type(line[len(prompt) :])
                return


def answer(running: RunningExample, *answers: str) -> str:
    """Type the answers that a page gives in prose, one at each prompt, and return the command's output."""
    answered = ""

    def is_asking() -> bool:
        is_new_prompt = running.printed != answered and running.printed.endswith(("cancel: ", "invitation: "))
        return is_new_prompt or running.process.poll() is not None

    for text in answers:
        eventually(is_asking, "a prompt")
        assert running.process.poll() is None, running.printed
        answered = running.printed
        running.type(text)
    return running.finish()


class Guide:
    """A page under ``docs/`` whose commands run on the computers of a ``ProcessOrg``."""

    def __init__(self, page: str, team: ProcessOrg) -> None:
        self.text = read_page(page)
        self._page = page
        self._team = team
        self._unused = read_examples(self.text)
        self.values = {"coordinator.acme.example:7443": team.address}
        """Example values on the page, and the real values that replace them in commands and output."""
        self.printed: list[str] = []
        """The output of each command that ``run`` has run."""
        team.environment["PAGER"] = "cat"
        team.may_share_keys = False

    def start(self, computer: str, beginning: str, *, add: str = "") -> RunningExample:
        """Start the first unused command that starts with ``beginning``, with ``add`` appended to it."""
        example = self._take(beginning)
        command = f"{example.command} {add}".strip()
        output = example.output
        for value in sorted(self.values, key=len, reverse=True):
            command, output = (text.replace(value, self.values[value]) for text in (command, output))
        if "--trust ~/keys/acme/trust.json" in command:
            self._install_trust_file(computer)
        return RunningExample(self._team, computer, Example(command, output))

    def run(self, computer: str, beginning: str, *, add: str = "", exit_code: int = 0) -> str:
        """Run a command as ``start`` does, check its exit code and its output, and return the output."""
        printed = self.start(computer, beginning, add=add).finish(exit_code=exit_code)
        for reply, name in re.findall(r"(?m)^ +((\S+)/\d{5}-\S+)$", printed):
            self.values["REPLY"] = reply
            self.values[f"send you: {name}/[...]"] = f"send you: {reply}"
        self.printed.append(printed)
        return printed

    def block(self, language: str, index: int = 0) -> str:
        """Return the text of a code block in the given language, such as the first ``toml`` block."""
        indent, text = re.findall(rf"(?ms)^( *)```{language}\n(.*?)^ *```", self.text)[index]
        return re.sub(f"(?m)^{indent}", "", text)

    def check_all_ran(self, *not_run: str) -> None:
        """Assert that every ``quorumseal`` command has run, except those that start with one of ``not_run``.

        The caller explains in a comment why a command cannot run, for example because it needs a device.
        """
        for beginning in not_run:
            self._take(beginning)
        left = [example.command for example in self._unused if example.command.startswith("quorumseal ")]
        assert not left, f"The test did not run these commands of the page: {left}"

    def skip_section(self, heading: str) -> None:
        """Leave the commands of a top-level section to another test. Call this before running a command."""
        other_sections = self.text.replace(read_page(f"{self._page}#{heading}"), "")
        self._unused = read_examples(other_sections)

    def _install_trust_file(self, computer: str) -> None:
        """Copy the trust file that a test gave to a computer to the place where users keep it."""
        home = self._team.computer(computer)
        for file in home.glob("trust*.json"):
            (home / "keys/acme").mkdir(parents=True, exist_ok=True)
            shutil.copy(file, home / "keys/acme")

    def _take(self, beginning: str) -> Example:
        matching = [example for example in self._unused if example.command.startswith(beginning)]
        assert matching, f"The page has no unused command that starts with {beginning!r}."
        self._unused.remove(matching[0])
        return matching[0]
