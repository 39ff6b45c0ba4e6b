# SPDX-License-Identifier: Apache-2.0
"""The conformance cases as tables: by rule and verdict, a sentence and the scene that shows it.

No verdict comes from a verifier.  A refused scene has one fault, and the sentence becomes its folder's name.
"""
