# SPDX-License-Identifier: Apache-2.0
"""Whatever a runtime could act on in an image is shown to the approver, or reported as a critical finding."""

import json
import shutil
import subprocess
import sys
from base64 import b64encode
from collections.abc import Callable
from pathlib import Path
from tarfile import DIRTYPE, LNKTYPE
from typing import Any

import pytest

from quorumseal.cli.main import main
from quorumseal.oci.registry import FetchedManifest
from tests.oci.fake_registry import FakeRegistry, small_registry
from tests.signer_agent.inspection.archives import entry, tar, tgz
from tests.signer_agent.inspection.hostile_images import (
    ATTACKS,
    BASE,
    EVIL,
    IN_TOTO,
    KO_DATA,
    LAYER,
    NO_PLATFORM,
    RUN_LINK,
    STATEMENT,
    UNDO,
    ImageDraft,
    LayerDraft,
    add_attestation,
    as_docker_manifest,
    compress,
    directory,
    with_unterminated_checksum,
    write_json,
)

Compare = Callable[[bytes | str, bytes | str], list[dict[str, Any]]]
HONEST = ImageDraft().save()


@pytest.fixture
def compare(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Compare:
    """Run ``quorumseal compare`` on two saved images, or on the addresses of two images."""

    def run(old: bytes | str, new: bytes | str) -> list[dict[str, Any]]:
        arguments = []
        for name, image in (("old.tar", old), ("new.tar", new)):
            if isinstance(image, bytes):
                (tmp_path / name).write_bytes(image)
            arguments.append(image if isinstance(image, str) else str(tmp_path / name))
        main(["compare", "--json", *arguments])
        result = json.loads(capsys.readouterr().out)
        return (
            list(result["findings"])
            if "findings" in result
            else [{"severity": "alarm", "message": str(result)}]
        )

    return run


def _critical(findings: list[dict[str, Any]]) -> str:
    return "\n".join(finding["message"] for finding in findings if finding["severity"] == "alarm")


def _push(draft: ImageDraft, registry: FakeRegistry, tag: str) -> str:
    top = draft.write_top_descriptor()
    for name, data in draft.files.items():
        digest = name.removeprefix("blobs/").replace("/", ":")
        registry.blobs[digest] = data
        if b'"schemaVersion"' in data:
            media_type = json.loads(data)["mediaType"]
            registry.manifests["widget", digest] = FetchedManifest(data=data, media_type=media_type)
    registry.manifests["widget", tag] = registry.manifests["widget", top["digest"]]
    return f"{registry.host}/widget:{tag}"


@pytest.mark.parametrize("attack", ATTACKS)
def test_a_saved_image_that_runtimes_read_differently_is_a_critical_finding(
    compare: Compare, attack: str
) -> None:
    draft, (change, reason) = ImageDraft(), ATTACKS[attack]
    change(draft)
    assert reason in _critical(compare(HONEST, draft.save()))


@pytest.mark.slow
@pytest.mark.parametrize(
    "attack",
    [
        "a layer that containerd skips",
        "another layer's diff ID",
        "an undeclared compression",
        "a layer with other embedded data",
        "a layer with an index for lazy pulling",
        "a health check for podman alone",
        "an attestation with a layer",
        "an attestation with a command",
        "an attestation with the name of the image",
        "a variable with two values",
        "a whiteout through a link",
        "a hard link that adds the set-uid bit",
    ],
)
def test_an_image_in_a_registry_is_refused_for_the_same_reasons(compare: Compare, attack: str) -> None:
    draft, (change, reason) = ImageDraft(), ATTACKS[attack]
    change(draft)
    with small_registry() as registry:
        assert reason in _critical(
            compare(_push(ImageDraft(), registry, "1.0"), _push(draft, registry, "1.1"))
        )


@pytest.mark.slow
@pytest.mark.parametrize("statement", ["a tar", "a tar that only Go reads", "both JSON and a tar"])
def test_the_statements_of_an_image_in_a_registry_are_checked(compare: Compare, statement: str) -> None:
    ATTACKS[f"an attestation whose statement is {statement}"][0](draft := ImageDraft())
    with small_registry() as registry:
        findings = compare(_push(ImageDraft(), registry, "1.0"), _push(draft, registry, "1.1"))
    assert [finding["details"] for finding in findings if finding["severity"] == "alarm"] == [
        ["its index lists an image as if it were an attestation"]
    ]


@pytest.mark.slow
def test_the_sandbox_can_report_why_an_image_is_refused_without_loading_more_modules(tmp_path: Path) -> None:
    draft, (change, reason) = ImageDraft(), ATTACKS["a layer that containerd skips"]
    change(draft)
    (tmp_path / "image.tar").write_bytes(draft.save())
    command = [sys.executable, "-m", "quorumseal", "compare", "--json", str(tmp_path / "image.tar")]
    assert reason in subprocess.run(command, capture_output=True, text=True, check=False).stdout


def test_a_docker_manifest_that_is_padded_beyond_the_limit_is_not_overlooked(compare: Compare) -> None:
    draft = ImageDraft()
    other = as_docker_manifest(ImageDraft(layers=[LayerDraft(EVIL)], files=draft.files))
    draft.files["manifest.json"] = write_json([other]) + b" " * (4 << 20)
    assert "small, uncompressed document" in _critical(compare(HONEST, draft.save()))


def test_an_archive_with_the_manifest_of_a_web_application_is_not_an_image(compare: Compare) -> None:
    archive = tar(entry("manifest.json", '{"name": "widget"}'), entry("index.json", "{}"), entry("a.css"))
    assert _critical(compare(archive, archive)) == ""


def _helm_chart(version: str) -> ImageDraft:
    chart = LayerDraft(
        tgz(entry("widget/Chart.yaml", version)), "application/vnd.cncf.helm.chart.content.v1.tar+gzip"
    )
    provenance = LayerDraft(b"A signature", "application/vnd.cncf.helm.chart.provenance.v1.prov")
    config = dict.fromkeys(("os", "architecture", "config", "rootfs")) | {
        "name": "widget",
        "version": version,
    }
    return ImageDraft(
        [chart, provenance], config=config, config_type="application/vnd.cncf.helm.config.v1+json"
    )


def _with_attestation(_: str) -> ImageDraft:
    add_attestation(draft := ImageDraft())
    return draft


def _with_large_attestation(_: str) -> ImageDraft:
    add_attestation(draft := ImageDraft(), STATEMENT + b" " * (5 << 20))
    return draft


def _with_attestation_as_artifact(_: str) -> ImageDraft:
    """Newer versions of BuildKit give an attestation the empty configuration of an OCI artifact."""
    draft = ImageDraft()
    empty = draft.add_blob(b"{}", "application/vnd.oci.empty.v1+json")
    attestation = ImageDraft([LayerDraft(STATEMENT, IN_TOTO)], manifest={"config": empty}, files=draft.files)
    draft.siblings.append(attestation.write_top_descriptor() | {"platform": NO_PLATFORM})
    return draft


def _with_top_layer(*entries: bytes) -> Callable[[str], ImageDraft]:
    return lambda version: ImageDraft(
        [LayerDraft(BASE), LayerDraft(tar(*entries, entry("version", version)))]
    )


HONEST_IMAGES: dict[str, Callable[[str], ImageDraft]] = {
    "a layout with Docker's manifest": lambda _: ImageDraft(docker_manifest={}),
    "an attestation": _with_attestation,
    "a large attestation": _with_large_attestation,
    "an attestation that is an artifact": _with_attestation_as_artifact,
    "a variable that is repeated with its value": lambda _: _with_settings(Env=["A=1", "A=1"]),
    "a Helm chart": _helm_chart,
    "a compressed layer": lambda _: ImageDraft([LayerDraft(BASE, f"{LAYER}+gzip", compress)]),
    "an empty layer, twice": lambda _: ImageDraft([*map(LayerDraft, (BASE, tar(), tar()))]),
    "an embedded copy": lambda _: ImageDraft(
        [LayerDraft(BASE, descriptor={"data": b64encode(BASE).decode()})]
    ),
    "a deleted file": lambda _: ImageDraft([*map(LayerDraft, (BASE, EVIL, UNDO))]),
    "an opaque directory": _with_top_layer(
        directory("usr"), entry("usr/.wh..wh..opq"), entry("usr/bin/app", "new")
    ),
    "a hard link": _with_top_layer(entry("a", "a"), entry("b", kind=LNKTYPE, link="a")),
    "data below a link, as ko writes it": lambda _: ImageDraft([*map(LayerDraft, (BASE, RUN_LINK, KO_DATA))]),
    "labels and annotations": lambda version: ImageDraft(
        settings={"User": "app", "Labels": {"version": version, "org.opencontainers.image.url": version}},
        manifest={"annotations": {"org.opencontainers.image.revision": version}},
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("kind", HONEST_IMAGES)
def test_an_honest_image_causes_no_warning(compare: Compare, kind: str) -> None:
    old, new = map(HONEST_IMAGES[kind], ("first", "second"))
    with small_registry() as registry:
        findings = compare(_push(old, registry, "1.0"), _push(new, registry, "1.1"))
    findings += compare(old.save(), new.save())
    assert [finding for finding in findings if finding["severity"] in ("alarm", "warning")] == []


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("skopeo"), reason="images that skopeo writes, for lack of skopeo")
@pytest.mark.parametrize(
    "destination",
    [
        "docker-archive:copy.tar:widget:1.0",
        "oci-archive:copy.tar:1.0",
        "--dest-compress-format=zstd oci-archive:copy.tar",
    ],
)
def test_a_copy_by_skopeo_has_the_same_files(compare: Compare, tmp_path: Path, destination: str) -> None:
    saved = ImageDraft([*map(LayerDraft, (BASE, EVIL, tar(), tar(), UNDO))]).save()
    (tmp_path / "source.tar").write_bytes(saved)
    command = [
        "skopeo",
        "--insecure-policy",
        "copy",
        "--quiet",
        "oci-archive:source.tar",
        *destination.split(),
    ]
    subprocess.run(command, cwd=tmp_path, check=True)
    findings = compare(saved, (tmp_path / "copy.tar").read_bytes())
    assert _critical(findings) == ""
    assert any("0 changed, 0 added, 0 removed" in finding["message"] for finding in findings)


def _with_settings(**settings: Any) -> ImageDraft:
    return ImageDraft(settings=ImageDraft().settings | settings)


@pytest.mark.parametrize(
    ("draft", "mark", "quote"),
    [
        (_with_settings(StopSignal="SIGKILL"), "warning", "StopSignal: SIGKILL"),
        (_with_settings(NetworkDisabled=True), "warning", "config NetworkDisabled: true"),
        (_with_settings(User="1000:0"), "warning", "User: 1000:0"),
        (_with_settings(User="4294967296"), "alarm", "1000"),
        (_with_settings(Env=["LD_PRELOAD=/evil"]), "alarm", "LD_PRELOAD: /evil"),
        (_with_settings(WorkingDir="/evil", Env=["WorkingDir="]), "warning", "WorkingDir: /evil"),
        (_with_settings(Entrypoint=None), "fact", "Entrypoint: none (was /bin/app)"),
        (
            _with_settings(Labels={"RUN": "podman run --privileged"}),
            "warning",
            "label RUN: podman run --privileged",
        ),
        (
            ImageDraft(manifest={"annotations": {"run.oci.handler": "wasm"}}),
            "warning",
            "manifest annotation run.oci.handler: wasm",
        ),
        (_with_top_layer(entry("etc", kind=DIRTYPE, mode=0o777))("1"), "fact", "etc/: 0777 (was 0755)"),
        (
            _with_top_layer(entry("usr/bin/app", "honest", pax={"uid": "1000"}))("1"),
            "fact",
            "usr/bin/app: 0644, owner 1000:0 (was 0644)",
        ),
        (ImageDraft(config={"architecture": "riscv"}), "warning", "Platform: linux/riscv"),
        (
            ImageDraft(has_layout=False, docker_manifest={"RepoTags": ["debian:latest"]}),
            "warning",
            "Loaded as: debian:latest",
        ),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_every_setting_is_shown(compare: Compare, draft: ImageDraft, mark: str, quote: str) -> None:
    findings = compare(HONEST, draft.save())
    assert quote in [
        text for finding in findings if finding["severity"] == mark for text in finding["details"]
    ]


def test_a_setting_is_not_mistaken_for_a_variable_of_the_same_name(compare: Compare) -> None:
    variable = ["WorkingDir=/evil"]
    old, new = _with_settings(Env=variable), _with_settings(Env=variable, WorkingDir="/evil")
    assert "other-settings" in [finding["code"] for finding in compare(old.save(), new.save())]


def test_an_image_in_a_tar_that_only_go_reads_is_not_taken_for_a_plain_file(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "widget.oci").write_bytes(with_unterminated_checksum(HONEST))
    main(["compare", "--json", str(tmp_path / "widget.oci")])
    assert "Cannot fully inspect the artifact" in _critical(json.loads(capsys.readouterr().out)["findings"])


@pytest.mark.parametrize(
    ("upper_layers", "modes"),
    [
        ([tar(entry("srv/secret/new"))], ["srv/secret/: 0700 or 0755 (was 0700)"]),
        ([tar(entry("srv/secret/.wh.key"))], ["srv/secret/: 0700 or 0755 (was 0700)"]),
        ([tar(entry(".wh.srv")), tar(entry("srv/secret/new"))], ["srv/secret/: 0700 or 0755 (was 0700)"]),
        ([tar(entry("srv/secret/new"), entry("srv/secret", kind=DIRTYPE, mode=0o700))], []),
    ],
)
def test_a_directory_without_an_entry_is_shown_with_both_modes_that_runtimes_give_it(
    compare: Compare, upper_layers: list[bytes], modes: list[str]
) -> None:
    lower = tar(directory("srv"), entry("srv/secret", kind=DIRTYPE, mode=0o700), entry("srv/secret/key"))
    old, new = (ImageDraft([*map(LayerDraft, (BASE, lower, *upper))]) for upper in ([], upper_layers))
    findings = compare(old.save(), new.save())
    assert [text for item in findings if item["code"] == "permissions" for text in item["details"]] == modes


@pytest.mark.parametrize(("label_size", "value_size"), [(2 << 20, 0), (1, 5000)], ids=["label", "value"])
def test_settings_that_padding_pushes_out_of_the_diff_are_named_in_a_warning(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], label_size: int, value_size: int
) -> None:
    old, new = tmp_path / "old.tar", tmp_path / "new.tar"
    padding = {"org.opencontainers.image.description": "x" * label_size}
    old.write_bytes(_with_settings(Env=[f"AUTH={'x' * value_size}1"]).save())
    new.write_bytes(_with_settings(Env=[f"AUTH={'x' * value_size}0"], Labels=padding).save())
    main(["compare", "--diff", str(old), str(new)])
    assert "These files do not fit in the diff" in capsys.readouterr().out


def test_the_diff_shows_the_settings_that_have_changed(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    old, new = tmp_path / "old.tar", tmp_path / "new.tar"
    old.write_bytes(_with_settings(Env=["AUTH=1", "SAFE=yes"], WorkingDir="/v1").save())
    new.write_bytes(_with_settings(Env=["AUTH=0\nSAFE=yes"], WorkingDir="/v2").save())
    main(["compare", "--diff", str(old), str(new)])
    assert [line for line in capsys.readouterr().out.splitlines() if line.startswith(("+", "-"))] == [
        '- │ "Env AUTH": "1"',
        '- │ "Env SAFE": "yes"',
        '+ │ "Env AUTH": "0\\nSAFE=yes"',
        '- │ "WorkingDir": "/v1"',
        '+ │ "WorkingDir": "/v2"',
    ]
