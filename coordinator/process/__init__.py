# SPDX-License-Identifier: Apache-2.0
"""Utilities for running the coordinator as a long-lived server process.

``clock`` provides timestamps for log entries and detects a wrong system clock. ``limits`` defines resource
limits and each caller's CPU budget. ``threads`` has the work queue and the background worker that other
packages use. ``logging_setup`` and ``metrics`` report to the operator, and ``server_certificate`` creates and
reloads the TLS certificate.
"""
