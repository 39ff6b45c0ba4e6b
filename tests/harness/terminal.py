# SPDX-License-Identifier: Apache-2.0
"""Lets a test act like a person, who answers prompts and pastes the commands that a screen suggests."""

import re

from tests.docs.guide import Example, RunningExample
from tests.harness.process_org import CommandResult, ProcessOrg
from tests.harness.suggested_commands import find_commands
from tests.harness.waiting import eventually


def suggested(screen: CommandResult, beginning: str) -> str:
    """Return the arguments of the one command on a screen that can be pasted, and starts with these words."""
    commands = {line for line, is_complete in find_commands(screen.out) if is_complete}
    matching = [line for line in commands if line.startswith(beginning)]
    assert len(matching) == 1, f"The screen should suggest {beginning!r} once:\n{screen.out}"
    return matching[0]


class Terminal:
    """One command at a person's terminal."""

    def __init__(self, team: ProcessOrg, person: str, line: str) -> None:
        self._running = RunningExample(team, person, Example(f"quorumseal {line}"))
        self._answered = ""
        """The text on the terminal when the last answer was typed."""

    def answer(self, *answers: str) -> None:
        """Type each answer at the next prompt."""
        for answer in answers:
            assert self.wait_for_prompt(), f"Nothing asked for {answer!r}:\n{self._running.printed}"
            self._answered = self._running.printed
            self._running.type(answer)

    def read_until(self, pattern: str) -> CommandResult:
        """Wait until the command has printed a match for a regular expression, and return its screen."""
        running = self._running
        eventually(lambda: re.search(pattern, running.printed) or running.process.poll() is not None)
        return CommandResult(0, running.printed, "")

    def finish(self, *answers: str, exit_code: int = 0) -> CommandResult:
        """Answer the remaining prompts, of which there must be no others, and return the screen."""
        self.answer(*answers)
        assert not self.wait_for_prompt(), f"There is an unexpected prompt:\n{self._running.printed}"
        screen = CommandResult(exit_code, self._running.finish(exit_code=exit_code), "")
        # Nobody should ever have to choose between two requests.
        assert "--request" not in screen.text, screen.out
        return screen

    def wait_for_prompt(self) -> bool:
        """Wait for a new prompt, and return False if the command ends instead."""

        def is_asking() -> bool:
            return (printed := self._running.printed).endswith(": ") and printed != self._answered

        eventually(lambda: is_asking() or self._running.process.poll() is not None)
        return self._running.process.poll() is None
