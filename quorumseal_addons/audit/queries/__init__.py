# SPDX-License-Identifier: Apache-2.0
"""The questions that an auditor can ask, and their answers.

``questions`` is the table of all that can be asked; the answers about releases, exceptions, warnings, keys
and the organization each give ``rows``.  The ``summary`` of ``audit check`` and the tables of a pack are made
of the same rows, so one thing has one count.
"""
