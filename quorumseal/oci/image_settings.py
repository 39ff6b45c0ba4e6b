# SPDX-License-Identifier: Apache-2.0
"""Turns the fields of an image's documents into settings, which a review compares with the previous release.

Each field of an image is treated in one of three ways::

    treatment   which fields                                     if the field changes
    setting     A runtime acts on it, or we do not know it.      The review warns.
    label       It is any other label or annotation.             The review lists the change.
    ignored     It only records the build, such as ``created``.  Nothing is shown.

Settings and labels are pairs of a name and a text. A review matches the old and the new image's pairs by
name, and shows that name to approvers, so it says where in the image the value is::

    "Cmd"                 "serve --port 80"     a known setting
    "Env PATH"            "/bin"                one environment variable
    "Manifest field foo"  "1"                   an unknown field, as JSON
    "label maintainer"    "alice"               a label

Podman acts on the labels and annotations in its own namespaces, so ``split_labels`` makes those settings.

``read_configuration`` reads the known settings and the labels. The ``unknown_`` functions return all other
fields of each kind of document as settings, so that nothing is overlooked because it is unknown.

Another spelling of a known field, such as ``cmd`` for ``Cmd``, is refused, and does not become a setting.
Approvers might accept a hostile ``cmd`` while ``Cmd`` overrides it. A later release could then remove
``Cmd``, and ``cmd`` would take effect although it has not changed.
"""

import json
import re
import shlex
from collections.abc import Mapping
from typing import Any, Final

from quorumseal.errors import quoted
from quorumseal.frozen import Frozen
from quorumseal.oci.manifests import (
    CONTENT_FIELDS,
    check_field_names,
    read_json,
    read_object,
    read_strings,
    read_text_map,
    refuse_image,
)

_SCHEMA_VERSION: Final = 2
DESCRIPTIVE_ANNOTATION: Final = re.compile(r"org\.opencontainers\.image\.(?!ref\.)")
"""Matches the standard annotations that only describe an image, such as the time when it was built.

The exception is ``org.opencontainers.image.ref.name``, because tools look an image up by that name.
"""
_PODMAN_PREFIXES: Final = ("io.podman.", "io.containers.")
"""Podman acts on labels and annotations with these prefixes. One turned off its sandbox (CVE-2026-94603)."""
_NAME_FIELDS: Final = ("os", "architecture", "variant", "os.version")
"""The parts of a platform's name, such as ``linux/arm64/v8``."""
_PLATFORM_FIELDS: Final = (*_NAME_FIELDS, "os.features")
"""The fields by which a runtime chooses a platform."""
_SETTING_TYPES: Final[Mapping[str, type]] = {
    "User": str,
    "Entrypoint": list,
    "Cmd": list,
    "Env": list,
    "WorkingDir": str,
    "ExposedPorts": dict,
    "Volumes": dict,
    "StopSignal": str,
    "Healthcheck": dict,
    "Shell": list,
    "OnBuild": list,
}
"""The known settings, with their JSON types."""
_CONTAINER_RECORDS: Final = ("Image", "Hostname")
"""Some builders record their temporary container in these fields. They are treated as labels."""
_OPTIONAL_SETTINGS: Final = (
    *("AttachStdin", "AttachStdout", "AttachStderr", "Tty", "OpenStdin", "StdinOnce"),
    *("Domainname", "ArgsEscaped", "NetworkDisabled", "MacAddress"),
)
"""Some versions of Docker write these settings even if they are empty, which is the same as omitting them."""
_BUILD_RECORDS: Final = (
    *("created", "author", "comment", "history", "container", "parent", "docker_version"),
    *("moby.buildkit.cache.v0", "moby.buildkit.buildinfo.v1"),
)
"""The fields of a configuration that only record how the image was built. They are ignored."""


class Configuration(Frozen):
    """The parsed configuration of an image. Its strings come from the image's builder and are untrusted."""

    platform: str
    """The platform's name, such as ``linux/amd64``."""
    platform_fields: dict[str, Any]
    """The fields from which that name was made, and ``os.features``, which the name does not show."""
    settings: dict[str, str]
    """What controls whether a runtime chooses this image, and how it starts. Lists are shell-quoted."""
    labels: dict[str, str]
    """The labels, and the other fields that only describe the image."""
    diff_ids: tuple[str, ...] | None
    """The digests of the uncompressed layers, or None if the configuration describes no file system."""


def read_configuration(data: bytes) -> Configuration:
    """Parse a configuration, and refuse settings that runtimes could interpret differently.

    A configuration has two nested objects with settings. ``config`` says how a container starts, and
    ``container_config`` records the temporary container in which the image was built.

    The result lacks the unknown fields at the top level, because this may be the configuration of something
    else, such as a Helm chart. A caller that has found it to be an image adds ``unknown_config_fields``.
    """
    fields = read_object(read_json(data), *_PLATFORM_FIELDS, "config", "container_config", "rootfs")
    runtime = read_object(fields.get("config") or {}, *_SETTING_TYPES, "Labels")
    for structure in runtime, runtime.get("Healthcheck"), fields.get("container_config"):
        check_field_names(structure)

    # Podman prefers the health check in ``container_config``, while Docker uses the one in ``config``.
    healthcheck = read_object(fields.get("container_config") or {}, "Healthcheck").get("Healthcheck")
    if healthcheck is not None and healthcheck != runtime.get("Healthcheck"):
        refuse_image("it has two different health checks")

    diff_ids = None
    if "rootfs" in fields:
        rootfs = read_object(fields["rootfs"], "diff_ids")
        diff_ids = read_strings(rootfs.get("diff_ids") or [])

    settings = _read_settings(runtime)
    podman_settings, labels = split_labels("label", read_text_map(runtime.get("Labels")))
    for name in _CONTAINER_RECORDS:
        if runtime.get(name):
            labels[f"config {name}"] = json.dumps(runtime[name])

    return Configuration(
        platform=read_platform_name(fields),
        platform_fields=read_platform_fields(fields),
        settings=settings | podman_settings,
        labels=labels,
        diff_ids=diff_ids,
    )


def split_labels(source: str, texts: Mapping[str, str]) -> tuple[dict[str, str], dict[str, str]]:
    """Return the labels or annotations that are settings, and the others. ``source`` starts each name."""
    settings = dict[str, str]()
    labels = dict[str, str]()
    for name, text in texts.items():
        if name.startswith(_PODMAN_PREFIXES):
            settings[f"{source} {name}"] = text
        else:
            labels[f"{source} {name}"] = text
    return settings, labels


def _read_settings(runtime: Mapping[str, Any]) -> dict[str, str]:
    """Return the known runtime settings, followed by the unknown ones, on which a runtime could also act."""
    settings = {name: _read_setting(name, runtime[name]) for name in _SETTING_TYPES if runtime.get(name)}
    # That has also checked the type of Env. Each variable is a setting of its own, to be compared by itself.
    settings.pop("Env", None)
    settings |= _read_environment(runtime.get("Env") or [])

    for name, value in runtime.items():
        is_unset = name in _OPTIONAL_SETTINGS and not value
        if not is_unset and name not in (*_SETTING_TYPES, *_CONTAINER_RECORDS, "Labels"):
            settings[f"config {name}"] = json.dumps(value)
    return settings


def _read_environment(variables: list[str]) -> dict[str, str]:
    """Return the variables. Refuse one with no value or with two, which programs resolve differently."""
    values = dict[str, str]()
    for variable in variables:
        name, separator, value = variable.partition("=")
        if name[:1].isspace():  # Podman strips the space, so this could be a second value for another name.
            refuse_image(f"the name of its environment variable {quoted(name)} starts with white space")

        first_value = values.setdefault(name, value)
        if not separator or value != first_value:
            refuse_image(f"its environment variable {quoted(name)} does not have exactly one value")
    return {f"Env {name}": value for name, value in values.items()}


def _read_setting(name: str, value: Any) -> str:
    if not isinstance(value, _SETTING_TYPES[name]):
        refuse_image(f"its setting {name} has the wrong type")

    if isinstance(value, dict):
        return json.dumps(value, sort_keys=True)
    if isinstance(value, str):
        return value
    return shlex.join(read_strings(value))


def read_platform_fields(value: object) -> dict[str, Any]:
    """Return the fields that name a platform, from a configuration or from an entry of an index."""
    fields = read_object(value, *_PLATFORM_FIELDS)
    return {name: fields[name] for name in _PLATFORM_FIELDS if fields.get(name)}


def usual_platform_fields(name: str) -> dict[str, str]:
    """Return the fields that a reader of a name expects, such as os and architecture for linux/amd64.

    If an image's real fields differ from these, its name does not tell all, so callers make them a setting.
    """
    parts = name.split("/") if name else []
    return dict(zip(("os", "architecture", "variant"), parts, strict=False))


def read_platform_name(value: object) -> str:
    fields = read_object(value, *_NAME_FIELDS)
    parts = read_strings([fields[key] for key in _NAME_FIELDS if fields.get(key)])
    name = "/".join(parts)
    # Screens show the name without quotes, and a slash would make it ambiguous.
    if not all(re.fullmatch(r"[\w.+-]{1,64}", part, re.ASCII) for part in parts):
        refuse_image(f"its platform {quoted(name)} has an invalid name")
    return name


def unknown_fields(source: str, fields: Mapping[str, Any], *known: str) -> dict[str, str]:
    """Return a setting for each field that is not ``known``. ``source`` starts the name of each setting."""
    check_field_names(fields)
    others = [name for name in fields if name not in known]
    return {f"{source} field {name}": json.dumps(fields[name]) for name in others}


def unknown_top_level_fields(source: str, fields: Mapping[str, Any], *known: str) -> dict[str, str]:
    """Return the unknown fields at the top level of a manifest or an index."""
    if fields.get("schemaVersion") == _SCHEMA_VERSION:  # Any other version becomes a setting.
        known += ("schemaVersion",)
    return unknown_fields(source, fields, "mediaType", "annotations", *known)


def unknown_manifest_fields(manifest: Mapping[str, Any], *known: str) -> dict[str, str]:
    """Return the unknown fields of a validated manifest, including those of its config and its layers."""
    descriptors = {"Config descriptor": manifest["config"]}
    for number, layer in enumerate(manifest["layers"], 1):
        descriptors[f"Layer {number}"] = layer

    settings = unknown_top_level_fields("Manifest", manifest, "config", "layers", *known)
    for source, descriptor in descriptors.items():
        settings |= unknown_fields(source, descriptor, *CONTENT_FIELDS, "annotations")
    return settings


def unknown_config_fields(data: bytes) -> dict[str, str]:
    """Return the unknown fields of an image's configuration, which ``read_configuration`` has accepted."""
    fields = read_json(data)
    known = [*_PLATFORM_FIELDS, *_BUILD_RECORDS, "config", "rootfs"]
    # ``container_config`` is only a record of the build, unless ``config`` is missing. Buildah then uses it.
    if isinstance(fields.get("config"), dict):
        known.append("container_config")
    settings = unknown_fields("Config", fields, *known)

    # The only standard type of file system is "layers". Any other type becomes a setting.
    rootfs = fields.get("rootfs", {})
    known = ["diff_ids", "type"] if rootfs.get("type") == "layers" else ["diff_ids"]
    return settings | unknown_fields("Rootfs", rootfs, *known)


def settings_of_entry(entry: Mapping[str, Any], name: str) -> dict[str, str]:
    """Return an index's entry as one setting, unless the entry says nothing but the platform ``name``.

    Runtimes choose an entry by more than its platform. Podman, for example, prefers one that has a certain
    annotation. The setting therefore has everything but the location and the descriptive annotations.
    """
    fields = {key: value for key, value in entry.items() if key not in CONTENT_FIELDS}
    annotations = read_text_map(fields.pop("annotations", None))
    others = {key: text for key, text in annotations.items() if not DESCRIPTIVE_ANNOTATION.match(key)}
    if others:
        fields["annotations"] = others

    if fields == {"platform": usual_platform_fields(name)}:
        return {}
    return {"Entry in the index": json.dumps(fields)}
