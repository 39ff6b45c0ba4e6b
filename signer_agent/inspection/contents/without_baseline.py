# SPDX-License-Identifier: Apache-2.0
"""Reassesses the findings of an artifact that was not compared with a previous version (ADR 31).

Without a previous version, the rules report all contents as new. That is misleading in two cases, each of
which has a function here: in a product's first release, and if the previous release exists but its files are
unavailable. The second function never lowers or removes a critical finding, so an attacker cannot get rid of
one by withholding the previous release. The first lowers only ``setup.py``, which remains a warning.
"""

import re
from collections.abc import Iterator, Sequence

from quorumseal.frozen import replace
from quorumseal.record.finding_types import CANNOT_SHOW
from quorumseal.record.severity import Severity
from signer_agent.inspection.contents.changes import NEW_ADDRESS, RPM_NOT_INSPECTED
from signer_agent.inspection.installers.controlling_files import CONTROLLING_FILE
from signer_agent.inspection.observations import Observation


def reassess_first_release(
    observations: Sequence[Observation], names: Sequence[str]
) -> Iterator[Observation]:
    """Yield the findings of a first release, in which the package's ordinary parts are only information.

    Args:
        observations: The observations that result from treating all contents as new.
        names: The names of the product and of its packages in the policy. A module counts as the package's
            own only if it has one of these names, because any other could replace that of another package.
            The requester chooses the artifact's name, so that name must not count.
    """
    folded_names = [_fold(name) for name in names]
    for observation in observations:
        if observation.code in (CONTROLLING_FILE, CANNOT_SHOW):
            observation = _without_comparison(observation)
        if observation.severity is Severity.WARNING and _is_ordinary(observation, folded_names):
            observation = replace(observation, severity=Severity.FACT)
        if _is_setup_script(observation):
            observation = replace(_without_comparison(observation), severity=Severity.WARNING)
        yield observation


def _is_setup_script(observation: Observation) -> bool:
    """Return whether an observation is about ``setup.py``, which many ordinary source distributions have."""
    file_names = [detail.text for detail in observation.details if not detail.sign]
    return observation.code == "install-script" and file_names[:1] == ["setup.py"]


def _is_ordinary(observation: Observation, names: Sequence[str]) -> bool:
    if observation.code == "new-module":
        file_names = [detail.text.rpartition("/")[2] for detail in observation.details]
        modules = [file_name.partition(".")[0] for file_name in file_names]
        return all(_fold(module) in names for module in modules)
    if observation.code == CONTROLLING_FILE:
        return not any(detail.bypasses_registry for detail in observation.details)
    return observation.code in ("new-path", NEW_ADDRESS)


def _fold(name: str) -> str:
    """Normalize a name as in PEP 503, so that ``Acme-SDK`` and ``acme_sdk`` are equal."""
    return re.sub(r"[-_.]+", "-", name.lower())


def reassess_uncompared(observations: Sequence[Observation]) -> Iterator[Observation]:
    """Yield the findings of an artifact whose previous version is unavailable, without calling anything new.

    The caller must add the warning ``baseline-missing``. It replaces the warnings that would only be true if
    the contents were new.
    """
    for observation in map(_without_comparison, observations):
        if observation.severity is Severity.WARNING and observation.code != RPM_NOT_INSPECTED:
            yield replace(observation, severity=Severity.UNKNOWN)
        else:
            yield observation


def _without_comparison(observation: Observation) -> Observation:
    details = tuple(replace(detail, is_new_file=False) for detail in observation.details)
    return replace(observation, message=observation.uncompared_message, details=details)
