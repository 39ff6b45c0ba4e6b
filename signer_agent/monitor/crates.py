# SPDX-License-Identifier: Apache-2.0
"""Reads the entries of a Cargo index, and compares them with approved crates.

Cargo takes a crate's dependencies and features from the index, and not from the crate's ``Cargo.toml``. An
extra dependency in the entry of an approved crate would therefore run an unapproved build script. This attack
is known as manifest confusion. Development dependencies are ignored, because users never build them.
"""

import io
import json
import re
import tarfile
import tomllib
from typing import Any, Final

from signer_agent.monitor.items import NOT_UNPACKED, Item, fingerprint_of

_DEFAULT_INDEX: Final = re.compile(r"\Ahttps://github\.com/rust-lang/[\w.]+-index\Z")
"""How other registries refer to Cargo's default registry."""


def index_directory(name: str) -> str:
    """Return the directory of a crate's file in an index."""
    return {1: "1", 2: "2", 3: f"3/{name[:1]}"}.get(len(name), f"{name[:2]}/{name[2:4]}")


def read_entry(entry: Any, index_url: str, download_url: str) -> Item:
    """Return the item for an index entry. ``download_url`` is the template in the index's ``config.json``."""
    name, version, sha256 = entry["name"], entry["vers"], entry["cksum"]
    prefix = index_directory(name)
    markers = {"crate": name, "version": version, "prefix": prefix, "lowerprefix": prefix.lower()}
    for marker, value in (markers | {"sha256-checksum": sha256}).items():
        download_url = download_url.replace(f"{{{marker}}}", str(value))
    try:
        used, problem = _what_cargo_uses(entry, index_url), NOT_UNPACKED
    except (AttributeError, LookupError, TypeError):  # One version must not hide the others.
        used, problem = "", "its index entry cannot be read"
    return Item(
        name=f"{name}-{version}.crate",
        fingerprint=fingerprint_of(sha256, used) if re.fullmatch("[0-9a-f]{64}", sha256) else "",
        sha256=sha256,
        is_withdrawn=entry["yanked"] is True,
        problem=problem,
        url=download_url[:2000],
        metadata=json.dumps([index_url, used]),
    )


def _what_cargo_uses(entry: Any, implied_registry: str) -> str:
    """Return a fingerprint of the dependencies and features, normalized as ``cargo publish`` does."""
    dependencies = {
        fingerprint_of(
            [own["name"], own.get("package") or own["name"], own.get("kind") or "normal"],
            _DEFAULT_INDEX.sub("", own.get("registry") or implied_registry)
            .removeprefix("sparse+")
            .rstrip("/"),
            [_requirement(part) for part in own["req"].replace(" ", "").split(",")],
            "".join((own.get("target") or "").split()).replace(",)", ")"),
            [own.get("optional", False), own.get("default_features", True), sorted(own.get("features", ()))],
        )
        for own in entry["deps"]
        if own.get("kind") != "dev"
    }
    features = [*(entry.get("features") or {}).items(), *(entry.get("features2") or {}).items()]
    return fingerprint_of(sorted(dependencies), sorted((name, sorted(own)) for name, own in features))


def _requirement(text: str) -> str:
    """Spell a version requirement as Cargo does, which adds the implied caret and omits build metadata."""
    text = re.sub(r"\A(\d+(\.\d+)?)(\.[*xX]){1,2}\Z", r"\1.*", text.partition("+")[0])
    return f"^{text}" if text[:1].isdigit() and "*" not in text else text


def find_crate_difference(item: Item, crate: bytes) -> str:
    """Describe how the index entry differs from a crate, if it does. Only approved bytes may be passed."""
    index_url, served = json.loads(item.metadata)
    try:
        with tarfile.open(fileobj=io.BytesIO(crate)) as archive:
            files = {member.name.partition("/")[2]: member for member in archive if member.isfile()}
            manifest = tomllib.load(archive.extractfile(files["Cargo.toml"]) or io.BytesIO())
        dependencies = [
            _as_in_index(name, own) | {"kind": kind, "target": target}
            for target, tables in [("", manifest), *manifest.get("target", {}).items()]
            for kind, table in (("normal", "dependencies"), ("build", "build-dependencies"))
            for name, own in tables.get(table, {}).items()
        ]
        # A manifest implies the default registry, but an entry implies its own. These can be the same only if
        # the crate could be published there. Otherwise, a private package could replace a public dependency.
        allowed = manifest["package"].get("publish")
        is_private = isinstance(allowed, list) and "crates-io" not in allowed
        is_private |= any(own["registry"] for own in dependencies)
        entry = {"deps": dependencies, "features": manifest.get("features")}
        expected = {_what_cargo_uses(entry, implied) for implied in ("", "" if is_private else index_url)}
    except (tarfile.TarError, EOFError, AttributeError, LookupError, TypeError, ValueError):
        return "its Cargo.toml cannot be read"
    return "" if served in expected else "its index entry has other dependencies or features than Cargo.toml"


def _as_in_index(name: str, dependency: Any) -> dict[str, Any]:
    fields = {"version": dependency} if isinstance(dependency, str) else dependency
    fields = {key.replace("-", "_"): value for key, value in fields.items()}
    return fields | {
        "name": name,
        "req": fields.get("version", "*"),
        "registry": fields.get("registry_index"),
    }
