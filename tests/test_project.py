# SPDX-License-Identifier: Apache-2.0
"""What holds for the project as a whole, and no linter knows."""

import ast
import json
import re
import subprocess
import sys
import tomllib
import zipfile
from collections.abc import Iterator
from functools import cache
from importlib.util import find_spec
from pathlib import Path
from urllib.parse import unquote

import pytest

import quorumseal
from docs.tools.project_files import list_project_files

ROOT = Path(__file__).resolve().parents[1]
PACKAGES = ("quorumseal", "coordinator", "signer_agent", "auditor")
LICENSE = "SPDX-License-Identifier: Apache-2.0"
FENCED = re.compile(r"^ *```.*?^ *```", re.MULTILINE | re.DOTALL)
TEST_PATH = re.compile(r"(?<=[` ])tests/[\w./-]*\w")


@cache
def files() -> tuple[Path, ...]:
    """Return the project's files, also those that are not committed yet."""
    return tuple(ROOT / name for name in list_project_files(ROOT))


def files_ending(*suffixes: str) -> list[Path]:
    found = [path for path in files() if path.suffix in suffixes]
    assert found
    return found


def imported_packages(path: Path) -> Iterator[str]:
    for node in ast.walk(ast.parse(path.read_bytes())):
        if isinstance(node, ast.Import):
            yield from (alias.name.partition(".")[0] for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module:
            yield node.module.partition(".")[0]


def is_installed_or_ours(place: str) -> bool:
    return any(Path(place).resolve().is_relative_to(path) for path in (ROOT, Path(sys.prefix).resolve()))


@pytest.mark.slow
def test_no_file_contains_merge_conflict_markers() -> None:
    marker = re.compile(rb"(?m)^(<{7}|>{7}) ")
    assert [path for path in files() if marker.search(path.read_bytes())] == []


@pytest.mark.slow
def test_every_imported_package_is_installed_or_part_of_this_checkout() -> None:
    """Another checkout has packages of the same names, and they would pass for ours."""
    names = {name for path in files_ending(".py") for name in imported_packages(path)}
    assert {"quorumseal", "tests"} <= names
    for name in sorted(names - sys.stdlib_module_names):
        spec = find_spec(name)
        assert spec is not None, name
        assert all(map(is_installed_or_ours, spec.submodule_search_locations or [str(spec.origin)])), spec


def test_a_subprocess_in_another_directory_imports_this_checkout(tmp_path: Path) -> None:
    program = [sys.executable, "-c", "import quorumseal; print(quorumseal.__file__)"]
    place = subprocess.run(program, cwd=tmp_path, check=True, capture_output=True, text=True).stdout
    assert Path(place.strip()).resolve() == ROOT / "quorumseal" / "__init__.py"


@pytest.mark.slow
def test_every_source_file_names_its_license_at_its_top() -> None:
    sources = {path: path.read_text() for path in files_ending(".py", ".go", ".rs")}
    tops = {path: re.sub(r"\A#!.*\n", "", text) for path, text in sources.items() if text}
    assert [path for path, top in tops.items() if not re.match(f"(#|//) {LICENSE}\n", top)] == []


@pytest.mark.parametrize("name", sorted(path.name for path in ROOT.glob("requirements/*.txt")))
def test_requirements_are_pinned_with_hashes_and_name_no_registry(name: str) -> None:
    text = (ROOT / "requirements" / name).read_text()
    assert not re.search(r"https?:|--index|--extra-index|--find-links|--trusted-host", text)
    pins = [block for block in re.split(r"\n(?=\S)", text) if not block.startswith("#")]
    assert pins
    for pin in pins:
        assert re.match(r"[a-z0-9-]+==[0-9]", pin)
        assert re.search(r"--hash=sha256:[0-9a-f]{64}", pin)


def test_the_npm_packages_for_tests_are_pinned_with_hashes_and_name_no_registry() -> None:
    text = (ROOT / "requirements/verdaccio/package-lock.json").read_text()
    assert not re.search(r'https?:|"resolved"', text)
    pins = [pin for path, pin in json.loads(text)["packages"].items() if path]
    assert pins
    assert all(pin["version"] and pin["integrity"].startswith("sha512-") for pin in pins)


def test_the_package_go_verifier_chart_and_readme_have_the_same_version() -> None:
    version = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]
    assert quorumseal.__version__ == version
    assert f'programVersion = "{version}"' in (ROOT / "verifier_go/internal/command/options.go").read_text()
    chart = (ROOT / "deploy/helm/quorumseal/Chart.yaml").read_text()
    assert (
        f'\nversion: {version.replace("rc", "-rc.")}\nappVersion: "{version}"\n' in chart
    )  # Helm needs SemVer.
    assert f"The current version is {version}," in (ROOT / "README.md").read_text()


def test_the_changelog_starts_with_this_version_and_has_no_entry_for_a_release_candidate() -> None:
    final_version = quorumseal.__version__.partition("rc")[0]
    entries = re.findall(r"(?m)^## ([^\s,]+)", (ROOT / "CHANGELOG.md").read_text())

    assert entries[0] == final_version
    assert [entry for entry in entries if "rc" in entry] == []


def relative_links(document: Path) -> list[str]:
    prose = re.sub(r"`[^`\n]*`", "", FENCED.sub("", document.read_text()))
    links = re.findall(r"\]\(([^)\s]+)", prose) + re.findall(r"^\[[^\]^]+\]: +(\S+)", prose, re.MULTILINE)
    return [unquote(link) for link in links if not re.match(r"[a-z]+:", link)]


def anchors(document: Path) -> set[str]:
    """Return the anchors of its headings, as GitHub makes them."""
    headings = re.findall(r"^#+ +(.*)", FENCED.sub("", document.read_text()), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def leads_somewhere(document: Path, link: str) -> bool:
    path, _, anchor = link.partition("#")
    target = (document.parent / path).resolve() if path else document
    if not target.is_relative_to(ROOT) or not target.exists():
        return False
    return not anchor or target.suffix != ".md" or anchor in anchors(target)


@pytest.mark.slow
def test_every_relative_link_leads_to_a_file_and_heading_of_this_project() -> None:
    links = [(document, link) for document in files_ending(".md") for link in relative_links(document)]
    assert links
    assert [link for link in links if not leads_somewhere(*link)] == []


@pytest.mark.slow
def test_the_wheel_contains_exactly_the_product_packages_and_shell_support_files(tmp_path: Path) -> None:
    build = [sys.executable, "-m", "hatchling", "build", "--target", "wheel", "--directory", str(tmp_path)]
    subprocess.run(build, cwd=ROOT, check=True, capture_output=True)
    (built,) = tmp_path.glob("quorumseal-*.whl")
    with zipfile.ZipFile(built) as wheel:
        packed = {name for name in wheel.namelist() if not re.match(r"quorumseal-[^/]*\.dist-info/", name)}
    package = [path for path in files() if path.relative_to(ROOT).parts[0] in PACKAGES]
    shared = [path for path in files() if path.is_relative_to(ROOT / "deploy" / "share")]
    places = {re.sub(r"^quorumseal-[^/]*\.data/data/", "deploy/", name) for name in packed}
    assert places == {path.relative_to(ROOT).as_posix() for path in package + shared}


def test_each_attack_in_the_guide_for_reviewers_cites_a_test_file_or_directory() -> None:
    page = (ROOT / "docs/project/security-review.md").read_text()
    section = page.partition("\n## Attacks and defenses\n")[2].partition("\n## ")[0]
    rows = re.findall(r"(?m)^\|.*", section)
    headers = ("| Attack |", "| Attacker |", "|---")
    attacks = [row for row in rows if not row.startswith(headers)]
    assert attacks
    assert [row for row in attacks if not TEST_PATH.search(row)] == []


@pytest.mark.slow
def test_every_test_path_that_a_document_cites_exists() -> None:
    existing = {place for path in files() for place in (path, *path.parents)}
    cited = {(page, path) for page in files_ending(".md") for path in TEST_PATH.findall(page.read_text())}
    assert cited
    assert {(page, path) for page, path in cited if ROOT / path not in existing} == set()


TEST_DIRECTORIES = {
    "quorumseal/rules": "tests/rules",
    "signer_agent/releases": "tests/signer_agent/releases",
    "signer_agent/review": "tests/signer_agent/releases",
}
"""The packages whose tests are partly organized by story, each with the directory of its tests."""


@pytest.mark.parametrize(
    ("package", "name"),
    [
        (package, path.name)
        for package in TEST_DIRECTORIES
        for path in sorted(ROOT.glob(f"{package}/[!_]*.py"))
    ],
)
def test_a_module_has_a_matching_test_file_or_its_docstring_names_existing_ones(
    package: str, name: str
) -> None:
    docstring = ast.get_docstring(ast.parse((ROOT / package / name).read_bytes())) or ""
    named = TEST_PATH.findall(docstring)

    assert [path for path in named if not (ROOT / path).is_file()] == []
    assert named or (ROOT / TEST_DIRECTORIES[package] / f"test_{name}").is_file()


def test_each_limitation_gives_advice() -> None:
    sections = (ROOT / "docs/explanation/limitations.md").read_text().split("\n## ")[1:]
    assert sections
    for section in sections:
        subsections = section.split("\n### ")[1:]
        for entry in subsections or [section]:
            assert "**What you can do:**" in entry or "| What you can do |" in entry, entry


def test_each_situation_in_the_table_of_stops_gives_advice() -> None:
    page = (ROOT / "docs/explanation/limitations.md").read_text()
    # A row that starts in bold is only the title of a group of rows.
    advice = re.findall(r"(?m)^\| \w.*\|(.*)\|$", page)
    assert advice
    assert all(cell.strip() for cell in advice)


@pytest.mark.slow
def test_no_file_imports_from_a_test_module() -> None:
    """Helpers that several files need belong in ``tests/harness``, or in a module next to the tests."""
    imports = []
    for path in files_ending(".py"):
        source = path.read_text()
        if not re.search(r"(?<!def )\btest_", source):
            continue  # Parsing every file would be slow.
        imports += [
            f"{path.relative_to(ROOT)}:{node.lineno}"
            for node in ast.walk(ast.parse(source))
            if isinstance(node, ast.Import | ast.ImportFrom) and re.search(r"\btest_", ast.unparse(node))
        ]

    assert imports == []


@pytest.mark.slow
def test_only_the_harness_defines_or_subclasses_a_test_organization() -> None:
    definition = re.compile(r"^ *class (\w*Org\b|\w+\(.*Org\b)", re.MULTILINE)
    directories = {path.parent for path in files_ending(".py") if definition.search(path.read_text())}
    assert directories == {ROOT / "tests/harness"}
