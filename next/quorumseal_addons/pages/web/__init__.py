# SPDX-License-Identifier: Apache-2.0
"""How browsers are answered.

``server`` bounds connections, ``request_filter`` refuses what is not for these pages, ``threads`` bound the
work, and ``app`` says what stands at which address.
"""
