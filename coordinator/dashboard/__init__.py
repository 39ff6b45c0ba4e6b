# SPDX-License-Identifier: Apache-2.0
"""Serves a read-only web dashboard, and the HTTP API of the page for approving on a phone.

The dashboard does not authenticate visitors, so it must listen on a loopback address or run behind an
authenticating proxy. Its pages are in ``quorumseal.pages``.

The coordinator starts ``service``, which reads the ``[dashboard]`` table through ``settings``. ``server``
runs uvicorn with limits on connections, and the health port uses it too. ``app`` rejects unexpected hosts,
paths, and methods, and maps each URL to ``phone_routes`` or to a method in ``handlers``, which reads the log
through ``queries`` and runs in a thread of ``render_pool``. ``periods`` reads the days that a visitor
selects, and ``audit_scope`` runs the auditor's queries for them.

The dashboard runs inside the coordinator's process, so each of these layers limits the resources that a
visitor can use. ``cpu_budget`` limits the CPU time of every thread, however cheap or expensive a request is.

The dashboard has no sign-in of its own, because that would have to be as good as that of an authenticating
proxy. The coordinator cannot detect such a proxy, so the operator declares it with ``behind_sign_in``.
Unexpected hosts are rejected to prevent DNS rebinding. Pages never link to a requester's URLs or evidence
files, which are untrusted.
"""
