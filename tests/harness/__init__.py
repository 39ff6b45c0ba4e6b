# SPDX-License-Identifier: Apache-2.0
"""Shared test helpers, mainly example organizations whose members sign with real keys.

``keys`` derives a reproducible key from a label such as ``alice/phone``, and ``documents`` builds policies
and statements with those keys. The organizations differ in how much of the product they run. Use the smallest
organization that includes the code under test.

``ExampleOrg`` writes to a log that checks nothing, so it can produce invalid input for verifiers.
``InMemoryOrg`` runs the coordinator's state machine. ``DatabaseOrg`` adds the log writer and a database, and
``GrpcOrg`` serves the gRPC API. ``CliOrg`` runs signers' commands against an ``InMemoryOrg`` in the test
process. ``ProcessOrg`` runs the coordinator and every command in separate processes.

The other modules provide external services, such as PostgreSQL, Vault, an OIDC issuer, and web servers.
"""
