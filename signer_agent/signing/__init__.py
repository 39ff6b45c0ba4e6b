# SPDX-License-Identifier: Apache-2.0
"""From a draft to a statement that stands in the log: ``statements``, with their ``texts``.

``pending`` has the proposals that could be signed.
"""
