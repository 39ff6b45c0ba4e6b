# SPDX-License-Identifier: Apache-2.0
"""A randomized test of the recovery procedures, played with the real commands.

Each procedure in the manuals has its own tests, but real incidents overlap: a victim rotates her key before
she notices the theft, or the database is lost while a witness is on vacation. For each seed, this test founds
an organization, plays a random *history* of such events, and checks its invariants along the way.
Every history ends with a split view, and with the recovery from it. The audit must find no violation before
the split view, and none after the recovery unless the restored log contains dishonest entries.

* ``invariants`` lists the promises that must hold in every history.
* ``model`` records what really happened. It imports nothing from the product and never reads the log, whose
  dates attackers can choose.
* ``organization`` runs commands for members, and carries out the documented procedures.
* ``events``, ``restores``, ``deliveries``, and ``escalations`` define what can happen. ``forgeries`` sends
  what no honest agent would sign, and ``signing_host`` carries messages to the signing host.
* ``split_views`` has a ``hostile_coordinator`` act against a stop, and ``discards`` recovers from that.
* ``consumers`` compares the answers of ``verify`` with the model.
* ``explorer`` chooses the events, and reports a failure with its seed and history.
* ``reverts`` puts former vulnerabilities back, to show that the test finds them.
* ``machines`` runs all of this in one process.

To replay one history and see every command, run ``.venv/bin/python -m tests.recovery SEED``. A seed always
chooses the same events, but keys and times differ from run to run.
"""
