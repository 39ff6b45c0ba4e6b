# SPDX-License-Identifier: Apache-2.0
"""A release key signs what a whole quorum approved, for tools that know one key and no quorum.

``signatures`` says what is signed, in the formats of ``openpgp``, ``openssh`` and ``attestations``;
``permission`` says when.  ``delivery`` is the coordinator's side: it asks the key's ``machine``, and
neither trusts the other.
"""
