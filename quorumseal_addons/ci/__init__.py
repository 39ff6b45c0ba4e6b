# SPDX-License-Identifier: Apache-2.0
"""Lets a CI job at GitHub or GitLab request a release with its OIDC token instead of a stored key.

``as_job`` runs in the job and sends the request to the coordinator, where ``door`` admits it and signs it.
Approvers do not trust that signature: their agents check the token again in ``job_review``.  ``job_token``
contains the token checks that the coordinator and the agents share.
"""
