# SPDX-License-Identifier: Apache-2.0
"""Lets a CI job at GitHub or GitLab request a release with its OIDC token instead of a stored key.

A job requests a release by sending its CI provider's OpenID Connect (OIDC) token to the coordinator. The code
that runs in the CI job is in ``as_job``. In the coordinator, ``oidc_admission`` checks the token, signs the
request for the job, and repeats the request if a policy change interrupts it.

Approvers do not trust the coordinator's signature, because a compromised coordinator could invent a request.
The approvers' agents check the token again in ``job_request_checks``. The coordinator and the agents share
the checks in ``oidc_token``.
"""
