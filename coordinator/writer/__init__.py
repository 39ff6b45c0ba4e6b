# SPDX-License-Identifier: Apache-2.0
"""The one thread that appends to the log.

``writer.Writer`` takes work from any thread, and answers once it is durable.  ``batch`` is the work of one
transaction, and ``log_keys`` are the keys that sign its end.
"""
