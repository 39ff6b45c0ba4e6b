# SPDX-License-Identifier: Apache-2.0
"""The agent, which is the client program that each signer runs on their own computer.

The agent holds the signer's keys and keeps a verified copy of the transparency log, called the replica.
It shows a person what they are about to sign, and it signs only what it has shown. The agent does not trust
the coordinator, so the status of a release always comes from the replica.

Commands start by opening an ``Agent`` (see ``agent`` and ``startup``). That object combines the agent home
directory (``home``), the replica (``replica``), and a connection to the coordinator. On an air-gapped
computer, ``air_gap`` replaces the connection with transfer files. Services use the agent through ``context``.

The commands are grouped by task. ``requests`` creates and manages requests, ``decisions`` approves and
rejects them, ``releases`` shows and downloads the results, and ``organization`` manages members, keys, and
the policy. ``review`` examines a request before it is approved, ``signing`` signs and sends statements, and
``service`` keeps the agent running in the background. ``inspection`` reads packages and evidence in a
sandbox.

An agent can also have a special job. A ``publisher`` delivers approved releases to registries, a ``monitor``
reports what registries serve without approval, and ``release_key`` signs for standard tools such as GPG.
"""
