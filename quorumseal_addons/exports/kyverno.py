# SPDX-License-Identifier: Apache-2.0
"""Generates a Kyverno ImageValidatingPolicy that requires a product's release key."""

from collections.abc import Sequence
from textwrap import indent
from typing import Final

from quorumseal_addons.exports.requirements import SignatureRequirement, as_comment
from quorumseal_addons.images.reference import read_reference

_DOCKER_HUB: Final = {"docker.io": "index.docker.io"}
"""The library that Kyverno uses to parse image references has a different name for Docker Hub."""


def write_kyverno_policy(requirement: SignatureRequirement, images: Sequence[str]) -> str:
    """Return a policy in YAML that applies to all images in the repositories that ``images`` lists."""
    return _POLICY.format(
        remarks=as_comment(requirement.remarks),
        name=requirement.product.replace("_", "-"),
        images=" ||\n".join(map(_match, images)),
        key=indent(requirement.release_key.to_pem().decode().strip(), " " * 12),
        organisation=requirement.organisation,
        product=requirement.product,
    )


def _match(image: str) -> str:
    reference = read_reference(image)
    host = _DOCKER_HUB.get(reference.host, reference.host)
    return _IMAGE.format(host=host, repository=reference.repository)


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
    - name: release-key
      cosign:
        key:
          data: |-
{key}
        ctlog: {{insecureIgnoreTlog: true, insecureIgnoreSCT: true}}
  attestations:
    - name: approval
      intoto: {{type: "https://quorumseal.dev/released-image/v1"}}
  variables:
    - name: approvers # This has one list for each image, which is empty unless the release key signed it.
      expression: >-
        (images.containers + images.initContainers + images.ephemeralContainers).map(image,
          ['release-key'].filter(key,
            verifyAttestationSignatures(image, attestations.approval, [attestors[key]]) > 0 &&
            [extractPayload(image, attestations.approval)].all(signed,
              signed.predicate.organisation == '{organisation}' &&
              signed.predicate.product == '{product}' &&
              signed.subject.exists(it, has(it.uri) && image.endsWith('@sha256:' + it.digest.sha256))
            )
          ).map(key, key.split('/')[0])
        )
  validations:
    - expression: variables.approvers.all(names, ['release-key'].filter(name, name in names).size() >= 1)
      message: "This image is not signed by the release key of {product}."
"""
_IMAGE: Final = """\
        isImage(ref) && parseImageReference(ref).registry() == '{host}' &&
        parseImageReference(ref).repository() == '{repository}'"""
