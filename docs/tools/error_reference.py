# SPDX-License-Identifier: Apache-2.0
"""Print docs/reference/errors.md, which has an entry for every error code. ``scripts/generate`` runs this.

Every string of the form ``area.problem`` in the Python, Go, and JavaScript sources counts as an error code,
unless it is a file name. An entry comes from the first of these places that has one:
``error_reference.toml``, the two tables of messages, or a ``UserFacingError`` whose message is literal text.
"""

import ast
import re
import sys
import tomllib
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from docs.tools.cli_reference import mark_code, wrap
from docs.tools.shell_files import EXIT_MEANINGS
from quorumseal.errors import ExitCode, exit_code_of
from quorumseal.messages import errors as member_messages
from quorumseal.verification import error_messages as consumer_messages

ROOT: Final = Path(__file__).resolve().parents[2]
_DATA_FILE: Final = "docs/tools/error_reference.toml"
_DATA: Final = tomllib.loads((ROOT / _DATA_FILE).read_text())
_SOURCES: Final = ("quorumseal", "auditor", "coordinator", "signer_agent", "verifier_go/internal")
_CODE: Final = r"[a-z_]{2,}\.[a-z][a-z0-9_]+"
_AREAS: Final = {prefix: area for area in _DATA["areas"] for prefix in area["prefixes"].split()}


def find_codes(root: Path) -> tuple[dict[str, str], dict[str, list[str]]]:
    """Return a file that uses each code, and the entries of the codes whose messages are all literal text."""
    codes: dict[str, str] = {}
    messages: dict[str, list[str]] = defaultdict(list)
    for file in sorted(file for source in _SOURCES for file in (root / source).rglob("*")):
        name = str(file.relative_to(root))
        found = []
        if file.suffix in (".go", ".js") and not file.stem.endswith("_test"):
            found = re.findall(f"[\"']({_CODE})[\"']", file.read_text())
        elif file.suffix == ".py":
            for node in ast.walk(ast.parse(file.read_bytes())):
                found += _find_codes_in(node, name)
                match node:
                    case ast.Call(func=ast.Name("UserFacingError"), args=[ast.Constant(str(code)), text, *_]):
                        is_literal = isinstance(text, ast.Constant)
                        messages[code].append(_describe(ast.literal_eval(text)) if is_literal else "")
        codes |= {code: name for code in found if not re.search(_DATA["not_codes"], code, re.VERBOSE)}
    return codes, {code: texts for code, texts in messages.items() if all(texts)}


def _find_codes_in(node: ast.AST, file: str) -> list[str]:
    """Return the codes that a node spells out. Exit if it builds a code, which could not be listed."""
    if isinstance(node, ast.Constant):
        return re.findall(f"^{_CODE}$", str(node.value))
    built: ast.expr
    match node:
        case ast.Call(func=ast.Name("QuorumsealError" | "UserFacingError"), args=[built, *_]):
            pass
        case ast.Call(func=ast.Name("require"), args=[_, built, *_]):
            pass
        case ast.JoinedStr([ast.Constant(str(start)), _]) if start.endswith(".") and start[:-1] in _AREAS:
            built = node
        case _:
            return []
    if not isinstance(built, ast.JoinedStr | ast.BinOp) and ".format(" not in ast.unparse(built):
        return []
    sys.exit(f"{file} builds error codes with {ast.unparse(built)}. Write each code as a literal string.")


def _describe(reason: str) -> str:
    """Turn a reason into a Markdown sentence. Raise ``KeyError`` if a placeholder has no general wording."""
    reason = reason.format_map(_DATA["placeholders"])
    return f"{mark_code(reason[:1].upper() + reason[1:])}."


def _describe_rows(code: str) -> list[str]:
    """Return the sentences for a code from the message tables, with one sentence for each cause."""
    by_cause: dict[str, str] = {}
    for key, reason, *_ in member_messages.EXPLANATIONS:
        if key.split()[0] == code:
            with suppress(KeyError):  # A row with fewer placeholders usually follows.
                by_cause[key] = _describe(reason)
    verifying = []
    for key, reason, _ in consumer_messages.EXPLANATIONS:
        if key == code:
            with suppress(KeyError):
                verifying.append(_describe(re.sub("^(it|its) ", _name_the_release, reason)))
    if by_cause and verifying:
        return [*by_cause.values(), f"**When you verify a release:** {verifying[-1]}"]
    return [*by_cause.values(), *verifying]


def _name_the_release(pronoun: re.Match[str]) -> str:
    return "the release " if pronoun[1] == "it" else "the release's "


def collect_entries(root: Path) -> dict[str, list[str]]:
    """Return the paragraphs for each code. Exit with instructions if the codes and the entries differ."""
    codes, literal = find_codes(root)
    entries = {}
    problems = []
    for code, file in sorted(codes.items()):
        written = _DATA["codes"].get(code, "").splitlines()
        entries[code] = written or _describe_rows(code) or list(dict.fromkeys(literal.get(code, ())))
        if not entries[code]:
            problems.append(
                f"{code} ({file}) has no entry. Under [codes], add "
                f'"{code}" = "What it means." '
                "If the string is not an error code, add it to not_codes."
            )
        if code.split(".")[0] not in _AREAS:
            problems.append(f"{code} ({file}) is in no section. Add its prefix to one of the [[areas]].")
    documented = {*_DATA["codes"], *" ".join(_DATA["guides"].values()).split()}
    problems += (f"{code} is no longer in the source. Remove it." for code in sorted(documented - set(codes)))
    if problems:
        sys.exit("\n* ".join([f"Edit {_DATA_FILE}, and then run scripts/generate:", *problems]))
    return entries


def write_page(entries: dict[str, list[str]]) -> Iterator[str]:
    """Yield the page's paragraphs."""
    yield _DATA["introduction"].strip()
    rows = (f"| {code.value} | {EXIT_MEANINGS[code]} |" for code in ExitCode)
    yield "\n".join(["## Exit codes\n\n| Exit code | Meaning |\n|---|---|", *rows])
    for area in _DATA["areas"]:
        yield from (f"## {area['title']}", wrap(area["about"]))
        for code in (code for code in entries if _AREAS[code.split(".")[0]] is area):
            yield from (f"### `{code}`", *map(wrap, entries[code]))
            notes = [
                f"See [{title}](../{path}.md)."
                for guide, codes in _DATA["guides"].items()
                for path, _, title in [guide.partition(" ")]
                if code in codes.split()
            ]
            if exit_code_of(code) is not ExitCode.REFUSED and not code.startswith("usage."):
                notes.insert(0, f"The exit code is {exit_code_of(code).value}.")
            yield from filter(None, ["\n".join(notes)])


if __name__ == "__main__":
    print("\n\n".join(write_page(collect_entries(ROOT))))
