# SPDX-License-Identifier: Apache-2.0
"""Container images as artifacts.

``reference``, ``login``, ``addresses`` and ``registry`` are a client of registries.
``image`` reads what an image is, and ``attachments`` what lies beside it.  Agents get a ``description`` from
a child process.  The coordinator's ``service`` sees to the ``publication`` of bundle, ``approvals`` and
signatures; ``verification`` reads them.
"""
