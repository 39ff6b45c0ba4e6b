# SPDX-License-Identifier: Apache-2.0
"""Generates a Kyverno ImageValidatingPolicy that requires a quorum of approvals, or the release key."""

from collections.abc import Iterable, Sequence
from textwrap import indent
from typing import Final

from quorumseal_addons.exports.requirements import SignatureRequirement, as_comment
from quorumseal_addons.images.reference import read_reference

_COUNTED_TOGETHER: Final = ("- Requests: approvals of one image from different requests are added together.",)
_DOCKER_HUB: Final = {"docker.io": "index.docker.io"}
"""The library that Kyverno uses to parse image references has a different name for Docker Hub."""


def write_kyverno_policy(requirement: SignatureRequirement, images: Sequence[str]) -> str:
    """Return a policy in YAML that applies to all images in the repositories that ``images`` lists."""
    prefix = "" if requirement.by_release_key else "notes."
    keys = {
        f"{name}/{number}" if number else name: key
        for name, signer_keys in requirement.keys.items()
        for number, key in enumerate(signer_keys)
    }
    return _POLICY.format(
        remarks=as_comment(
            (*requirement.remarks, *(() if requirement.by_release_key else _COUNTED_TOGETHER))
        ),
        name=requirement.product.replace("_", "-"),
        images=" ||\n".join(map(_match, images)),
        attestors="".join(
            _ATTESTOR.format(name=name, key=indent(key.to_pem().decode().strip(), " " * 12))
            for name, key in keys.items()
        ),
        type=requirement.image_type,
        keys=_quoted_list(keys),
        fields="".join(
            _FIELD.format(name=prefix + name, value=value)
            for name, value in requirement.signed_fields.items()
        ),
        validations="".join(
            _VALIDATION.format(
                count=group.count,
                roles=group.roles,
                names=_quoted_list(group.people),
                people=", ".join(group.people),
            )
            for group in requirement.groups
        ),
    )


def _match(image: str) -> str:
    reference = read_reference(image)
    host = _DOCKER_HUB.get(reference.host, reference.host)
    return _IMAGE.format(host=host, repository=reference.repository)


def _quoted_list(names: Iterable[str]) -> str:
    return ", ".join(f"'{name}'" for name in names)


_POLICY: Final = """\
{remarks}apiVersion: policies.kyverno.io/v1
kind: ImageValidatingPolicy
metadata:
  name: {name}-released
spec:
  webhookConfiguration: {{timeoutSeconds: 30}}
  validationActions: [Deny]
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [pods, pods/ephemeralcontainers]
  matchConditions:
    - name: pod-spec-changed
      expression: request.operation == 'CREATE' || object.spec != oldObject.spec
    - name: uses-listed-repositories # Kyverno 1.19 hangs if two policies check the images of one pod.
      expression: >-
        (object.spec.containers + object.spec.?initContainers.orValue([]) +
        object.spec.?ephemeralContainers.orValue([])).map(it, it.?image.orValue('')).exists(ref,
{images})
  matchImageReferences:
    - expression: >-
{images}
  attestors:
{attestors}  attestations:
    - name: approval
      intoto: {{type: "{type}"}}
  variables:
    - name: approvers # This has one list of approvers for each image.
      expression: >-
        (images.containers + images.initContainers + images.ephemeralContainers).map(image,
          [{keys}].filter(key,
            verifyAttestationSignatures(image, attestations.approval, [attestors[key]]) > 0 &&
            [extractPayload(image, attestations.approval)].all(signed,
{fields}              signed.subject.exists(it, has(it.uri) && image.endsWith('@sha256:' + it.digest.sha256))
            )
          ).map(key, key.split('/')[0])
        )
  validations:
{validations}"""
_IMAGE: Final = """\
        isImage(ref) && parseImageReference(ref).registry() == '{host}' &&
        parseImageReference(ref).repository() == '{repository}'"""
_ATTESTOR: Final = """\
    - name: {name}
      cosign:
        key:
          data: |-
{key}
        ctlog: {{insecureIgnoreTlog: true, insecureIgnoreSCT: true}}
"""
_FIELD: Final = """\
              signed.predicate.{name} == '{value}' &&
"""
_VALIDATION: Final = """\
    - expression: variables.approvers.all(names, [{names}].filter(name, name in names).size() >= {count})
      message: "This image requires approval from {count} of {roles}. Too few of these signed: {people}"
"""
