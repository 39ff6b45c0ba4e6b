# SPDX-License-Identifier: Apache-2.0
"""The interfaces between the core of Quorumseal and its add-ons.

The core never imports an add-on statically. ``quorumseal.addon_registry`` lists each add-on's modules, and
the core loads them when they are needed. A module is one of four kinds.

A *command* is a subcommand of ``quorumseal``. It reads the log through a host object (``host_interfaces``),
and it can ask the agent to propose a policy change (``policy_proposals``).

A *service* runs in a background thread of an agent or a coordinator, and also receives a host object. A
coordinator's host offers more: services can follow the log (``log_subscribers``), answer RPCs from agents
(``rpc``), and enroll passkeys (``passkey_host``). ``release_exporters`` builds on that to publish files for
each valid release, and records its progress with ``export_progress``. ``release_scans`` finds the releases
that new log entries affect.

A *worker* parses untrusted data, so it runs in a separate process that is not given the signing key
(``child_process``). Workers inspect artifacts (``inspector_runner``), render diffs (``diff_display``), and
look up container images (``image_lookup``).

A *hook* provides a function that the core calls directly for one feature (``hooks``).

If a service or a worker is missing, crashes, or hangs, the core keeps running. An add-on's failure never
counts as a check that passed.
"""
