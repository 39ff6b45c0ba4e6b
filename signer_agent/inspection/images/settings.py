# SPDX-License-Identifier: Apache-2.0
"""Compares the settings, labels, and annotations of images with those of the previous release.

Any runtime setting or variable can change what a container runs, and every language adds variables of its
own, so no list of dangerous names could be complete. Every change to one is therefore a warning, except for
a new version number.

A value can be a secret. The findings, which are signed and kept, therefore have only the names.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.record.finding_types import (
    CHANGED_LABELS,
    CHANGED_SETTINGS,
    MAX_DETAILS,
    Finding,
    fact,
    warning,
)
from signer_agent.inspection.images.model import ImagePlatform, LocalImage

_VERSION_VARIABLE: Final = re.compile(
    r"Env (?:\w+_)?(?:VERSION|RELEASE|SHA\d*|COMMIT|REVISION|DATE)", re.ASCII
)
_PLAIN_WORD: Final = re.compile(r"[\w.+:~-]+", re.ASCII)
_MAX_LABEL_CHARS: Final = 110


class SettingChange(Frozen):
    """A setting that was added, changed, or removed. The field names are also the keys of ``--json``."""

    name: str
    place: str
    """The image and the platforms that have this change, or an empty string if all of them do."""
    old: str | None
    new: str | None
    is_label: bool

    @property
    def is_warning(self) -> bool:
        if self.is_label:
            return False
        if self.old is None or self.new is None:
            return True
        return not (_VERSION_VARIABLE.fullmatch(self.name) and _PLAIN_WORD.fullmatch(self.new))

    @property
    def full_name(self) -> str:
        return f"{self.name} ({self.place})" if self.place else self.name

    @property
    def lines(self) -> list[tuple[str, str]]:
        """The old and the new value as lines of a diff, each with its sign."""
        values = ("-", self.old), ("+", self.new)
        return [(sign, f"{self.full_name}: {value}") for sign, value in values if value is not None]


def compare_settings(images: Iterable[LocalImage]) -> list[SettingChange]:
    """Return the changes, with the warnings first. A platform without a counterpart has only new settings."""
    changes = []
    for image in images:
        platforms_of = defaultdict[tuple[str, bool, str | None, str | None], list[str]](list)
        for platform in image.platforms:
            old = _index_settings(image.find_earlier(platform))
            new = _index_settings(platform)
            for key in new | old:
                if old.get(key) != new.get(key):
                    platforms_of[*key, old.get(key), new.get(key)].append(platform.name)

        for (name, is_label, old_value, new_value), platforms in platforms_of.items():
            place = image.name_place(platforms)
            change = SettingChange(name=name, place=place, old=old_value, new=new_value, is_label=is_label)
            changes.append(change)

    return sorted(changes, key=lambda change: (not change.is_warning, change.is_label))


def _index_settings(platform: ImagePlatform | None) -> dict[tuple[str, bool], str]:
    settings = platform.settings if platform else ()
    return {(setting.name, setting.is_label): setting.value for setting in settings}


def report_settings(changes: Sequence[SettingChange], *, is_first: bool) -> Iterator[Finding]:
    """Yield findings that name the changed settings. In a first release, they are only information."""
    if controlling := [change.full_name for change in changes if change.is_warning]:
        if is_first:
            yield fact(CHANGED_SETTINGS, "Settings that control how a container starts", controlling)
        else:
            message = "New, changed, or removed settings that control how a container starts"
            yield warning(CHANGED_SETTINGS, message, controlling)

    if others := [change.full_name for change in changes if not change.is_warning]:
        message = (
            "Labels and annotations" if is_first else "Changed version variables, labels, or annotations"
        )
        yield fact(CHANGED_LABELS, message, others)


def list_values(changes: Sequence[SettingChange]) -> dict[str, list[tuple[str, str]]]:
    """Return the lines that a screen shows in place of those findings' names, by the finding's code.

    A change that causes a warning is complete. The others would let a requester fill the screen without any
    warning, so there are only as many as a screen would name, and they are shortened.
    """
    controlling = [change for change in changes if change.is_warning]
    others = [change for change in changes if not change.is_warning]

    values = defaultdict[str, list[tuple[str, str]]](list)
    for change in controlling:
        values[CHANGED_SETTINGS] += change.lines
    for change in others[:MAX_DETAILS]:
        values[CHANGED_LABELS] += [(sign, _shorten(text)) for sign, text in change.lines]
    return dict(values)


def _shorten(text: str) -> str:
    if len(text) <= _MAX_LABEL_CHARS:
        return text
    return f"{text[:_MAX_LABEL_CHARS]}… (the rest is in the diff)"
