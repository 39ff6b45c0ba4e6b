# SPDX-License-Identifier: Apache-2.0
"""Exports policies with which Kyverno, podman, and OpenShift require a product's release key.

For ``quorumseal export policy``, ``requirements`` finds the release key in the organization's policy. The
modules ``kyverno`` and ``podman_openshift`` then write that requirement in the format of each tool. These
tools check less than ``quorumseal verify`` does: for example, they do not learn about revocations.

No export lets a tool count individual approvals. Such a tool would accept a release that was vetoed, that
missed its deadline, or that its own requester approved. The release key signs only after a full verification.
"""
