# SPDX-License-Identifier: Apache-2.0
"""What consumers get: bundles and the status file.  All of it follows from the log.

``documents`` makes the files, ``directory`` puts them in a place, and ``publisher`` brings each place up to
date after the writer, in a thread of its own.  The ``shelf`` has what add-ons publish beside bundles.
"""
