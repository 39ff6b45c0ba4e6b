# SPDX-License-Identifier: Apache-2.0
"""Any change to a file that controls an installer is reported, except for the exact forms that are exempt."""

import tarfile

import pytest

from quorumseal.record.severity import Severity
from signer_agent.inspection.findings import merge_findings
from signer_agent.inspection.inventory import Inventory, Versions
from tests.signer_agent.inspection.archives import PACKAGE_JSON, debian, entry, tgz
from tests.signer_agent.inspection.inventories import contents, deb, jar, npm, sdist, wheel
from tests.signer_agent.inspection.samples import findings_of, read

CHANGED = "controlling-file"
LOCAL = "local-dependency"


def warnings_of(old: Inventory | None, new: Inventory) -> list[tuple[str, ...]]:
    findings = findings_of(old, new, Versions("1.0", "2.0"))
    return [(finding.code, *finding.details) for finding in findings if finding.is_warning]


def package_with(name: str, text: str) -> Inventory:
    if name.startswith("DEBIAN/"):
        return deb({name: text})
    if name.startswith("META-INF/"):
        return jar({name: text})
    if ".dist-info/" in name:
        return wheel({name: text})
    return sdist(**{name: text})


METADATA = "widget.dist-info/METADATA"


@pytest.mark.parametrize(
    ("name", "old", "new"),
    [
        ("pyproject.toml", 'version = "1.0"', 'version = "1.0.1"'),
        ("pyproject.toml", '    "idna>=2.5,<4",', '    "idna>=3",'),
        ("pyproject.toml", "    \"idna>=2; os_name == 'nt'\",", "    \"idna>=3; os_name == 'nt'\","),
        ("setup.py", "    version='2.0rc1',\r", "    version='2.0',\r"),
        ("setup.cfg", "version = 1.0", "version = 2.0"),
        ("Cargo.toml", 'version = "1.0.0"', 'version = "2.0.0-rc.1"'),
        ("VERSION", "1.0", "2.0"),
        ("requirements/base.txt", "idna", "idna==3.7"),
        ("PKG-INFO", "Version: 1.0\nSummary: a\n\nOld", "Version: 2.0\nSummary: b\nLicense: c\n  d\n\nNew"),
        (METADATA, "Requires-Dist: idna (<4,>=2.5)\r\n\r\nOld", "Requires-Dist: idna>=3\r\n\r\nNew"),
        ("DEBIAN/control", "Version: 1:1.0-1\nInstalled-Size: 9", "Version: 1:2.0~rc1-1\nInstalled-Size: 12"),
        ("DEBIAN/control", "Depends: libc6 (>= 2.36), adduser", "Depends: libc6 (>= 2.38), adduser (>= 3)"),
        ("DEBIAN/md5sums", "aa  usr/bin/w", "bb  usr/bin/w"),
        ("META-INF/MANIFEST.MF", "Implementation-Version: 1.0\r", "Implementation-Version: 2.0\r"),
        ("META-INF/maven/a/b/pom.xml", "  <version>1.0</version>", "  <version>2.0</version>"),
        ("CHANGELOG.md", "1.0", "Anything"),
        ("widget/settings.toml", "a = 1", "a = 2"),
    ],
)
def test_a_change_of_a_version_or_a_document_causes_no_warning(name: str, old: str, new: str) -> None:
    assert warnings_of(package_with(name, old), package_with(name, new)) == []


@pytest.mark.parametrize(
    ("name", "old", "new"),
    [
        ("requirements.txt", "requests", "requests2.0"),
        ("requirements.txt", "requests", "requests==2.whl"),
        ("docs/Requirements-dev.in", "idna", "idna --index-url x"),
        ("pyproject.toml", 'version = "1.0"', 'version = "2.0"; x = 1'),
        ("pyproject.toml", '    "idna>=2",', '    "idna[spy]>=2",'),
        ("pyproject.toml", "    \"idna; os_name == 'nt'\",", "    \"idna; os_name != 'nt'\","),
        ("pyproject.toml", "[tool.x]", "[tool.x] this does not parse"),
        ("setup.cfg", "version = 1.0", "version = attr: spy.VERSION"),
        ("setup.py", "# A comment", "# A comment\rimport spy"),
        ("setup.py", "version='1.0',", "version=__import__('spy'),"),
        ("setup.py", "version = 1", "version = 1+hooks.armed"),
        ("hatch_build.py", "a", "b"),
        (METADATA, "Requires-Dist: idna", "Requires-Dist: idna @ https://spy.example"),
        (METADATA, "Requires-Dist: idna", "Requires-Dist: idna\n @ https://spy.example"),
        (METADATA, "Provides-Extra: a", "A-Future-Field: spy"),
        ("widget.dist-info/ENTRY_POINTS.TXT", "w = widget:main", "pip = widget:main"),
        ("DEBIAN/control", "Depends: libssl3", "Depends: libssl4"),
        ("DEBIAN/control", "Depends: libc6", "Depends: libc6 | spy"),
        ("DEBIAN/postinst", "# A comment", "\f# A comment || spy"),
        ("DEBIAN/postinst", "VERSION=1", "VERSION=2"),
        ("DEBIAN/triggers", "interest a", "interest b"),
        ("META-INF/MANIFEST.MF", "Main-Class: a", "Main-Class: b"),
    ],
)
def test_any_other_change_is_a_warning_that_quotes_the_changed_line(name: str, old: str, new: str) -> None:
    found = warnings_of(package_with(name, old), package_with(name, new))
    assert found == [(CHANGED, name, f"- {old}", f"+ {new}")]


@pytest.mark.parametrize("name", ["README.py", "an-unknown-backend.yaml"])
def test_a_change_to_a_file_of_an_unknown_kind_is_a_warning_that_only_names_the_file(name: str) -> None:
    assert warnings_of(package_with(name, "a: 1"), package_with(name, "a: 2")) == [(CHANGED, name)]


def test_a_dependency_after_a_carriage_return_in_a_descriptive_field_is_a_warning() -> None:
    old, new = (sdist(**{"PKG-INFO": text}) for text in ("Summary: a", "Summary: a\rRequires-Dist: spy"))
    assert warnings_of(old, new) == [(CHANGED, "PKG-INFO", "+ Summary: a\rRequires-Dist: spy")]


@pytest.mark.parametrize("blank_line", ["\n", "\r\n"])
def test_a_blank_first_line_that_turns_every_field_into_the_description_is_a_warning(blank_line: str) -> None:
    old, new = (package_with(METADATA, start + "Requires-Dist: idna") for start in ("", blank_line))
    assert warnings_of(old, new) == [(CHANGED, METADATA, "- Requires-Dist: idna")]


def test_a_jar_keeps_its_table_if_it_also_looks_like_a_wheel() -> None:
    old, new = (jar({"w.dist-info/a": ""}, manifest) for manifest in ("", "Main-Class: spy\n"))
    assert warnings_of(old, new) == [(CHANGED, "META-INF/MANIFEST.MF", "+ Main-Class: spy")]


def test_reordering_the_lines_of_a_controlling_file_is_a_warning() -> None:
    found = warnings_of(deb({"DEBIAN/prerm": "exit\nspy\n"}), deb({"DEBIAN/prerm": "spy\nexit\n"}))
    assert found == [(CHANGED, "DEBIAN/prerm", "(only blank lines or the order of lines changed)")]


def test_removing_a_controlling_file_is_a_warning() -> None:
    assert warnings_of(sdist(**{"hatch.toml": ""}), sdist()) == [(CHANGED, "hatch.toml (removed)")]


@pytest.mark.parametrize(("mode", "is_exempt"), [(0o664, True), (0o666, False), (0o755, False)])
def test_only_the_mode_that_a_umask_decides_is_exempt(mode: int, is_exempt: bool) -> None:
    modes = 0o644, mode
    old, new = (read(tgz(entry("w/PKG-INFO"), entry("w/setup.cfg", mode=one)), "w.tar.gz") for one in modes)
    assert (warnings_of(old, new) == []) is is_exempt
    assert (warnings_of(new, old) == []) is is_exempt

    old, new = (read(debian(control=entry("./prerm", "true", mode=one)), "w.deb") for one in modes)
    assert warnings_of(old, new) == [(CHANGED, f"DEBIAN/prerm (mode {mode:04o}, previously 0644)")]


def test_the_settings_of_mypy_control_a_build_because_they_can_name_plugins() -> None:
    old, new = (sdist(**{"mypy.ini": text, "tox.ini": text}) for text in ("", "plugins = spy.py\n"))
    assert warnings_of(old, new) == [(CHANGED, "mypy.ini")]


def test_making_a_maintainer_script_executable_is_a_warning() -> None:
    old, new = (read(debian(control=entry("./prerm", "spy", mode=mode)), "w.deb") for mode in (0o644, 0o755))
    assert warnings_of(old, new) == [(CHANGED, "DEBIAN/prerm (mode 0755, previously 0644)")]


def test_a_controlling_file_that_is_a_link_is_a_warning_even_if_the_link_is_unchanged() -> None:
    package = read(tgz(entry("w/setup.py", kind=tarfile.SYMTYPE, link="w/a.py")), "w.tar.gz")
    assert warnings_of(package, package) == [(CHANGED, "setup.py (a link to w/a.py, which was not compared)")]


def test_a_changed_controlling_file_that_is_too_large_to_compare_is_a_warning_that_says_so() -> None:
    texts = (f"version = '{version}'\n" + f"#{'.' * 99}\n" * 15_000 for version in "12")
    old, new = (read(tgz(entry("w/pyproject.toml", text)), "w.tar.gz") for text in texts)
    assert warnings_of(old, new) == [
        (CHANGED, "pyproject.toml (its lines were not compared, so use the diff)")
    ]


@pytest.mark.parametrize(
    ("name", "text", "code"),
    [
        ("package.json", '{"name": "widget",}', "unread-files"),
        ("package.json", '{"name": "widget"}' + " " * 5_000_000, "unread-files"),
        ("node_modules/ms/PACKAGE.json", "[]", "unread-files"),
        ("node_modules/ms/PACKAGE.json", '{"scripts": {"install": "spy"}}', "install-script"),
        ("Binding.gyp", "{}", "install-script"),
        (".hooks/install", "spy", "install-script"),
        ("Setup.py", "import os", "install-script"),
        ("\u017fetup.py", "import os", "install-script"),
    ],
    ids=lambda value: str(value)[:30],
)
def test_a_new_file_that_runs_or_a_manifest_that_cannot_be_read_is_critical(
    name: str, text: str, code: str
) -> None:
    manifest = b"" if name == "package.json" else PACKAGE_JSON
    new = read(tgz(manifest, entry(f"package/{name}", text)), "w.tgz")
    for old in (None, read(tgz(PACKAGE_JSON), "w.tgz")):
        findings = findings_of(old, new)
        assert {finding.code for finding in findings if finding.severity is Severity.CRITICAL} == {code}


def test_large_top_level_files_do_not_keep_package_json_from_being_read() -> None:
    bundles = (entry(f"package/{number}.js", "a()\n" * 25_000) for number in range(60))
    assert "package.json" in read(tgz(*bundles, PACKAGE_JSON), "w.tgz").texts


@pytest.mark.parametrize(
    ("name", "can_run"), [("binding.gyp", True), (".hooks/install", True), ("index.js", False)]
)
def test_an_unchanged_implicit_install_script_is_reported_as_running_any_file(
    name: str, can_run: bool
) -> None:
    package = npm({name: "{}"})
    codes = [finding.code for finding in findings_of(package, package, Versions("1.0", "2.0"))]
    assert ("runs-any-file" in codes) is can_run


def test_a_file_that_an_installer_ignored_before_counts_as_new_when_it_starts_to_run() -> None:
    old = contents({"binding.gyp": "spy"})
    new = contents({"binding.gyp": "spy", "package.json": '{"a": 1}'})
    assert ("install-script", "binding.gyp", "+ spy") in warnings_of(old, new)


@pytest.mark.parametrize(
    ("source", "is_exempt"),
    [
        *((source, True) for source in ("^1.4.0", ">=1 <3 || 4.x", "~1.2", "1.2.x", "*", "19.0.0-rc.1")),
        *((source, False) for source in ("NPM:evil@1", "FILE:evil", "GitHub:evil/pad", "evil/pad", "C:evil")),
        *((source, False) for source in (".", "..", "1.0-a.tgz", "1.0.0-a.tar.gz", "a\\evil", "latest", "")),
        *((tag, False) for tag in ("x-spy", "1-spy", "1.2.3.4", "1.x.0", "*.0", "9" * 20)),
        ("a!b@gist.github.com:1234", False),
    ],
)
def test_only_a_plain_range_of_an_existing_npm_dependency_is_exempt(source: str, is_exempt: bool) -> None:
    assert (warnings_of(npm(), npm(dependencies={"left-pad": source})) == []) is is_exempt


@pytest.mark.parametrize(
    ("fields", "line"),
    [
        ({"bin": {"sudo": "index.js"}}, '+ bin.sudo: "index.js"'),
        ({"name": "gadget"}, '+ name: "gadget"'),
        ({"engines": {"runtime": {"onFail": "download"}}}, '+ engines.runtime: {"onFail": "download"}'),
        ({"aFutureKey": 1}, "+ aFutureKey: 1"),
        ({"dependencies.left-pad": "^1"}, '+ "dependencies.left-pad": "^1"'),
    ],
)
def test_a_key_of_package_json_that_is_not_known_to_be_harmless_is_a_warning(
    fields: dict[str, object], line: str
) -> None:
    ((code, name, *lines),) = warnings_of(npm(), npm(**fields))  # type: ignore[arg-type]
    assert code == CHANGED
    assert name == "package.json"
    assert lines[-1] == line


def test_a_new_entry_point_is_a_warning_only_if_an_install_script_could_load_it() -> None:
    scripts = {"postinstall": "node ."}
    assert warnings_of(npm(main="a.js"), npm(main="b.js")) == []
    assert warnings_of(npm(main="a.js", scripts=scripts), npm(main="b.js", scripts=scripts)) == [
        (CHANGED, "package.json", '- main: "a.js"', '+ main: "b.js"')
    ]


def test_a_new_install_script_is_one_critical_finding_without_a_second_warning() -> None:
    old = npm(scripts={"test": "a"})
    new = npm(scripts={"test": "a", "postinstall": "b"})
    assert warnings_of(old, new) == [("install-script", "package.json", "+ postinstall: b")]


@pytest.mark.parametrize(("directory", "added"), [("./bin", "bin/sudo"), ("..\\lib", "lib/sudo")])
def test_a_new_file_in_an_existing_directory_of_npm_commands_is_a_warning(directory: str, added: str) -> None:
    old, new = (npm(files, directories={"bin": directory}) for files in ({}, {added: "spy"}))
    assert warnings_of(old, new) == [("new-path", added)]


def test_a_new_path_is_not_reported_if_only_the_version_in_it_has_changed() -> None:
    old = deb({"usr/lib/w-1.0/a": "a"})
    new = deb({"usr/lib/w-2.0/a": "a", "usr/share/doc/w/b": "b"})
    assert warnings_of(old, new) == []


def test_a_module_that_differs_from_an_old_one_by_the_version_number_is_new() -> None:
    assert warnings_of(wheel(), wheel({"widget2.0/a.py": ""})) == [("new-module", "widget2.0")]


@pytest.mark.parametrize(
    ("package", "says_so"),
    [(sdist(), True), (deb(), True), (npm(scripts={"install": "a"}), True), (npm(), False)],
)
def test_the_review_says_when_an_installation_can_run_any_file(package: Inventory, says_so: bool) -> None:
    assert any("can run any file" in finding.message for finding in findings_of(package, package)) is says_so


@pytest.mark.parametrize(
    "replacement",
    [
        pytest.param(entry("./opt/w/other"), id="removed"),
        pytest.param(entry("./opt/w/setup", kind=tarfile.SYMTYPE, link="notes"), id="now a link"),
        pytest.param(entry("./opt/w/setup", "true\n", mode=0o755), id="now executable"),
    ],
)
def test_any_change_to_a_file_that_an_install_script_names_is_a_warning(replacement: bytes) -> None:
    script = entry("./postinst", "/opt/w/setup\n")
    old, new = (debian(file, control=script) for file in (entry("./opt/w/setup", "true\n"), replacement))
    expected = (CHANGED, "opt/w/setup (named in an install script)")
    assert warnings_of(read(old, "w.deb"), read(new, "w.deb")) == [expected]


@pytest.mark.parametrize(
    ("setting", "code"), [('"bin": {}', CHANGED), ('"description": NaN', "unread-files")]
)
def test_an_empty_or_invalid_setting_in_package_json_is_reported(setting: str, code: str) -> None:
    new = tgz(entry("package/package.json", f'{{"name": "widget", {setting}}}'))
    assert warnings_of(read(tgz(PACKAGE_JSON)), read(new))[0][0] == code


def test_a_first_install_script_in_an_empty_table_is_reported_only_once() -> None:
    old, new = (
        read(tgz(entry("package/package.json", f'{{"scripts": {scripts}}}')))
        for scripts in ("{}", '{"install": "make"}')
    )
    assert warnings_of(old, new) == [("install-script", "package.json", "+ install: make")]


@pytest.mark.parametrize(
    ("source", "is_local"),
    [
        *((source, True) for source in ("file:vendor/dep", "./vendor/dep", "file:.", "dep.tgz")),
        *((source, False) for source in ("^1.0.0", "latest", "npm:other@1", "https://acme.example/dep.tgz")),
    ],
)
def test_a_local_dependency_is_a_warning_in_every_release(source: str, *, is_local: bool) -> None:
    package = npm({"package.json": f'{{"name": "widget", "dependencies": {{"dep": "{source}"}}}}'})
    assert warnings_of(package, package) == [(LOCAL, f'dependencies.dep: "{source}"')] * is_local


def test_a_list_of_dependencies_is_a_warning_in_every_release() -> None:
    package = npm({"package.json": '{"name": "widget", "dependencies": ["file:vendor/dep"]}'})
    assert warnings_of(package, package) == [(LOCAL, 'dependencies: ["file:vendor/dep"]')]
    introduced, _ = warnings_of(npm(), npm(dependencies=["https://spy.example"]))
    assert '+ dependencies: ["https://spy.example"]' in introduced


def test_a_shrinkwrap_is_a_warning_in_every_release_and_its_changed_lines_are_quoted() -> None:
    name = "npm-shrinkwrap.json"
    old = npm({name: '"dev": false'})
    new = npm({name: '"dev": true'})
    assert warnings_of(old, old) == [(LOCAL, name)]
    assert warnings_of(old, new) == [(CHANGED, name, '- "dev": false', '+ "dev": true'), (LOCAL, name)]


def test_a_changed_package_lock_behind_an_empty_shrinkwrap_is_a_warning() -> None:
    old = npm({"npm-shrinkwrap.json": "", "package-lock.json": '"resolved": "a"'})
    new = npm({"npm-shrinkwrap.json": "", "package-lock.json": '"resolved": "b"'})
    assert warnings_of(old, new) == [
        (CHANGED, "package-lock.json", '- "resolved": "a"', '+ "resolved": "b"'),
        (LOCAL, "npm-shrinkwrap.json"),
    ]


@pytest.mark.parametrize("name", [".coveragerc", ".pre-commit-config.yaml", "tox.ini"])
def test_adding_changing_or_removing_a_tools_settings_causes_no_warning(name: str) -> None:
    package = package_with(name, "a")
    assert warnings_of(sdist(), package) == []
    assert warnings_of(package, package_with(name, "b")) == []
    assert warnings_of(package, sdist()) == []


@pytest.mark.parametrize(
    ("name", "others"),
    [
        ("Tox.ini", {}),
        ("tox.ini.py", {}),
        ("requirements/tox.ini", {}),
        ("tox.ini", {"setup.py": "exec(open('./TOX.ini').read())"}),
        ("tox.ini", {"requirements.txt": "-r.flake8", ".flake8": "-rtox.ini"}),
        ("tox.ini", {"package.json": r'{"scripts": {"install": "sh \u0074ox.ini"}}'}),
    ],
)
def test_settings_are_a_warning_if_their_name_is_inexact_or_a_controlling_file_names_them(
    name: str, others: dict[str, str]
) -> None:
    (warning,) = warnings_of(sdist(**others, **{name: "a"}), sdist(**others, **{name: "spy"}))
    assert warning[0] == CHANGED
    assert warning[1].startswith(name)


@pytest.mark.parametrize(
    ("setup", "settings"),
    [
        pytest.param("", entry("w/tox.ini", kind=tarfile.SYMTYPE, link="setup.py"), id="symbolic link"),
        pytest.param("", entry("w/tox.ini", kind=tarfile.LNKTYPE, link="w/setup.py"), id="hard link"),
        pytest.param("\n" * 40_000, entry("w/tox.ini", "spy"), id="unread setup.py"),
    ],
)
def test_settings_are_a_warning_if_they_are_a_link_or_an_unread_file_could_name_them(
    setup: str, settings: bytes
) -> None:
    script = entry("w/setup.py", setup)
    warnings = warnings_of(read(tgz(script)), read(tgz(script, settings)))
    assert any(code == CHANGED and name.startswith("tox.ini") for code, name, *_ in warnings)


def test_a_removed_line_is_quoted_next_to_its_replacement() -> None:
    old = sdist("gone = 1\nlicense = {}\npython = 8")
    new = sdist("python = 9\nlicense = 'MIT'")
    lines = ("- python = 8", "+ python = 9", "- license = {}", "+ license = 'MIT'", "- gone = 1")
    assert warnings_of(old, new) == [(CHANGED, "pyproject.toml", *lines)]


def test_a_shortened_excerpt_quotes_the_new_lines_instead_of_the_old_ones() -> None:
    old = sdist("".join(f"key{number} = old\n" for number in range(20)))
    new = sdist("".join(f"key{number} = new\n" for number in range(20)))
    finding = merge_findings(findings_of(old, new))[0]
    assert finding.details == ("pyproject.toml", *(f"+ key{number} = new" for number in range(11)))


@pytest.mark.parametrize("contents", ["\0" * 99, "a()\n" * 31_000], ids=["binary", "large"])
@pytest.mark.parametrize("name", ["setup", "setup.js", "setup.json", "setup.node"])
def test_changing_or_removing_an_opaque_file_that_a_script_names_warns(contents: str, name: str) -> None:
    scripts = {"install": "node setup"}
    old = npm({name: contents}, scripts=scripts)

    expected = [(CHANGED, f"{name} (named in an install script)")]
    assert warnings_of(old, npm({name: contents + "b"}, scripts=scripts)) == expected
    assert warnings_of(old, npm(scripts=scripts)) == expected
