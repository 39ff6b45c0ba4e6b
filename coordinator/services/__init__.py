# SPDX-License-Identifier: Apache-2.0
"""The basis of the coordinator's background services, and the service for CI jobs.

A service runs in its own thread and follows the log. If a service fails, ``doctor`` reports the error, and
the coordinator continues to collect approvals. ``coordinator.server.services`` lists and starts the services.

Each service reaches the running coordinator through ``context``. ``passkey_links`` creates the links that
notifications send and the dashboard accepts.

``oidc_admission`` lets CI jobs request releases. The other services have their own packages: ``dashboard``,
``notifications``, and ``release_key``.
"""
