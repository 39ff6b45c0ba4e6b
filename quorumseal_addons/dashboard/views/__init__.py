# SPDX-License-Identifier: Apache-2.0
"""Converts release records and policies into the values that the templates display.

``release_list`` summarizes each release as a row in a list, and computes the statistics and the chart above
that list. ``release`` prepares the page of a single release, ``organization`` prepares the page of people and
rules, and ``audit_exceptions`` lists the exceptions on the audit page. None of these modules reads the clock
or any file.
"""
