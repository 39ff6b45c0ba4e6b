# SPDX-License-Identifier: Apache-2.0
"""The gRPC API that agents call, as defined in ``protos/``.

``api_server`` listens on a TLS port and runs one asyncio event loop for all callers. Every RPC first passes
through ``dispatch``, which uses ``callers`` to authenticate the caller and to apply the per-caller limits.
The request body is read only after that, so an unauthenticated client cannot make the server parse or buffer
large messages. ``connections`` limits the number of connections that such clients can keep open.

``servicer`` has one method for each RPC. It relies on ``log_paging`` to serve the log with long polling.
Blocking work runs in a thread pool or in the writer thread, and its CPU time is charged to the caller.
``statuses`` maps errors to gRPC status codes, and ``standard_services`` provides health and reflection.
"""
