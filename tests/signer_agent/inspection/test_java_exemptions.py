# SPDX-License-Identifier: Apache-2.0
"""A routine Maven release needs no warning, and the exemptions that allow this hide nothing else."""

import pytest

from signer_agent.inspection.inventory import Versions
from tests.signer_agent.inspection.inventories import jar
from tests.signer_agent.inspection.samples import findings_of

MANIFEST = "META-INF/MANIFEST.MF"
POM = "META-INF/maven/a/b/pom.xml"
SCM = "<scm>\n  <url>https://acme.example</url>\n  <tag>{}</tag>\n</scm>\n"
TIME = "<project.build.outputTimestamp>{}</project.build.outputTimestamp>\n"
EXPORT = "Export-Package: {}\r\n"


def quoted(name: str, old: str, new: str) -> list[str]:
    findings = findings_of(jar({name: old}), jar({name: new}), Versions("1.9", "1.10"))
    return [detail for finding in findings if finding.is_warning for detail in finding.details]


def wrap(header: str) -> str:
    return "\r\n ".join(header[start : start + 70] for start in range(0, len(header), 70)) + "\r\n"


def exports(version: str, more: str = "") -> str:
    clauses = (f'acme.p{number};uses:="a,b";version="{version}"' for number in range(99))
    return wrap("Export-Package: " + ",".join(clauses) + more)


@pytest.mark.parametrize(
    ("name", "template", "old", "new"),
    [
        (POM, SCM, "rel/widget-1.9", "rel/widget-1.10"),
        (POM, SCM.format("{0}") + "<version>{0}</version>", "1.9", "1.10"),
        (POM, SCM.format("v1.9") + "<version>{}</version>", "1.9", "1.10"),
        (POM, TIME, "2027-01-01T10:00:00Z", "2027-02-03T11:00:00+01:00"),
        (POM, TIME, "1700000000", "1800000000"),
        (MANIFEST, "Bnd-LastModified: {}\r\n", "1700000000000", "1800000000000"),
        (MANIFEST, "{}", exports("1.9"), exports("1.10")),
        (MANIFEST, "Import-Package: a;resolution:=optional;version={},b\n", '"[1.9,2)"', "2.0"),
        (MANIFEST, 'Bundle-SCM: url="https://acme.\r\n example",tag="w-{}"\r\n', "1.9", "1.10"),
    ],
    ids=lambda value: value[:30],
)
def test_a_routine_change_is_exempt(name: str, template: str, old: str, new: str) -> None:
    assert quoted(name, template.format(old), template.format(new)) == []


@pytest.mark.parametrize(
    ("template", "old", "new"),
    [
        (SCM, "v1.9", "v1.8"),
        (SCM, "v1.9", "evil-1.10"),
        (SCM, "v1.9", "v*"),
        (SCM, "v1.9", "v1.10</tag></scm><dependencies/><scm><tag>"),
        ("<image>\n<tag>{}</tag>\n</image>", "1.9", "1.10"),
        ("<scm>\n</scm>\n<tag>{}</tag>", "1.9", "1.10"),
        ("<!--\n<scm>\n--><image>\n<tag>{}</tag>", "1.9", "1.10"),
        ("<scm>\n<url>a</url></scm><image><url>b</url>\n<tag>{}</tag>", "1.9", "1.10"),
        ('<scm a="b"/>\n<tag>{}</tag>', "1.9", "1.10"),
        (TIME, "1", "${evil}"),
        (TIME, "1", "1&evil;"),
        (TIME, "1", "1<!--"),
    ],
)
def test_any_other_change_of_a_tag_or_timestamp_in_a_pom_warns(template: str, old: str, new: str) -> None:
    assert quoted(POM, template.format(old), template.format(new))


@pytest.mark.parametrize(
    ("template", "old", "new"),
    [
        (EXPORT, "a", "a;version=1"),
        (EXPORT, "a;version=1", "a;version=1;b"),
        (EXPORT, "a;version=1", 'a;version="1,b"'),
        (EXPORT, "a;bundle-version=1", "a;bundle-version=2"),
        (EXPORT, "a;version:=1", "a;version:=2"),
        (EXPORT, 'a;uses:="b;version=1"', 'a;uses:="b;version=2"'),
        (EXPORT, 'a;x="\\";version=1;y="\\"', 'a;x="\\";version=2;y="\\"'),
        (EXPORT, "a;x='b;version=1'", "a;x='b;version=2'"),
        (EXPORT, "a,b", "b,a"),
        (EXPORT, "a,b", "a\r\nExport-Package: b"),
        (EXPORT, "a,b", "a\r\n\r\n ,b"),
        (EXPORT, "a,b", "a\r\r\n ,b"),
        (EXPORT, "a;version=1", "a;version=1\rClass-Path: b"),
        (EXPORT, 'a;x="\rClass-Path: b";version=1', 'a;x="\rClass-Path: b";version=2'),
        (EXPORT, "a;version=1", "a;version=" + "1" * 600),
        ("Implementation-Version: {}\r\n", "1", "1" * 487),
        ("Export-Package: a{}", "", "\r"),
        ("Export-{}Package: a\r\n", "", "\r\n "),
        ("A: b\r\n{}Export-Package: a\r\n", "", "\r\n"),
        ("A: b\r\n{}Class-Path: c\r\n", " ", ""),
        ("Class-Path: a\r\n Export-Package: b;version={}\r\n", "1", "2"),
        ("Class-Path: a\r\n Bnd-LastModified: {}\r\n", "1", "2"),
        ("Require-Bundle: a;version={}\r\n", "1", "2"),
        ("Bnd-LastModified: {}\r\n", "1", "2\rClass-Path: b"),
        ("Bundle-SCM: tag={}\r\n", "v1.9", "v1.8"),
        ('Bundle-SCM: url="a/{0}",tag={0}\r\n', "1.9", "1.10"),
    ],
    ids=lambda value: value[:30],
)
def test_any_other_change_of_a_manifest_warns(template: str, old: str, new: str) -> None:
    assert quoted(MANIFEST, template.format(old), template.format(new))


def test_a_new_export_at_the_end_of_a_wrapped_header_is_quoted_alone() -> None:
    assert quoted(MANIFEST, exports("1.9"), exports("1.10", ",spy")) == [MANIFEST, "+ Export-Package: spy"]


@pytest.mark.slow
@pytest.mark.parametrize("unit", ["a,", ";a", ';a="', ";version=1", 'a="b",', '"'])
@pytest.mark.parametrize("header", ["Export-Package: a", "Bundle-SCM: "])
def test_a_long_malformed_header_is_compared_without_a_timeout(header: str, unit: str) -> None:
    assert quoted(MANIFEST, "", wrap(header + unit * 100_000 + "\\"))
