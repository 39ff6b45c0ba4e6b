# SPDX-License-Identifier: Apache-2.0
"""Reviews a request on the signer's own computer, and signs the signer's approval or rejection.

``review`` builds a list of findings from several sources. It first verifies the token of a request that
came from a CI job. ``local_artifacts`` and ``images`` compare the signer's copies of the files, and the
images in their registries, with the hashes in the request. ``log_findings`` looks for anything unusual in
the log. ``inspection`` passes the files and the requester's ``evidence`` to the inspector, which examines
their contents, and ``diff`` shows what changed since the previous release. ``repeated_request`` tells a
signer who has approved the same files before, and ``release_order`` reports if the previous release may not
be the newest one.

``approval`` asks for confirmation, and then signs an approval that records exactly the findings that the
signer saw. ``objections`` signs vetoes, rejections, and cancellations, which need no review, and
``objection_prompt`` explains their effects.

A module's tests are in the file of the same name in ``tests/signer_agent/releases``, unless its docstring
names others.
"""
