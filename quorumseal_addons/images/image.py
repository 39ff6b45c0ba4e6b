# SPDX-License-Identifier: Apache-2.0
"""Read an image's platforms, with their layers and configuration.  No layer's content is read."""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from quorumseal.kernel.documents import Sha256, Subject
from quorumseal.refusal import quoted
from quorumseal.rules.images import IMAGE_SCHEME, RequestedImage
from quorumseal.terminal.words import count_text, size_text
from quorumseal.value import Value, field, replace
from quorumseal_addons.images.errors import ImageError
from quorumseal_addons.images.reference import Reference
from quorumseal_addons.images.registry import (
    INDEXES,
    MANIFESTS,
    FetchedManifest,
    Repository,
    digest_in,
    objects_in,
    read_json,
)

MAX_PLATFORMS: Final = 64
_MAX_LAYERS: Final = 1024
_MAX_LAYER_BYTES: Final = 1 << 50
_NO_PLATFORM: Final = "unknown/unknown"  # builders write this platform on attestations
_SETTINGS: Final = tuple(
    "User Entrypoint Cmd Env WorkingDir ExposedPorts Volumes StopSignal Healthcheck Shell OnBuild".split()  # noqa: SIM905 - a list of words
)


class Layer(Value):
    """An archive with a part of a platform's files."""

    digest: str
    size: int


class Platform(Value):
    """An image for one kind of machine."""

    name: str
    """``linux/arm64/v8``."""
    digest: str
    created: str
    labels: dict[str, str]
    settings: dict[str, str]
    """How it runs: its user, its command, its environment."""
    layers: tuple[Layer, ...]
    config: bytes = field(repr=False)
    """Its configuration, byte for byte."""

    @property
    def size(self) -> int:
        return sum(layer.size for layer in self.layers)


class Image(Value):
    """The image that one digest names."""

    digest: str
    platforms: tuple[Platform, ...]
    is_index: bool
    """Whether the platforms have digests of their own."""


def inspect_image(repository: Repository, wanted: str) -> Image:
    """Read an image by its tag or digest; compare each part with the digest that names it."""
    document = repository.fetch_manifest(wanted)
    if document.media_type in MANIFESTS:
        return Image(digest=document.digest, platforms=(_platform(repository, document),), is_index=False)
    if document.media_type not in INDEXES:
        raise _malformed(f"{repository} has no image there, but {quoted(document.media_type)}")
    platforms = tuple(_platforms(repository, document))
    if not 1 <= len(platforms) <= MAX_PLATFORMS or len({p.name for p in platforms}) != len(platforms):
        raise _malformed(f"an image has 1 to {MAX_PLATFORMS} platforms, each once, this one {len(platforms)}")
    return Image(digest=document.digest, platforms=platforms, is_index=True)


def _platforms(repository: Repository, index: FetchedManifest) -> Iterator[Platform]:
    listed = objects_in(index.read(), "manifests")
    if len(listed) > 2 * MAX_PLATFORMS:
        raise _malformed(f"its index lists {len(listed)} manifests, more than any image has")
    for each in listed:
        name = _platform_name(each.get("platform") or {})
        if name == _NO_PLATFORM:
            continue
        if each.get("mediaType") not in MANIFESTS:
            raise _malformed("its index lists another index, so its bytes are not fixed")
        document = repository.fetch_manifest(digest_in(each))
        if document.media_type not in MANIFESTS:
            raise _malformed("its index leads to another one")
        found = _platform(repository, document)
        shorter, longer = sorted([name, found.name], key=len)  # either name may lack its end, such as /v8
        if shorter and not f"{longer}/".startswith(f"{shorter}/"):
            raise _malformed(f"its index says {name} of an image for {found.name}")
        yield replace(found, name=longer)


def _platform(repository: Repository, document: FetchedManifest) -> Platform:
    manifest = document.read()
    layers = tuple(_layers(manifest))
    data = repository.fetch_blob(digest_in(manifest.get("config")))
    config = read_json(data)
    runs = config.get("config") or {}
    if not isinstance(runs, dict):
        raise _malformed("its configuration is none")
    labels = runs.get("Labels") or {}
    return Platform(
        name=_platform_name(config),
        digest=document.digest,
        created=str(config.get("created") or ""),
        labels={str(name): str(value) for name, value in labels.items()} if isinstance(labels, dict) else {},
        settings={name: _setting_text(runs[name]) for name in _SETTINGS if runs.get(name)},
        layers=layers,
        config=data,
    )


def _layers(manifest: Mapping[str, Any]) -> Iterator[Layer]:
    listed = objects_in(manifest, "layers")
    if len(listed) > _MAX_LAYERS:
        raise _malformed(f"it has {len(listed)} layers")
    for each in listed:
        if each.get("urls") or "foreign" in str(each.get("mediaType")):
            raise ImageError(
                "image.foreign_layer",
                "one of its layers is on another server, which may change or delete it",
                "Push the image with all its layers (dockerd: --allow-nondistributable-artifacts).",
            )
        size = each.get("size")
        if not isinstance(size, int) or not 0 <= size < _MAX_LAYER_BYTES:
            raise _malformed("a layer has no size")
        yield Layer(digest=digest_in(each), size=size)


def requested_image(reference: Reference, image: Image, name: str = "") -> RequestedImage:
    """Return an image as a request lists it, called by its path or ``name``; cosign shows the first name."""
    name = name or reference.repository
    named = {name: image.digest}
    for platform in image.platforms if image.is_index else ():
        named[f"{name}/{platform.name.replace('/', '-')}"] = platform.digest
    uri = f"{IMAGE_SCHEME}{reference}"
    subjects = tuple(Subject(name=name, digest=hash_of(digest), uri=uri) for name, digest in named.items())
    return RequestedImage(uri=uri, subjects=subjects)


def hash_of(digest: str) -> Sha256:
    return Sha256(sha256=bytes.fromhex(digest.removeprefix("sha256:")))


def describe_image(image: Image, previous: Image | None) -> Iterator[tuple[str, list[str]]]:
    """Yield a heading for each platform, with its lines.  Settings come first: no labels push them aside."""
    earlier = {platform.name: platform for platform in previous.platforms} if previous else {}
    for platform in image.platforms:
        name = platform.name or "any platform"
        made = f", made {platform.created[:10]}" if platform.created > "1980" else ""
        if was := earlier.pop(platform.name, None):
            lines = list(_list_changes(was, platform))
        else:
            labels = {f"label {name}": value for name, value in platform.labels.items()}
            lines = [f"{name}: {value}" for name, value in (platform.settings | labels).items()]
        layers = count_text(len(platform.layers), "layer")
        yield f"{name}: {size_text(platform.size)} in {layers}{made}", lines
    yield from ((f"no longer for {name}", []) for name in earlier)


def _list_changes(previous: Platform, now: Platform) -> Iterator[str]:
    had, has = ({layer.digest for layer in each.layers} for each in (previous, now))
    if added := [layer for layer in now.layers if layer.digest not in had]:
        size = size_text(sum(layer.size for layer in added))
        yield f"new layers: {len(added)} of {len(now.layers)}, {size}"
    if gone := had - has:
        yield f"layers gone: {len(gone)} of {len(previous.layers)}"
    if had == has and now.layers != previous.layers:
        yield "the same layers, in another order: what one hides of another may have changed"
    for what, old, new in (("", previous.settings, now.settings), ("label ", previous.labels, now.labels)):
        for name in sorted(old.keys() | new.keys()):
            if old.get(name) != new.get(name):
                was = f"was {old[name]}" if name in old else "new"
                yield f"{what}{name}: {new.get(name, 'none')} ({was})"


def _setting_text(value: object) -> str:
    if isinstance(value, list):
        return " ".join(map(str, value))
    if isinstance(value, dict):
        return " ".join(f"{name}={value[name]}" if value[name] else name for name in sorted(value))
    return str(value)


def _platform_name(platform: object) -> str:
    if not isinstance(platform, dict):
        raise _malformed("a platform has no name")
    parts = [platform.get(part) for part in ("os", "architecture", "variant", "os.version")]
    return "/".join(str(part) for part in parts if part)


def _malformed(what: str) -> ImageError:
    return ImageError("image.malformed", f"this is no image that can be approved: {what}")
