# SPDX-License-Identifier: Apache-2.0
"""The writer: the only thread of a running coordinator that appends to the transparency log.

Theory of operation
===================

The log must have a single history. If the coordinator signed two checkpoints that contradict each other,
agents would detect a split view and could not tell the accident from an attack. The log must also be durable:
an approver who was told that a veto is recorded will not send it again. The writer provides both properties
by making all changes in one thread, and by acknowledging a change only after it is on disk.

Other threads never change the log themselves. They call ``Writer.run`` with a *work item*, which is a
function that takes a ``Batch``, and they receive a future. The batch gives the work item a database
transaction and the coordinator's state machine, which applies the policy and decides which entries to append.
The writer knows nothing about approvals or quorums.

Batches
-------

A commit to disk is slow, so the writer combines the queued work items into one transaction (group commit).
Every batch goes through these steps, in this order:

1. Begin a transaction, and check that the stored log still has the size that the writer remembers. If the
   size differs, another process has written, so the writer reloads the log tip and starts over.
2. Choose one timestamp for the whole batch, and process the timers that are due, such as deadlines.
3. Run each work item. If a work item raises an exception, its changes are undone, and the exception goes only
   to its own caller.
4. If entries were added, sign one checkpoint that covers all of them, and store it with the entries.
5. Commit the transaction.
6. Record the checkpoint in the high-water mark, a file outside the database.
7. Make the new tip visible to readers, and complete the futures.

The order of the last three steps matters. A checkpoint that left the process before the commit could be lost
in a crash, and the restarted coordinator would then sign a different tree of the same size. An entry that was
acknowledged before step 6 could disappear in a database rollback that the mark would not reveal.

When the queue is empty, the writer runs an empty batch every second. This is how it notices deadlines, a log
import by ``quorumseal coordinator restore``, and a database outage.

Failures
--------

After a database error, the writer cannot know whether the commit succeeded. It therefore distrusts the tip
that it has in memory, and reloads it before the next batch. If a batch with several work items fails after
its transaction began, the writer retries the items one at a time, so that an item that the database rejects
does not make the others fail. As a result, a work item can run more than once, and must have no side effects
outside its batch.

The writer refuses to append while any of the following is true. ``Writer.obstacles`` reports these conditions
to the operator.

* The database is unreachable or full.
* The database may have been rolled back (see ``coordinator.log.rollback_detector``). Appending to it would
  create a second history.
* Another clock contradicts this server's clock (see ``coordinator.process.clock``). An entry's timestamp
  decides whether a decision met its deadline.
* The coordinator does not have the log key that the policy names (see ``batch``).

After startup, the writer also appends nothing until one caller's clock has agreed with the server's clock.

Standbys
--------

Several coordinators can share a PostgreSQL database. The coordinator that holds the writer lock (see
``coordinator.storage.writer_lock``) is active, and the others are standbys, which reject work with
``StandbyError``. Every second, each coordinator makes one of these transitions::

    State     Event                                  Action                            Next state
    standby   acquires the lock                      loads the tip, commits a batch   active
    standby   does not acquire the lock              reads the tip                    standby
    active    still holds the lock                   keeps running batches             active
    active    loses the lock                         rejects the queued work           standby
    active    has a wrong clock or lacks the log     releases the lock                 standby
              key, and a healthy standby exists

A standby reads the tip so that it knows how far the log had reached. After a database failover, that
knowledge lets it confirm that the new primary has lost nothing that the standby saw.
"""
