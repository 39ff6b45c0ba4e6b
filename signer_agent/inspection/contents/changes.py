# SPDX-License-Identifier: Apache-2.0
"""The rules that compare an artifact with its previous version and report signs of a supply-chain attack.

Each rule is a function that takes a ``_Comparison`` and yields findings. ``_RULES`` lists them all. The rules
look for what is new, such as an install script or a dependency, so that ordinary releases cause few warnings.
The rules parse untrusted text, so callers run them through ``sandboxed_reader.compare_inventories``.
"""

import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping
from typing import Final

from quorumseal.frozen import Frozen, replace
from quorumseal.record.finding_types import Finding, critical, fact, unchecked, warning
from quorumseal.terminal.formatting import count_text, size_text
from signer_agent.inspection.contents.source_files import SourceFiles, compare_with_source
from signer_agent.inspection.formats.source_code import MAX_READABLE_LINE_BYTES, is_code
from signer_agent.inspection.installers import debian, java, npm, python
from signer_agent.inspection.installers.execution_hooks import (
    AT_INSTALLATION,
    ExecutionHook,
    drop_numbers,
    find_new_lines,
)
from signer_agent.inspection.inventory import (
    ArchiveFormat,
    ContainedFile,
    Inventory,
)


class _Comparison(Frozen):
    """The input of every rule. ``before`` maps a file name in ``new`` to the matching file in ``old``."""

    old: Inventory
    new: Inventory
    before: Mapping[str, ContainedFile]
    packages_with_scripts: Collection[str] = ()
    source: SourceFiles | None = None
    has_baseline: bool = True

    @property
    def added(self) -> list[str]:
        return [name for name in self.new.files if name not in self.before]

    @property
    def changed(self) -> list[str]:
        return [name for name, old in self.before.items() if old.digest != self.new.files[name].digest]


def find_changes(
    old: Inventory | None,
    new: Inventory,
    *,
    source: SourceFiles | None = None,
    packages_with_scripts: Collection[str] = (),
) -> tuple[Finding, ...]:
    """Compare two inventories and return the findings, most severe first.

    Args:
        old: The previous version of the artifact. If it is None, all contents are treated as new, so that an
            attacker gains nothing by making the previous version unavailable.
        new: The artifact under review.
        source: The files in the source repository, if the artifact should be compared with them too.
        packages_with_scripts: The dependencies that have an install script, according to a lock file.
    """
    both = _compare(old or Inventory(format=new.format), new)
    both = replace(both, source=source, packages_with_scripts=packages_with_scripts, has_baseline=bool(old))
    findings = (finding for rule in _RULES for finding in rule(both))
    return tuple(sorted(findings, key=lambda finding: finding.severity.rank))


def _compare(old: Inventory, new: Inventory) -> _Comparison:
    """Match new files with old ones, ignoring hashes and numbers in names such as ``index-1f0c2a7b.js``."""
    before = {name: old.files[name] for name in new.files if name in old.files}
    renamed = defaultdict[str, list[ContainedFile]](list)
    for name, file in old.files.items():
        if name not in before:
            renamed[drop_numbers(name)].append(file)
    for name in new.files:
        if name not in before and (others := renamed[drop_numbers(name)]):
            before[name] = others.pop()
    return _Comparison(old=old, new=new, before=before)


def _find_inspection_gaps(both: _Comparison) -> Iterator[Finding]:
    """Report anything that prevents an approver from seeing what an artifact installs."""
    new = both.new
    if new.incomplete:
        yield critical("unreadable", f"Cannot fully inspect the artifact: {new.incomplete}")
    if both.old.incomplete:
        yield critical(
            "baseline-unreadable", f"Cannot fully inspect the previous release: {both.old.incomplete}"
        )
    unread = (*new.unread, *npm.find_unreadable_manifests(new), *python.find_unreadable_manifests(new))
    for code, text, names in (
        ("unread-files", "Unreadable files that control which code runs automatically", unread),
        (
            "writes-outside",
            "Paths that lead outside the directory where the archive is unpacked",
            new.outside,
        ),
        (
            "follows-old-link",
            "An upgrade follows these symbolic links from the previous release and writes to their targets",
            tuple(debian.list_followed_links(both.old, new)),
        ),
        ("hidden-names", "File names that contain invisible characters", new.misleading),
        ("duplicate-names", "Duplicate file names, so installers may keep different files", new.duplicates),
    ):
        if names:
            yield critical(code, text, names)


def _find_moved_top_directory(both: _Comparison) -> Iterator[Finding]:
    """Report a renamed top-level directory, which inventory names omit. A new version number is ignored."""
    old, new = both.old.top_directory, both.new.top_directory
    if both.old.files and not both.new.incomplete and drop_numbers(old) != drop_numbers(new):
        move = f"{old or '(none)'} -> {new or '(none)'}"
        yield warning("top-directory", "The top-level directory has changed, so every file has moved", [move])


def _find_npm_settings(both: _Comparison) -> Iterator[Finding]:
    """Report the settings in package.json that npm acts on, except scripts, commands, and dependencies."""
    settings = sorted(npm.list_publish_settings(both.new) - npm.list_publish_settings(both.old))
    if unusual := [setting for setting in settings if not npm.is_routine_publish_setting(setting)]:
        text = "New settings in package.json could make npm publish send the token or the package elsewhere"
        yield critical("publish-config", text, unusual)
    if routine := sorted({*settings} - {*unusual} - npm.list_install_settings(both.new)):
        yield fact("publish-settings", "New settings for npm publish in package.json", routine)
    if publication := npm.describe_publication(both.new):
        yield fact(npm.PUBLICATION, "npm would publish the package with this name and version", publication)
        if git := [name for name in both.new.files if ".git" in re.split(r"[/\\]", name.lower())]:
            yield critical("npm-git", "Git metadata can make npm publish a local file, such as a token", git)
    old_name, new_name = npm.find_package_name(both.old), npm.find_package_name(both.new)
    if old_name and new_name and old_name != new_name:
        yield critical("package-name", "The npm package name has changed", [f"{old_name} -> {new_name}"])
    old, new = npm.list_install_settings(both.old), npm.list_install_settings(both.new)
    if changed := sorted(new - old) or [f"no longer {setting}" for setting in sorted(old - new)]:
        describe = warning if both.has_baseline else fact
        yield describe("npm-settings", "Changed npm installation settings in package.json", changed)


def _find_hidden_text(both: _Comparison) -> Iterator[Finding]:
    hidden = _names_where(both, lambda name, file: file.has_hidden_text and is_code(name))
    if hidden:
        yield critical(
            "hidden-text", "Code now contains invisible characters that can hide what it does", hidden
        )


def _names_where(both: _Comparison, has: Callable[[str, ContainedFile], bool]) -> list[str]:
    """Return the names of the files for which ``has`` is true now but was not in the previous release."""
    had = {name for name, file in both.old.files.items() if has(name, file)}
    had_without_numbers = set(map(drop_numbers, had))
    return [
        name
        for name, file in both.new.files.items()
        if has(name, file)
        and name not in had
        and (name in both.old.files or drop_numbers(name) not in had_without_numbers)
    ]


def find_execution_hooks(inventory: Inventory) -> dict[str, ExecutionHook]:
    """Return everything in an artifact that runs code automatically, keyed by where it is declared."""
    kinds = (npm, python, java, debian)
    return {hook.place: hook for kind in kinds for hook in kind.find_execution_hooks(inventory)}


def _find_changed_hooks(both: _Comparison) -> Iterator[Finding]:
    """Report execution hooks that are new, and existing hooks whose command, script, or files changed."""
    old, new = find_execution_hooks(both.old), find_execution_hooks(both.new)
    found = defaultdict[Finding, list[str]](list)
    for place, hook in new.items():
        before = old.get(place)
        if before is None:
            found[_describe_new_hook(hook)].append(hook.shown)
            continue
        if before.command != hook.command:
            found[warning("other-command", f"Changed command that runs {hook.when}")].append(hook.shown)
        if lines := find_new_lines(before.script, hook.script):
            changed = warning("changed-script", f"New lines in a script that runs {hook.when}")
            found[changed] += [f"{place}: {line}" for line in lines]
        elif place in both.changed:
            found[fact("touched-script", f"Minor changes to a script that runs {hook.when}")].append(place)
        named = [name for name in _find_files_run(hook, both.new) if is_code(name) or not hook.is_on_request]
        files = [name for name in named if _has_notable_change(both, name)]
        if files:
            found[warning("changed-run-file", f"New or changed files that run {hook.when}")] += files
    for finding in sorted(found, key=lambda finding: AT_INSTALLATION not in finding.message):
        yield replace(finding, details=tuple(found[finding]))


def _describe_new_hook(new: ExecutionHook) -> Finding:
    if new.is_on_request:
        return warning("plug-in", f"New code that can run {new.when}")
    code = "install-script" if new.is_install_script else "autostart"
    return critical(code, f"New code that runs automatically {new.when}")


def _find_files_run(hook: ExecutionHook, inventory: Inventory) -> Iterator[str]:
    """Yield the files in the artifact that a hook mentions, resolving names as Node.js does."""
    for word in dict.fromkeys(re.findall(r"[\w@./-]+", f"{hook.command}\n{hook.script}")):
        path = word.removeprefix("./").strip("/")
        for name in (path, f"{path}.js", f"{path}/index.js"):
            if name in inventory.files:
                yield name


def _has_notable_change(both: _Comparison, name: str) -> bool:
    """Return whether a file that a hook runs is new, or has changed in a way that deserves a warning.

    Changes to compiled programs are ignored, because they occur in every release.
    """
    old, new = both.old.files.get(name), both.new.files[name]
    return old is None or (old.digest != new.digest and not new.is_program)


def find_dependencies(inventory: Inventory) -> dict[str, str]:
    """Return the dependencies that are downloaded or bundled with an artifact, with their version or URL."""
    return dict(_list_dependencies(inventory))


def _list_dependencies(inventory: Inventory) -> Iterator[tuple[str, str]]:
    """Yield every declaration of a dependency, so that a harmless duplicate cannot hide one with a URL."""
    yield from npm.list_dependencies(inventory)
    for kind in (python, java, debian):
        yield from kind.find_dependencies(inventory).items()


_ADDRESS: Final = re.compile(r"\s*(?:(?:@\s*)?(?!npm:)\w[\w+.@-]*:|[^()\s]*/)", re.IGNORECASE)
"""Matches a URL, a Git repository, or a directory in place of a version. A version has no slash or colon,
except in Debian, where it is in parentheses."""


def _find_new_packages(both: _Comparison) -> Iterator[Finding]:
    old, new = find_dependencies(both.old), find_dependencies(both.new)
    known = set(_list_dependencies(both.old))
    unknown = (dependency for dependency in _list_dependencies(both.new) if dependency not in known)
    from_url = {name: version for name, version in unknown if _ADDRESS.match(version)}
    shown = {name: f"{name} {version}".strip() for name, version in (new | from_url).items()}
    scopes = {name.partition("/")[0] for name in npm.find_platform_packages(both.old)}
    parts = {name for name in npm.find_platform_packages(both.new) if name.partition("/")[0] in scopes}
    added = [name for name in new if name not in old and name not in from_url and name not in parts]
    before, now = npm.find_registry(both.old), npm.find_registry(both.new)
    if now not in ("", before):
        describe = critical if before else warning
        yield describe("other-registry", "The lock file now downloads packages from this registry", [now])
    if from_url:
        text = "Dependencies that come from a URL or a path instead of the registry"
        yield critical("package-address", text, [shown[name] for name in from_url])
    if names := [shown[name] for name in added if name in both.packages_with_scripts]:
        text = "New dependencies that run an install script on every computer that installs them"
        yield critical("package-script", text, names)
    if names := [shown[name] for name in added if name not in both.packages_with_scripts]:
        yield warning("new-package", "New dependencies", names)


_BUILD_FILE: Final = re.compile(
    r"configure|Makefile.*|setup\.py|build\.rs|meson\.build|CMakeLists\.txt"
    r"|.+\.(?:m4|ac|am|cmake|mk|sh|gradle|targets|props)"
)


def _runs_in_build(name: str) -> bool:
    return _BUILD_FILE.fullmatch(name.rpartition("/")[2]) is not None


def _find_differences_from_source(both: _Comparison) -> Iterator[Finding]:
    if both.source is None:
        return
    found = compare_with_source(both.old, both.new, both.source)
    in_build = [name for name in found.missing if _runs_in_build(name)]
    code = [name for name in found.missing if is_code(name) and name not in in_build]
    different = [name for name in found.different if is_code(name) or _runs_in_build(name)]
    for kind, text, names in (
        ("foreign-build-file", "New build scripts that are not in the source repository", in_build),
        ("differs-from-source", "Code that differs from the same file in the source repository", different),
        ("not-in-source", "New code that is not in the source repository", code),
    ):
        if names:
            yield warning(kind, text, names)
    others = found.as_before + len(found.missing) + len(found.different) - len(in_build + code + different)
    if others:
        text = f"{count_text(others, 'other file')} not in the source repository, presumably build output"
        yield fact("built-files", text)


def _find_new_privileges(both: _Comparison) -> Iterator[Finding]:
    had = {name for name, file in both.old.files.items() if file.is_set_uid}
    if names := [name for name, file in both.new.files.items() if file.is_set_uid and name not in had]:
        text = "New setuid or similar programs, which give any user extra privileges, often those of root"
        yield critical("set-uid", text, names)


def _find_unreadable_code(both: _Comparison) -> Iterator[Finding]:
    """Report very long lines in code that was readable, and minified code in an artifact that had none."""

    def is_unreadable(name: str, file: ContainedFile) -> bool:
        return file.longest_line > MAX_READABLE_LINE_BYTES and is_code(name)

    names = _names_where(both, is_unreadable)
    if added_lines := [name for name in both.changed if _has_gained_long_line(both, name) and is_code(name)]:
        text = "Previously readable code now has a very long line, which may hide obfuscated code"
        yield critical("long-line", text, added_lines)
    had_some = any(is_unreadable(name, file) for name, file in both.old.files.items())
    others = [name for name in names if name not in added_lines and (name in both.before or not had_some)]
    if others:
        text = "Minified or obfuscated code, with lines that are too long to review"
        yield warning("minified", text, others)


def _has_gained_long_line(both: _Comparison, name: str) -> bool:
    """Return whether a file gained a very long line while much of its previous size is still in other lines.

    A new long line among ordinary lines suggests an injected payload. In a minified file, the long line is
    nearly the whole file.
    """
    old, new = both.old.files.get(name), both.new.files[name]
    if old is None or new.longest_line <= max(MAX_READABLE_LINE_BYTES, 4 * old.longest_line):
        return False
    return new.size - new.longest_line > old.size // 2


_PACKED: Final = re.compile(r"\.(?:jar|war|whl|egg|tgz|tar\.\w+|deb|rpm|nupkg|gem|asar|phar|pyc|pyo)$")


def _is_opaque(name: str, file: ContainedFile) -> bool:
    return file.is_program or _PACKED.search(name) is not None


def _find_programs(both: _Comparison) -> Iterator[Finding]:
    if names := _names_where(both, _is_opaque):
        had_some = any(_is_opaque(name, file) for name, file in both.old.files.items())
        describe = fact if had_some else warning
        yield describe(
            "new-program", "New binaries or nested archives, which cannot be reviewed as text", names
        )


def _find_commands(inventory: Inventory) -> set[str]:
    return set[str]().union(*(kind.find_commands(inventory) for kind in (npm, python, debian)))


def _find_new_installed_names(both: _Comparison) -> Iterator[Finding]:
    """Report new modules, commands, and ``Replaces`` entries, which can override other packages' files."""
    overwrites = "The package can now overwrite files of these packages"
    for code, text, find in (
        ("new-module", "New top-level module", python.find_top_modules),
        ("new-command", "New command installed by the package", _find_commands),
        ("overwrites", overwrites, debian.find_replaced_packages),
    ):
        if names := sorted(find(both.new) - find(both.old)):
            yield warning(code, text, names)


def _find_saved_image(both: _Comparison) -> Iterator[Finding]:
    """Say so if a container runtime may be able to load an image from a tar archive.

    All other rules apply too, so that an attacker gains nothing by disguising a package as an image.
    """
    is_flat_tar = both.new.format is ArchiveFormat.ARCHIVE and both.new.top_directory in ("", "./")
    has_index = both.new.files.keys() & {"oci-layout", "index.json", "manifest.json", "repositories"}
    # Docker's oldest format has no index, and only a directory for each layer.
    has_layer = any(re.fullmatch(r"([^/]+/)?layer\.tar", name) for name in both.new.files)
    if (is_flat_tar and has_index) or has_layer:
        text = "The archive may hold a container image, whose contents were not inspected"
        yield unchecked("saved-image", text)


def _find_addresses(both: _Comparison) -> Iterator[Finding]:
    if names := sorted(both.new.addresses - both.old.addresses):
        yield warning("new-address", "New network addresses in the code", names)


def _find_new_abilities(both: _Comparison) -> Iterator[Finding]:
    if names := sorted(both.new.abilities - both.old.abilities):
        yield warning("new-ability", "New capabilities in the code", names)
    first = npm.find_entry_points(both.new) - npm.find_entry_points(both.old)
    if names := sorted(name for name in first if name in both.new.files and name not in both.before):
        text = "New entry point, which runs when the package is imported or its command is used"
        yield warning("new-entry-point", text, names)


def _find_growth(both: _Comparison) -> Iterator[Finding]:
    grown = [
        f"{name}: {size_text(both.new.files[name].size)} (was {size_text(both.before[name].size)})"
        for name in both.changed
        if name in both.old.files
        and both.new.files[name].size > 3 * both.before[name].size + 50_000
        and is_code(name)
    ]
    if grown:
        text = "Code files that are more than three times as large as in the previous release"
        yield warning("grown-code", text, grown)
    old, new = _total(both.old), _total(both.new)
    if both.has_baseline and new > 2 * old + 100_000:
        text = f"The contents are {new / max(old, 1):.0f} times as large as in the previous release"
        yield warning("grown", text)


def _total(inventory: Inventory) -> int:
    return sum(file.size for file in inventory.files.values())


def _count(both: _Comparison) -> Iterator[Finding]:
    """Report the numbers of changed files, and list the changed files whose contents were not inspected."""
    # These counts use exact names, because a file that is renamed from a1.js to a2.js has moved.
    old, new = both.old.files, both.new.files
    common = old.keys() & new.keys()
    changed = sum(not old[name].is_installed_like(new[name]) for name in common)
    count = count_text(len(both.new.files), "file")
    files = f"{count} ({changed} changed, {len(new) - len(common)} added, {len(old) - len(common)} removed)"
    sizes = f"{size_text(_total(both.new))} (previously {size_text(_total(both.old))})"
    yield fact(
        "files", f"{files}, {sizes}" if both.has_baseline else f"{count}, {size_text(_total(both.new))}"
    )
    opaque = [
        name
        for name in both.changed + both.added
        if _is_opaque(name, both.new.files[name])
        or (both.new.format is ArchiveFormat.FILE and not is_code(name))
    ]
    if opaque:
        text = "New or changed files that were not inspected"
        yield unchecked("not-looked-into", text, tuple(opaque))


_RULES: Final[tuple[Callable[[_Comparison], Iterator[Finding]], ...]] = (
    _find_inspection_gaps,
    _find_hidden_text,
    _find_changed_hooks,
    _find_new_packages,
    _find_differences_from_source,
    _find_unreadable_code,
    _find_new_privileges,
    _find_programs,
    _find_new_installed_names,
    _find_npm_settings,
    _find_moved_top_directory,
    _find_growth,
    _find_saved_image,
    _find_new_abilities,
    _find_addresses,
    _count,
)
"""All rules, in order of importance. Findings of the same severity are shown in this order."""
