# SPDX-License-Identifier: Apache-2.0
"""Files by which other people's tools demand what the policy does.

``export policy`` makes a ``demand`` of the policy, and writes it for ``cosign``, ``kyverno``, ``openshift``
or ``podman``.  ``export approvals`` and the coordinator's ``service`` write the ``approval_files`` that those
tools read.
"""
