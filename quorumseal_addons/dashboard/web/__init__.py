# SPDX-License-Identifier: Apache-2.0
"""The dashboard's HTTP server and request handling.

``server`` runs uvicorn with limits on connections. ``app`` builds the Starlette application and wraps it in a
middleware that rejects unexpected hosts, paths, and methods. The application maps each URL to a method in
``handlers``, which reads the log through ``queries`` and runs in a thread of ``render_pool``.

The dashboard runs inside the coordinator's process, so each of these layers limits the resources that a
visitor can use. ``cpu_budget`` limits the CPU time of every thread, however cheap or expensive a request is.
"""
