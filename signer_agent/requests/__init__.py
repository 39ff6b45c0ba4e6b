# SPDX-License-Identifier: Apache-2.0
"""Implements the commands that create and manage requests.

``request``, ``break-glass``, ``hold``, and ``revoke`` each create a request, and share the same steps:
``drafts`` builds the unsigned request, and ``submission`` displays it, asks for confirmation, and then signs
and sends it. ``extend``, ``cancel``, and ``report`` sign a statement about an existing request.

A request without files repeats its signer's earlier one. ``reuse`` supplies the files and the details.

``as_job`` requests a release for a CI job, and ``publish_command`` asks the publisher to deliver a release.
"""
