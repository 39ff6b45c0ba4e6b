# SPDX-License-Identifier: Apache-2.0
"""Implements the commands that create and manage requests.

``request``, ``break-glass``, ``hold``, and ``revoke`` each create a request, and share the same steps:
``drafts`` builds the unsigned request, and ``submission`` displays it, asks for confirmation, and then signs
and sends it. ``extend``, ``cancel``, and ``report`` sign a statement about an existing request.
``reuse`` decides whether a request without files may take the files of an earlier request.

``reapproval`` implements ``--reapprove``, which repeats many requests or approvals at once after a key is
revoked or the policy changes. It uses ``resumption`` for requests that a policy change interrupted.

``as_job`` requests a release for a CI job, and ``publish_command`` asks the publisher to deliver a release.
"""
