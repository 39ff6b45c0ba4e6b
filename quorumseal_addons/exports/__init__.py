# SPDX-License-Identifier: Apache-2.0
"""Exports policies and approvals, so that third-party tools can enforce a quorum or a release key.

For ``quorumseal export policy``, ``requirements`` reduces the organization's policy to the signatures that a
tool must require. The modules ``cosign``, ``kyverno``, and ``podman_openshift`` then write those requirements
in the format of each tool. The third-party tools check less than ``quorumseal verify`` does: for example,
they do not learn about revocations.

To verify a quorum, a tool needs each approval as a separate signature. ``approval_files`` builds a signature
file for each approval, both for ``quorumseal export approvals`` and for the coordinator's ``service``, which
publishes them.
"""
