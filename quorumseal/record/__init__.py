# SPDX-License-Identifier: Apache-2.0
"""One record of a release, from which every screen is drawn.

``record`` makes it from a version's cases: ``requests`` has one part for each ceremony, ``timeline`` what
happened.  ``findings`` is what an approver's machine showed, ``attached`` reads that and people's texts, and
``marks`` says what a line is worth.  Who is awaited, and how a release stands, is judged by ``rules`` alone.
"""
