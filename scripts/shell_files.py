# SPDX-License-Identifier: Apache-2.0
"""Write the man page, and completion for bash, zsh and fish, from the table of commands and their parsers.

``scripts/generate`` runs it.  The files never start the program, so a tab costs no time and reads no key.
"""

import re
import sys
from argparse import SUPPRESS, Action, ArgumentParser, _AppendAction
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from shlex import quote
from typing import Final

from quorumseal.cli.command_table import COMMANDS, GROUPS, load_command
from quorumseal.errors import ExitCode

_MADE: Final = "Made by scripts/generate from the commands' own help.  Do not edit it."
_PATHS: Final = re.compile("FILE|DIR|DIRECTORY|PATH|BUNDLE|COPY|SCRIPT|SOURCE|OLD|NEW|PROPOSAL")
"""What the help calls a value that may be a file or a directory."""
_EXITS: Final = {
    ExitCode.DONE: "Done. Only this code means that you may use what you verified.",
    ExitCode.INTERNAL_ERROR: "The program has a defect.",
    ExitCode.USAGE: "The command, or a file that it names, cannot be used as given.",
    ExitCode.REFUSED: "Refused.",
    ExitCode.REVOKED: "Revoked, held or lapsed.",
    ExitCode.WAITING: "Still waiting for approvals.",
    ExitCode.PROVISIONAL: "A break-glass, which was not allowed.",
    ExitCode.CANNOT_TELL: "Cannot tell now.",
    ExitCode.INTERRUPTED: "Interrupted.",
}


@cache
def arguments_of(command: str) -> tuple[Action, ...]:
    parser = ArgumentParser(add_help=False)
    load_command(command).add_arguments(parser)
    parser.add_argument("--json", action="store_true", help="print the result as JSON")
    return tuple(action for action in parser._actions if action.help != SUPPRESS)  # noqa: SLF001 - no other way


def options_of(command: str) -> list[tuple[str, Action]]:
    return [(option, action) for action in arguments_of(command) for option in action.option_strings]


def positionals_of(command: str) -> list[Action]:
    return [action for action in arguments_of(command) if not action.option_strings]


def words_after(group: str) -> dict[str, str]:
    """Return the words that may follow a group's, or follow none, each with its help."""
    if group:
        return {
            name.split()[1]: command.help
            for name, command in COMMANDS.items()
            if name.startswith(f"{group} ")
        }
    firsts = (name.split()[0] for name in COMMANDS)
    return {word: GROUPS.get(word) or COMMANDS[word].help for word in firsts}


def help_of(argument: Action) -> str:
    return (argument.help or "") % (vars(argument) | {"choices": ", ".join(argument.choices or ())})


def value_of(argument: Action) -> str:
    return "" if argument.nargs == 0 else str(argument.metavar or argument.dest.upper())


def is_path(argument: Action) -> bool:
    return bool(_PATHS.match(value_of(argument)))


def choices_of(command: str) -> str:
    return " ".join(choice for action in positionals_of(command) for choice in action.choices or ())


def write_bash() -> Iterator[str]:
    yield f"# {_MADE}\n_quorumseal() {{"
    yield '    local word=${COMP_WORDS[COMP_CWORD]} before="${COMP_WORDS[*]:1:COMP_CWORD-1} " words= options='
    yield "    case $before in"
    for group in ("", *GROUPS):
        yield f"    '{group} ') words='{' '.join(words_after(group))}' options=--help ;;"
    for command in COMMANDS:
        options = " ".join(option for option, _ in options_of(command))
        yield f"    '{command} '*) options='{options} --help' ;;"
    yield "    esac\n    case $before in"
    for command in filter(choices_of, COMMANDS):
        yield f"    '{command} ') words='{choices_of(command)}' ;;"
    yield "    esac\n    [[ $word != -* ]] || words=$options"
    yield '    COMPREPLY=($(compgen -W "$words" -- "$word"))\n}'
    yield "complete -o default -F _quorumseal quorumseal # where no word fits, a file"


def _zsh_value(argument: Action) -> str:
    offered = (
        f"({' '.join(argument.choices)})" if argument.choices else "_files" if is_path(argument) else "()"
    )
    name = value_of(argument).replace(":", r"\:")
    return f":{name}:{offered}" if name else ""


def write_zsh() -> Iterator[str]:
    yield f'#compdef quorumseal\n# {_MADE}\nlocal -a following\ncase "${{words[2,CURRENT-1]}} " in'
    for group in ("", *GROUPS):
        yield f"'{group} ')\n    following=("
        yield from (f"        {quote(f'{word}:{says}')}" for word, says in words_after(group).items())
        yield "    )\n    _describe command following ;;"
    for command in COMMANDS:
        count = len(command.split())
        yield f"'{command} '*)\n    shift {count} words\n    (( CURRENT -= {count} ))\n    _arguments -S \\"
        for option, each in options_of(command):
            again = "*" if isinstance(each, _AppendAction) else ""
            says = re.sub(r"[][\\]", r"\\\g<0>", help_of(each))
            yield f"        {quote(f'{again}{option}[{says}]{_zsh_value(each)}')} \\"
        for action in positionals_of(command):
            yield f"        {quote(('*' if action.nargs in ('*', '+') else '') + _zsh_value(action))} \\"
        yield "        '--help[say what it takes]' ;;"
    yield "esac"


def write_fish() -> Iterator[str]:
    yield f"# {_MADE}\nfunction __quorumseal_after # the words so far fit this pattern"
    yield "    set -l before (commandline -opc)"
    yield '    string match -q -- $argv[1] "$before[2..-1] "\nend'
    yield "complete -c quorumseal -f\ncomplete -c quorumseal -l help -d 'say what it takes'"

    def after(pattern: str) -> str:
        return f"""complete -c quorumseal -n '__quorumseal_after "{pattern}"'"""

    for group in ("", *GROUPS):
        for word, says in words_after(group).items():
            yield f"{after(f'{group} ')} -a {word} -d {quote(says)}"
    for command in COMMANDS:
        if choices_of(command):
            yield f"{after(f'{command} ')} -a '{choices_of(command)}'"
        if any(map(is_path, positionals_of(command))):
            yield f"{after(f'{command} *')} -F"
        for option, action in options_of(command):
            value = " -rF" if is_path(action) else " -x" if value_of(action) else ""
            yield f"{after(f'{command} *')} -l {option.removeprefix('--')}{value} -d {quote(help_of(action))}"


def _roff(text: str) -> str:
    """Escape text so that what is pasted from the page still works in a shell."""
    for sign, escaped in {"\\": r"\e", "-": r"\-", "'": r"\(aq", "`": r"\(ga", "~": r"\(ti"}.items():
        text = text.replace(sign, escaped)
    return re.sub(r"(?m)^\.", r"\\&.", re.sub(r"[^\0-\x7f]", lambda sign: rf"\[u{ord(sign[0]):04X}]", text))


def _write_section(command: str) -> Iterator[str]:
    shapes = {"?": "[{}]", "*": "[{}...]", "+": "{}..."}
    needed = [f"{option} {value_of(action)}" for option, action in options_of(command) if action.required]
    named = [
        shapes.get(str(action.nargs), "{}").format(value_of(action)) for action in positionals_of(command)
    ]
    yield f'.SS "{_roff(" ".join(["quorumseal", command, *named, *needed]))}"'
    for number, paragraph in enumerate(load_command(command).ABOUT.strip("\n").split("\n\n")):
        text = f".nf\n{_roff(paragraph)}\n.fi" if re.search("(?m)^ ", paragraph) else _roff(paragraph)
        yield f".PP\n{text}" if number else text
    for each in arguments_of(command):
        if each.dest != "json" and each.help:
            name = " ".join(filter(None, [", ".join(each.option_strings), value_of(each)]))
            yield f".TP\n\\fB{_roff(name)}\\fR\n{_roff(help_of(each))}"


def write_manual() -> Iterator[str]:
    yield f'.\\" {_MADE}\n.TH QUORUMSEAL 1 "" Quorumseal\n.nh\n.ad l'
    yield ".SH NAME\nquorumseal \\- approve releases by a quorum of people, and verify that"
    yield ".SH SYNOPSIS\n.B quorumseal\nCOMMAND [ARGUMENT...] [OPTION...]"
    yield ".SH DESCRIPTION\nA quorum of people approves each release; its users verify that."
    yield _roff("Every command takes --help, and with --json it writes its answer as JSON.")
    for command, each in COMMANDS.items():
        yield f".TP 24\n.B {_roff(command)}\n{_roff(each.help)}"
    yield ".SH COMMANDS"
    for command in COMMANDS:
        yield from _write_section(command)
    yield ".SH EXIT STATUS"
    yield from (f".TP\n.B {code.value}\n{_roff(_EXITS[code])}" for code in ExitCode)


if __name__ == "__main__":
    for name, lines in {
        "bash-completion/completions/quorumseal": write_bash(),
        "zsh/site-functions/_quorumseal": write_zsh(),
        "fish/vendor_completions.d/quorumseal.fish": write_fish(),
        "man/man1/quorumseal.1": write_manual(),
    }.items():
        file = Path(sys.argv[1], name)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text("".join(f"{line}\n" for line in lines), encoding="utf-8")
