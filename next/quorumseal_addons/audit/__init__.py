# SPDX-License-Identifier: Apache-2.0
"""The audit: one replay of the log, from which every answer follows.

``source`` finds a copy of the log, and ``replay`` folds it into a ``scratch`` store, while ``conduct`` holds
the coordinator to its own rules.  ``comparison`` holds others' files against it.  ``questions`` is the table
of all that can be asked; the ``summary`` of ``audit check`` and the tables of a ``pack`` are made of the same
rows, so one thing has one count.  ``stream`` writes entries for other programs.
"""
