# SPDX-License-Identifier: Apache-2.0
"""Both verifiers give the same answer to mutants.

``forger``      plays a story, signs everything, and lets each part be changed before it is signed
``checkpoints`` the forger's log
``stories``     what happens when nothing is changed
``values``      changes of JSON values
``spellings``   changes of bytes
``keys``        odd keys, and odd signatures
``mutants``     which part of which story is changed, and how, by a seed
``comparison``  the two answers, and the figures

``scripts/test --deep tests/differential -rP`` judges 100,000 in two processes, and prints the figures.
"""
