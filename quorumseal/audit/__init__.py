# SPDX-License-Identifier: Apache-2.0
"""Finds the exceptions in a log, for both ``audit check`` and the dashboard.

An *exception* is a permitted departure from the normal process, such as a break-glass release or a waived
check, which an auditor will want to have explained. ``catalog`` lists the queries that find exceptions. Each
query is a function in one of the ``*_report`` modules that takes a ``scope`` and yields ``rows``.

The ``scope`` gives a query the log, and the ``period`` to report on. The auditor's scope is a log that the
auditor has verified, and the dashboard's scope is the coordinator's own database. ``statement_index`` says
how a scope finds the unusual statements, and ``formatting`` describes requests and errors for the messages.
``ceremony_rows`` builds the cells that all rows about a request share. ``approval_count`` and ``overview``
compute the result and the counts with which every audit starts.

Only the auditor's tools look for rule violations, because a coordinator cannot check itself.
"""
