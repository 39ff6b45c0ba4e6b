# SPDX-License-Identifier: Apache-2.0
"""The formats of other tools and services.

``openpgp`` and ``openssh`` write the keys and signatures that GPG and ``ssh-keygen`` verify. ``npm_metadata``
defines what must match between an npm registry and an approved tarball.

``oidc_token`` verifies the OpenID Connect token with which a CI job requests a release. The coordinator
checks the token and signs the request for the job. A compromised coordinator could invent such a request, so
each approver's agent checks the token again, with ``job_request_checks``.
"""
