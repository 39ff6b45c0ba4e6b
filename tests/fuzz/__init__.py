# SPDX-License-Identifier: Apache-2.0
"""Coverage-guided fuzzing of the readers of foreign bytes.  ``docs/for-reviewers.md`` lists them.

``target``    what a target is, and the table of all
``targets``   each reader with its seeds and its oracle
``thief``     signs what was changed, with the keys that a thief has; ``drafts`` are what honest people sign
``run``       one target under atheris
``__main__``  ``scripts/fuzz``
``corpus``    what runs have found, minimised; ``test_corpus`` and ``go test`` replay it
"""
