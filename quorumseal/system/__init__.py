# SPDX-License-Identifier: Apache-2.0
"""Access to files, settings files, and HTTP servers, with limits on size and time.

``files`` reads regular files up to a maximum size and writes files atomically. ``settings`` builds on it to
load the TOML settings of the coordinator and the agent. ``http_client`` sends requests to untrusted servers,
and enforces one deadline for each whole request. ``address_checks`` keeps requests out of private networks.
``output_files`` keeps an output from replacing a file of another kind.
``services`` runs background threads, and ``libraries`` reports which dependencies are missing.
"""
