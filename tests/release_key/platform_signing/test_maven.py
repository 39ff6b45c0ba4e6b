# SPDX-License-Identifier: Apache-2.0
"""Releases a library as the guide to platform signatures says, and resolves it with the real Maven.

Maven downloads its plugins from its default repository. The key server is local.
"""

import re
import shutil
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler
from pathlib import Path

import pytest

from tests.docs.guide import read_page
from tests.harness.process_org import CommandResult, ProcessOrg, open_process_org
from tests.release_key.harness import set_up_release_key
from tests.release_key.platform_signing.formats import AUTHORITY, TOKEN
from tests.release_key.platform_signing.harness import (
    EXAMPLE,
    PAGE,
    SigningHarness,
    commands_of,
    open_workshop,
)
from tests.signer_agent.publisher.from_guides import start_publisher, wait_for
from tests.signer_agent.publisher.harness import PROGRAMS

DELIVER = EXAMPLE.with_name("deliver-maven")
SECTION = f"{PAGE}#Maven repositories"
LIBRARY = """<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>example.acme</groupId><artifactId>widget</artifactId>
  <version>{version}</version>
  <properties>
    <maven.compiler.source>8</maven.compiler.source><maven.compiler.target>8</maven.compiler.target>
  </properties>
</project>
"""
APPLICATION = """<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>example.customer</groupId><artifactId>application</artifactId><version>1</version>
  <repositories><repository>
    <id>acme</id><url>{url}</url><releases><checksumPolicy>fail</checksumPolicy></releases>
  </repository></repositories>
  <dependencies><dependency>
    <groupId>example.acme</groupId><artifactId>widget</artifactId><version>{version}</version>
  </dependency></dependencies>
</project>
"""


@contextmanager
def serving_key(workshop: SigningHarness) -> Iterator[str]:
    """Yield the URL of a key server that has the public key, which ``keys.list`` assigns to the library."""
    workshop.run("""mkdir pks; export GNUPGHOME=$PWD/signing/gnupg-asc
        gpg --export --armor >pks/lookup
        gpg --list-keys --with-colons | awk -F : '/^fpr/ { print "example.acme = 0x" $10 }' >keys.list""")
    handler = partial(SimpleHTTPRequestHandler, directory=str(workshop.directory))
    with HTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"hkp://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def set_up(workshop: SigningHarness, team: ProcessOrg) -> None:
    """Create the keys, including one for jarsigner, and start a publisher with the guide's two tables."""
    set_up_release_key(team)
    create_key = read_page(f"{PAGE}#Detached `.asc` files").partition("After signing")[0]
    for command in (*commands_of(create_key), AUTHORITY, TOKEN):
        workshop.run(command, "signing")

    top = workshop.directory
    (top / "maven").mkdir()
    sign = (
        f"SOFTHSM2_CONF={workshop.environment['SOFTHSM2_CONF']} {PROGRAMS}/quorumseal release-key sign"
        f" {team.computer('keeper')}/quorumseal-release-key --script {top}/signing/sign"
        " --since 2020-01-01T00:00:00Z"
    )
    replacements = {
        "/var/lib/quorumseal-signed": str(top / "signed"),
        "ssh -T release@keys.acme.example": sign,
        "/usr/local/bin/deliver-maven": str(DELIVER),
        "/srv/maven": str(top / "maven"),
    }
    start_publisher(team, SECTION, replacements)


def release(workshop: SigningHarness, team: ProcessOrg, version: str) -> Path:
    """Build, request, and approve a version by the guide's commands, and return its approved JAR."""
    project = workshop.directory / "build" / version
    (project / "src/main/java").mkdir(parents=True)
    (project / "src/main/java/Widget.java").write_text(f"public class Widget {{ double is = {version}; }}\n")
    (project / "pom.xml").write_text(LIBRARY.format(version=version))

    *build, request = commands_of(read_page(SECTION))
    for command in build:
        workshop.run(command, str(project))
    workshop.run(f"{request.replace('@1.0', f'@{version}')} --yes", str(project))
    for name in ("bob", "carol"):
        team.run(name, f"approve widget@{version} {project}/dist --yes")
    return project / f"dist/example/acme/widget/{version}/widget-{version}.jar"


def resolve(workshop: SigningHarness, key_server: str, version: str) -> CommandResult:
    """Have Maven fetch the library from the delivered repository, and check its checksums and signatures."""
    top = workshop.directory
    # Otherwise, Maven would use the copy from the build or from an earlier call.
    shutil.rmtree(top / "m2/example")
    (top / "pom.xml").write_text(APPLICATION.format(url=(top / "maven").as_uri(), version=version))
    return workshop.attempt(
        "mvn --batch-mode org.simplify4u.plugins:pgpverify-maven-plugin:1.18.2:check"
        f" -Dpgpverify.keyserver={key_server} -Dpgpverify.keysMapLocation={top}/keys.list"
        " -Dpgpverify.disableChecksum"
    )


@pytest.mark.deep("guides")
def test_maven_resolves_a_library_that_the_guide_delivers_and_refuses_a_changed_file() -> None:
    programs = ("mvn", "jarsigner", "gpg", "openssl", "softhsm2-util", "pkcs11-tool")
    if missing := [program for program in programs if not shutil.which(program)]:
        pytest.skip(f"the Maven guide, for lack of {', '.join(missing)}")

    with open_workshop() as workshop, open_process_org(workshop.directory / "home") as team:
        top = workshop.directory
        delivered = top / "maven/example/acme/widget"
        set_up(workshop, team)
        workshop.environment["HOME"] = str(team.computer("alice"))
        workshop.environment["MAVEN_OPTS"] = f"-Dmaven.repo.local={top}/m2 -XX:TieredStopAtLevel=1"

        # jarsigner changes the JAR of 1.0, so its .asc file and checksums must be made afterward.
        approved = release(workshop, team, "1.0")
        wait_for(team, "Delivered")
        assert (delivered / "1.0/widget-1.0.jar").read_bytes() != approved.read_bytes()

        workshop.run(r"sed -i '/^\*\.jar)/,/;;/d' sign", "signing")
        approved = release(workshop, team, "1.1")
        wait_for(team, "Delivered", number=1)
        assert (delivered / "1.1/widget-1.1.jar").read_bytes() == approved.read_bytes()

        with serving_key(workshop) as key_server:
            for wanted, version in (("1.0", "1.0"), ("[1.1,2)", "1.1")):
                result = resolve(workshop, key_server, wanted)
                assert result.exit == 0, result.text
                assert f"example.acme:widget:jar:{version} PGP Signature OK" in result.out
                assert f"example.acme:widget:pom:{version} PGP Signature OK" in result.out

            # An attacker who can change a file can also correct its checksum.
            change = "echo >>widget-1.1.jar; sha1sum <widget-1.1.jar | cut -c -40 >widget-1.1.jar.sha1"
            workshop.run(change, str(delivered / "1.1"))
            result = resolve(workshop, key_server, "1.1")
            assert result.exit != 0
            assert "example.acme:widget:jar:1.1 PGP Signature INVALID" in result.out

        for name in ("alice", "bob"):
            team.run(name, "revoke widget@1.1 --reason Backdoor. --yes")
        wait_for(team, "is withdrawn", number=2)
        assert not (delivered / "1.1").exists()
        assert re.findall("<version>(.*?)<", (delivered / "maven-metadata.xml").read_text()) == ["1.0"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ("echo other >widget/1.0/widget-1.0.pom", "already has other files"),
        ("rm widget/1.0/widget-1.0.pom.asc", "has no .asc file"),
        ("cp -r widget gadget", "is not in version 1.0"),
        ("cp -r widget/1.0 widget/0.9", "is not in version 1.0"),
        ("touch widget/maven-metadata.xml widget/maven-metadata.xml.asc", "is not in version 1.0"),
    ],
)
def test_the_maven_delivery_can_be_repeated_but_refuses_other_files(change: str, reason: str) -> None:
    deliver = f"""export QUORUMSEAL_FILES=$PWD/signed QUORUMSEAL_BUNDLE=$PWD/bundle
        {DELIVER} "$PWD/maven" $(find "$PWD/signed" -type f)"""
    with open_workshop(QUORUMSEAL_PRODUCT="widget", QUORUMSEAL_VERSION="1.0") as workshop:
        workshop.run("""mkdir -p maven signed/example/acme/widget/1.0
            touch bundle signed/widget@1.0.signed-copies.json
            cd signed/example/acme/widget/1.0; touch widget-1.0.pom widget-1.0.pom.asc""")
        workshop.run(deliver)
        workshop.run(deliver)
        workshop.run("cp -r maven before")

        workshop.run(change, "signed/example/acme")
        refused = workshop.attempt(deliver)

        assert refused.exit == 65
        assert reason in refused.err
        workshop.run("diff -r before maven")
