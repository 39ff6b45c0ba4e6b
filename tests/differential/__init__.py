# SPDX-License-Identifier: Apache-2.0
"""Differential tests, which check that the Python and Go verifiers agree on mutated inputs.

``scenarios`` lists short histories of an organization, called stories, with their expected results.
``document_forger`` and ``checkpoints`` produce the signed files for a story, and allow each part to be
changed before it is signed. ``mutants`` uses a seed to select the story, the part, and a change from
``json_mutations``, ``byte_mutations``, ``keys``, or ``second_keys``. ``comparison`` runs both verifiers and
summarizes the results.

Every story is told with classical keys and with hybrid keys. ML-DSA signing is randomized, so a seed repeats
the same change to a hybrid story, but not the same bytes.

To test 100,000 mutants and print the statistics, run ``scripts/test --deep tests/differential -rP``.
"""
