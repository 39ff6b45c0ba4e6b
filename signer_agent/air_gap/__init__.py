# SPDX-License-Identifier: Apache-2.0
"""Signing on an air-gapped computer, which exchanges transfer files instead of connecting to the coordinator.

A connected agent exports the log (``transfer``). The air-gapped computer reads that file with ``--from``, and
writes what it signs to the ``--out`` file (``transport``). Any connected agent then submits that file
(``transfer``). The files are untrusted, and are verified in the same way as the coordinator's responses.

``agent`` contains the ways in which an air-gapped agent reads, cosigns, and sends differently. Commands test
``Agent.is_air_gapped`` only if they must omit a step of their own, or give the user different instructions.
"""
