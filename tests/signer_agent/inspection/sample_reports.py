# SPDX-License-Identifier: Apache-2.0
"""Sample scanner reports and build attestations."""

from pathlib import Path

OURS = "a" * 64
GRYPE = {
    "matches": [],
    "source": {"type": "directory", "target": "."},
    "descriptor": {"db": {"status": {"built": "2026-12-22T06:20:58Z"}}},
}
TRIVY = {
    "SchemaVersion": 2,
    "ArtifactName": ".",
    "ArtifactType": "filesystem",
    "Trivy": {"Version": "0.76.1"},
}


def trivy_finding(name: str, severity: str, **more: object) -> dict[str, object]:
    return {"VulnerabilityID": name, "PkgName": "qs", "Severity": severity, **more}


def match(name: str, severity: str | None, **more: object) -> dict[str, object]:
    return {"vulnerability": {"id": name, "severity": severity}, "artifact": {"name": "qs"}, **more}


def statement(kind: str, predicate: object, *digests: str) -> dict[str, object]:
    return {
        "_type": "https://in-toto.io/Statement/v1",
        "predicateType": kind,
        "predicate": predicate,
        "subject": [{"digest": {"sha256": digest}} for digest in digests],
    }


PROVENANCE = {
    "buildDefinition": {
        "externalParameters": {"workflow": {"repository": "https://github.com/a/b", "ref": "refs/tags/v1"}},
        "resolvedDependencies": [{"digest": {"gitCommit": "08b84b52d4"}}],
    }
}


ATTESTATIONS = Path(__file__).parent / "attestations"
GITHUB = (ATTESTATIONS / "github.json").read_bytes()
DIGEST = "sha256:49a3aa6075e0f49f82843e74b5baa614ad2a588e6675612bf108a0a008c5ac25"
REPOSITORY = "github.com/malancas/attest-demo"
SOURCE = f"{REPOSITORY}@refs/heads/main"
