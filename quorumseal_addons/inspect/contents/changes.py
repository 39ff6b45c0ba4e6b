# SPDX-License-Identifier: Apache-2.0
"""What is new in an artifact since the release before, worst first."""

import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping
from posixpath import dirname
from typing import Final

from quorumseal.frozen import Frozen, replace
from quorumseal.record.findings import Finding
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import count_text, size_text
from quorumseal_addons.inspect.contents.inventory import (
    USUAL_DIRECTORY_MODE,
    ArchiveFormat,
    ContainedFile,
    Inventory,
)
from quorumseal_addons.inspect.contents.source_files import SourceFiles, compare_with_source
from quorumseal_addons.inspect.findings import alarm, fact, warning
from quorumseal_addons.inspect.formats.source_code import MAX_READABLE_LINE_BYTES, is_code
from quorumseal_addons.inspect.installers import containers, debian, java, npm, python
from quorumseal_addons.inspect.installers.execution_hooks import (
    AT_INSTALLATION,
    ExecutionHook,
    drop_numbers,
    find_new_lines,
)


class _Comparison(Frozen):
    """Two inventories, and the file of the older one for each file of the newer one."""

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
    """Return what is new, worst first.  Without ``old`` everything is new: an attacker may have removed it.

    ``packages_with_scripts`` run a command where they are installed, as a lock file says.
    """
    both = _compare(old or Inventory(format=new.format), new)
    both = replace(both, source=source, packages_with_scripts=packages_with_scripts, has_baseline=bool(old))
    return tuple(
        sorted((found for rule in _RULES for found in rule(both)), key=lambda finding: finding.mark.rank)
    )


def _compare(old: Inventory, new: Inventory) -> _Comparison:
    """Find the older file for each newer one; builds put hashes into names, such as ``index-1f0c2a7b.js``."""
    before = {name: old.files[name] for name in new.files if name in old.files}
    renamed = defaultdict[str, list[ContainedFile]](list)
    for name, file in old.files.items():
        if name not in before:
            renamed[drop_numbers(name)].append(file)
    for name in new.files:
        if name not in before and (others := renamed[drop_numbers(name)]):
            before[name] = others.pop()
    return _Comparison(old=old, new=new, before=before)


def _find_hidden(both: _Comparison) -> Iterator[Finding]:
    """Yield what keeps people from seeing what an artifact does."""
    new = both.new
    if new.incomplete:
        yield alarm("unreadable", f"It could not be read to its end: {new.incomplete}")
    if both.old.incomplete:
        yield alarm(
            "baseline-unreadable", f"The release before could not be read to its end: {both.old.incomplete}"
        )
    unread = (*new.unread, *npm.find_unreadable_manifests(new))
    for code, text, names in (
        ("unread-files", "These files decide what runs, and could not be read", unread),
        ("writes-outside", "Unpacked, it writes files outside its own directory", new.outside),
        (
            "follows-old-link",
            "An upgrade follows these links of the previous release, and writes files where they lead",
            tuple(debian.list_followed_links(both.old, new)),
        ),
        ("hidden-names", "Names of files have characters that no screen shows", new.misleading),
        (
            "duplicate-names",
            "Two files have one name, and installers differ in which they take",
            new.duplicates,
        ),
    ):
        if names:
            yield alarm(code, text, names)


def _find_moved_top_directory(both: _Comparison) -> Iterator[Finding]:
    """Report the move that the names of the files leave out.  A new version number is normal."""
    old, new = both.old.top_directory, both.new.top_directory
    if both.old.files and not both.new.incomplete and drop_numbers(old) != drop_numbers(new):
        move = f"{old or '(none)'} -> {new or '(none)'}"
        yield warning("top-directory", "The top-level directory has changed, so every file has moved", [move])


def _find_npm_settings(both: _Comparison) -> Iterator[Finding]:
    """Report the settings in package.json that npm acts on, other than scripts, commands and dependencies."""
    settings = sorted(npm.list_publish_settings(both.new) - npm.list_publish_settings(both.old))
    if unusual := [setting for setting in settings if not npm.is_routine_publish_setting(setting)]:
        text = "Its package.json reconfigures npm publish, which can send the token or the package elsewhere"
        yield alarm("publish-config", text, unusual)
    if routine := [setting for setting in settings if setting not in unusual]:
        yield fact("publish-settings", "Its package.json has new settings for npm publish", routine)
    old_name, new_name = npm.find_package_name(both.old), npm.find_package_name(both.new)
    if old_name and new_name and old_name != new_name:
        yield alarm(
            "package-name", "npm would publish it as a different package", [f"{old_name} -> {new_name}"]
        )
    old, new = npm.list_install_settings(both.old), npm.list_install_settings(both.new)
    if changed := sorted(new - old) or [f"no longer {setting}" for setting in sorted(old - new)]:
        describe = warning if both.has_baseline else fact
        yield describe("npm-settings", "Its package.json changes how npm installs it", changed)


def _find_hidden_text(both: _Comparison) -> Iterator[Finding]:
    hidden = _names_where(both, lambda name, file: file.has_hidden_text and is_code(name))
    if hidden:
        yield alarm("hidden-text", "Code now has characters that no screen shows", hidden)


def _names_where(both: _Comparison, has: Callable[[str, ContainedFile], bool]) -> list[str]:
    """Return the files that have a property which they, or those that they replace, did not have before."""
    had = {name for name, file in both.old.files.items() if has(name, file)}
    had_without_numbers = set(map(drop_numbers, had))
    return [
        name
        for name, file in both.new.files.items()
        if has(name, file)
        and name not in had
        and (name in both.old.files or drop_numbers(name) not in had_without_numbers)
    ]


def find_autostarts(inventory: Inventory) -> dict[str, ExecutionHook]:
    """Return all that an artifact makes run by itself, by where that is written."""
    kinds = (npm, python, java, debian, containers)
    return {autostart.place: autostart for kind in kinds for autostart in kind.find_autostarts(inventory)}


def _find_new_autostarts(both: _Comparison) -> Iterator[Finding]:
    old, new = find_autostarts(both.old), find_autostarts(both.new)
    found = defaultdict[Finding, list[str]](list)
    for place, hook in new.items():
        before = old.get(place)
        if before is None:
            found[_describe_autostart(hook)].append(hook.shown)
            continue
        if before.command != hook.command:
            found[warning("other-command", f"It now runs something else {hook.when}")].append(hook.shown)
        if lines := find_new_lines(before.script, hook.script):
            changed = warning("changed-script", f"What runs {hook.when} has changed")
            found[changed] += [f"{place}: {line}" for line in lines]
        elif place in both.changed:
            found[fact("touched-script", f"What runs {hook.when} has changed a little")].append(place)
        named = [name for name in _find_files_run(hook, both.new) if is_code(name) or not hook.is_on_request]
        files = [name for name in named if _is_other_text(both, name)]
        if files:
            found[warning("changed-run-file", f"A file that runs {hook.when} is new or has changed")] += files
    for finding in sorted(found, key=lambda finding: AT_INSTALLATION not in finding.says):
        yield replace(finding, quotes=tuple(found[finding]))


def _describe_autostart(new: ExecutionHook) -> Finding:
    if new.is_on_request:
        return warning("plug-in", f"It can now run {new.when}")
    code = "install-script" if "install" in new.when else "autostart"
    return alarm(code, f"It now runs something by itself {new.when}")


_COMMAND_DIRECTORIES: Final = ("usr/local/sbin", "usr/local/bin", "usr/sbin", "usr/bin", "sbin", "bin")


def _find_files_run(autostart: ExecutionHook, inventory: Inventory) -> Iterator[str]:
    """Yield the files of the artifact that a command names, as Node.js and shells find them."""
    for word in dict.fromkeys(re.findall(r"[\w@./-]+", f"{autostart.command}\n{autostart.script}")):
        path = word.removeprefix("./").strip("/")
        is_command = inventory.format is ArchiveFormat.IMAGE and word in autostart.command.split()
        places = _COMMAND_DIRECTORIES if is_command else ()
        for name in (
            path,
            f"{path}.js",
            f"{path}/index.js",
            *(f"{directory}/{path}" for directory in places),
        ):
            if name in inventory.files:
                yield name


def _is_other_text(both: _Comparison, name: str) -> bool:
    """Return whether a file is new or has changed; programs do so in each release.

    So does what an image is made for, such as its ``main.py``; a shell script only prepares that.
    """
    old, new = both.old.files.get(name), both.new.files[name]
    is_product = both.new.format is ArchiveFormat.IMAGE and is_code(name) and not name.endswith("sh")
    return old is None or (old.digest != new.digest and not new.is_program and not is_product)


def find_needed_packages(inventory: Inventory) -> dict[str, str]:
    """Return the packages that are fetched or unpacked with an artifact, and which version or address."""
    return dict(_list_needed_packages(inventory))


def _list_needed_packages(inventory: Inventory) -> Iterator[tuple[str, str]]:
    """Yield every mention of a package: a harmless one must not hide an address."""
    yield from npm.list_needed_packages(inventory)
    for kind in (python, java, debian):
        yield from kind.find_needed_packages(inventory).items()


_ADDRESS: Final = re.compile(r"\s*(?:(?:@\s*)?(?!npm:)\w[\w+.@-]*:|[^()\s]*/)", re.IGNORECASE)
"""A URL, a repository or a directory: a version has no slash or colon, and Debian's is in brackets."""


def _find_new_packages(both: _Comparison) -> Iterator[Finding]:
    old, new = find_needed_packages(both.old), find_needed_packages(both.new)
    known = set(_list_needed_packages(both.old))
    elsewhere = {
        name: version
        for name, version in _list_needed_packages(both.new)
        if _ADDRESS.match(version) and (name, version) not in known
    }
    shown = {name: f"{name} {version}".strip() for name, version in (new | elsewhere).items()}
    scopes = {name.partition("/")[0] for name in npm.find_parts(both.old)}
    parts = {name for name in npm.find_parts(both.new) if name.partition("/")[0] in scopes}
    added = [name for name in new if name not in old and name not in elsewhere and name not in parts]
    before, now = npm.find_registry(both.old), npm.find_registry(both.new)
    if now not in ("", before):
        describe = alarm if before else warning
        yield describe("other-registry", "Its lock file now has npm fetch packages from here", [now])
    if elsewhere:
        text = "It fetches a package from an address instead of the registry"
        yield alarm("package-address", text, [shown[name] for name in elsewhere])
    if names := [shown[name] for name in added if name in both.packages_with_scripts]:
        text = "It now needs a package that runs a command on every computer that installs it"
        yield alarm("package-script", text, names)
    if names := [shown[name] for name in added if name not in both.packages_with_scripts]:
        yield warning("new-package", "It now needs a package that it did not need before", names)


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
        (
            "foreign-build-file",
            "A new file runs when it is built, and is not in the source repository",
            in_build,
        ),
        ("differs-from-source", "Code is not what the source repository has under that name", different),
        ("not-in-source", "New code is not in the source repository", code),
    ):
        if names:
            yield warning(kind, text, names)
    others = found.as_before + len(found.missing) + len(found.different) - len(in_build + code + different)
    if others:
        text = f"{count_text(others, 'other file')} made by the build, not in the source repository"
        yield fact("built-files", text)


def _find_rights(both: _Comparison) -> Iterator[Finding]:
    had = {name for name, file in both.old.files.items() if file.is_set_uid}
    if names := [name for name, file in both.new.files.items() if file.is_set_uid and name not in had]:
        text = "Any user of the computer can now run these programs as their owner, often the administrator"
        yield alarm("set-uid", text, names)
    if _now_runs_as_root(both):
        before = (both.old.settings.get("User", ""),) if both.has_baseline else ()
        text = "It now runs as root; before, as" if before else "It runs as root"
        yield alarm("runs-as-root", text, before)


def _now_runs_as_root(both: _Comparison) -> bool:
    if (
        both.new.format is not ArchiveFormat.IMAGE or both.new.incomplete
    ):  # of a damaged one, the user is not known
        return False
    return containers.is_root(both.new) and not (both.has_baseline and containers.is_root(both.old))


def _find_unreadable_code(both: _Comparison) -> Iterator[Finding]:
    """Yield code that people could read before, and new code unlike the rest."""

    def is_unreadable(name: str, file: ContainedFile) -> bool:
        return file.longest_line > MAX_READABLE_LINE_BYTES and is_code(name)

    names = _names_where(both, is_unreadable)
    if added_lines := [name for name in both.changed if _has_got_long_line(both, name) and is_code(name)]:
        text = "Readable code got a line that is too long to read"
        yield alarm("long-line", text, added_lines)
    had_some = any(is_unreadable(name, file) for name, file in both.old.files.items())
    others = [name for name in names if name not in added_lines and (name in both.before or not had_some)]
    if others:
        text = "Code has lines that are too long to read"
        yield warning("minified", text, others)


def _has_got_long_line(both: _Comparison, name: str) -> bool:
    """Return whether a line is new that is far too long, while the rest is about as long as before.

    Minified code has no rest.
    """
    old, new = both.old.files.get(name), both.new.files[name]
    if old is None or new.longest_line <= max(MAX_READABLE_LINE_BYTES, 4 * old.longest_line):
        return False
    return new.size - new.longest_line > old.size // 2


_PACKED: Final = re.compile(r"\.(?:jar|war|whl|egg|tgz|tar\.\w+|deb|rpm|nupkg|gem|asar|phar|pyc|pyo)$")


def _is_closed(name: str, file: ContainedFile) -> bool:
    return file.is_program or _PACKED.search(name) is not None


def _find_programs(both: _Comparison) -> Iterator[Finding]:
    if names := _names_where(both, _is_closed):
        had_some = any(_is_closed(name, file) for name, file in both.old.files.items())
        describe = fact if had_some else warning
        yield describe("new-program", "New programs that people can't read", names)


def _find_commands(inventory: Inventory) -> set[str]:
    return set[str]().union(*(kind.find_commands(inventory) for kind in (npm, python, debian)))


def _find_new_places(both: _Comparison) -> Iterator[Finding]:
    """Yield what an installation puts beside other packages."""
    for code, text, find in (
        ("new-module", "It now installs a module beside those of other packages", python.find_top_modules),
        ("new-command", "It now installs a command", _find_commands),
        ("overwrites", "It can now overwrite files of other packages", debian.find_replaced_packages),
    ):
        if names := sorted(find(both.new) - find(both.old)):
            yield warning(code, text, names)


def _find_new_settings(both: _Comparison) -> Iterator[Finding]:
    known = {tuple(map(drop_numbers, setting)) for setting in containers.find_settings(both.old)}
    if not both.has_baseline:  # Every image has a platform, so only a change of platform is unusual.
        known.add(("setting", "Platform", drop_numbers(both.new.settings.get("Platform", ""))))
    added = [
        item for item in containers.find_settings(both.new) if tuple(map(drop_numbers, item)) not in known
    ]
    names = [f"{name}: {value}" for _, name, value in added]
    old_user, user = (inventory.settings.get("User", "") for inventory in (both.old, both.new))
    # Another name or number can also mean root, and another group can own the image's programs.
    if both.has_baseline and user not in ("", old_user) and not _now_runs_as_root(both):
        names.insert(0, f"User: {user}")
    if names:
        yield warning("other-settings", "It starts with other settings", names)
    if not both.new.incomplete and (changed := containers.list_changed_settings(both.old, both.new)):
        yield fact("settings", "These settings of the image are new or have changed", changed)


def _find_image_permissions(both: _Comparison) -> Iterator[Finding]:
    """List new permissions and owners in an image, because an image in a registry has no diff."""
    old, new = both.old, both.new
    if new.format is not ArchiveFormat.IMAGE or new.incomplete:
        return
    modes = [
        (
            f"{name}/",
            old.directories.get(name, USUAL_DIRECTORY_MODE),
            new.directories.get(name, USUAL_DIRECTORY_MODE),
        )
        for name in sorted(new.directories.keys() | (old.directories.keys() & set(map(dirname, new.files))))
    ]
    modes += [
        (name, old.files[name].mode, file.mode) for name, file in new.files.items() if name in old.files
    ]
    if changed := [f"{name}: {now} (was {before})" for name, before, now in modes if now != before]:
        yield fact("permissions", "These files and directories have other permissions or owners", changed)


def _find_addresses(both: _Comparison) -> Iterator[Finding]:
    if names := sorted(both.new.addresses - both.old.addresses):
        text = "Its code names an address that it did not name before"
        yield warning("new-address", text, names)


def _find_new_abilities(both: _Comparison) -> Iterator[Finding]:
    if names := sorted(both.new.abilities - both.old.abilities):
        text = "Its code can do something new"
        yield warning("new-ability", text, names)
    first = npm.find_first_files(both.new) - npm.find_first_files(both.old)
    if names := sorted(name for name in first if name in both.new.files and name not in both.before):
        text = "Programs that use it now run a new file"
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
        text = "Code is more than three times as large as before"
        yield warning("grown-code", text, grown)
    old, new = _total(both.old), _total(both.new)
    if both.has_baseline and new > 2 * old + 100_000:
        text = f"It is {new / max(old, 1):.0f} times as large as before"
        yield warning("grown", text)


def _total(inventory: Inventory) -> int:
    return sum(file.size for file in inventory.files.values())


def _count(both: _Comparison) -> Iterator[Finding]:
    # These counts use exact names, because a file that is renamed from a1.js to a2.js has moved.
    old, new = both.old.files, both.new.files
    kept = old.keys() & new.keys()
    changed = sum(not old[name].is_installed_like(new[name]) for name in kept)
    count = count_text(len(both.new.files), "file")
    files = f"{count}: {changed} changed, {len(new) - len(kept)} new, {len(old) - len(kept)} gone"
    sizes = f"{size_text(_total(both.new))} (was {size_text(_total(both.old))})"
    yield fact("files", f"{files}; {sizes}")
    closed = [
        name
        for name in both.changed + both.added
        if _is_closed(name, both.new.files[name])
        or (both.new.format is ArchiveFormat.FILE and not is_code(name))
    ]
    if closed:
        text = "New or changed, and not looked into"
        yield Finding(code="not-looked-into", mark=Severity.UNKNOWN, says=text, quotes=tuple(closed))


_RULES: Final[tuple[Callable[[_Comparison], Iterator[Finding]], ...]] = (
    _find_hidden,
    _find_hidden_text,
    _find_new_autostarts,
    _find_new_packages,
    _find_differences_from_source,
    _find_unreadable_code,
    _find_rights,
    _find_programs,
    _find_new_places,
    _find_npm_settings,
    _find_moved_top_directory,
    _find_growth,
    _find_new_settings,
    _find_image_permissions,
    _find_new_abilities,
    _find_addresses,
    _count,
)
"""In this order; of one mark, the earlier matters more."""
