# SPDX-License-Identifier: Apache-2.0
"""Container images as artifacts.

``reference``, ``login`` and ``registry`` are a client of registries; ``image`` reads what an image is, and
``attachments`` what lies beside it.
"""
