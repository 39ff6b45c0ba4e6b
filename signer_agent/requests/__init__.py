# SPDX-License-Identifier: Apache-2.0
"""Implements the commands that create and manage requests.

``request``, ``break-glass``, ``hold``, and ``revoke`` each create a request, and share the same steps:
``drafts`` builds the unsigned request, and ``submission`` displays it, asks for confirmation, and then signs
and sends it. ``extend``, ``cancel``, and ``report`` sign a statement about an existing request.

A request without files repeats an earlier one. If a policy change interrupted that request, ``resumption``
signs it again unchanged, so that its approvals can be renewed. Otherwise, ``reuse`` decides whether a new
request may take its files. ``reapproval`` implements ``--reapprove``, which loops over all affected requests.

``as_job`` requests a release for a CI job, and ``publish_command`` asks the publisher to deliver a release.
"""
