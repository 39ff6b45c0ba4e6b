# SPDX-License-Identifier: Apache-2.0
"""Signed copies: approved files with a platform's own signature (docs/manuals/native-signatures.md).

``signing`` takes an ``archive``, which only the ``unpacker`` parses, and runs the operator's ``script``.
The release key makes a ``statement`` about the results, which a consumer's ``verification`` may accept.
"""
