# SPDX-License-Identifier: Apache-2.0
"""Reads the coordinator's settings, and assembles its components into a running server.

``settings`` parses ``coordinator.toml`` in the data directory. ``coordinator.running`` then upgrades the
database if needed, validates it with ``database_checks``, and starts the writer, the bundle writer, the gRPC
API, and the ``services``. Until the organization has been created, ``bootstrap`` supplies the draft of the
first policy.

``monitoring_server`` serves health checks and the Prometheus metrics over HTTP.
"""
