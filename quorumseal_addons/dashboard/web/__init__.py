# SPDX-License-Identifier: Apache-2.0
"""How browsers are answered.

``server`` bounds connections, ``request_filter`` refuses what is not for these pages, and ``threads`` bound
the work.  ``app`` joins them with the ``page_routes``, whose ``answers`` come from a bounded ``reading`` of
the log.
"""
