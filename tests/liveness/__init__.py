# SPDX-License-Identifier: Apache-2.0
"""Checks that people who do only what ``quorumseal list`` tells them finish all work (ADR 65).

1. ``history`` plays random events on an organization, which leaves work unfinished.
2. In ``advice``, people follow their duties, by running the real commands on their ``laptops``.
3. ``oracle`` says what must be finished by then. It does not use the product's definition of work or duties.
4. ``explorer`` compares the two, and has everybody try whatever supposedly cannot be finished.

``reverts`` takes rules out of the product, to show that the test notices. To see what happens in a history,
run ``python -m tests.liveness SEED``.

The coordinator's services, the publisher, and the holders are simulated around their real rules. Commands
never run simultaneously, everybody has the files, and the coordinator is honest once the history is over.
By then, every listed witness has a working laptop. Policies are built directly, and not with commands.
Where the release is a container image, a stub answers the lookups, and the image has no layers.
"""
