# SPDX-License-Identifier: Apache-2.0
"""The agent's local, verified copy of the transparency log, and the other data that is stored with it.

Theory of operation
===================

An agent does not trust the coordinator. A malicious coordinator could lie about a release's status, show
different histories to different signers, or discard a rejection. Each agent therefore downloads the whole
log, verifies every entry with the same rules that the coordinator uses (``quorumseal.replay``), and computes
the current state itself. The local copy of the log is called the replica. Commands read from the replica,
and a replica can also be exported to restore a coordinator that has lost data.

Storage
-------

The replica is one SQLite file in the agent home directory. ``database`` manages the connection, the schema,
and transactions. ``replica`` stores the entries, the signed checkpoints that cover them, and a snapshot of
the state after the last entry, so that a command does not have to replay the log when it starts. A checkpoint
is the coordinator's signed statement of the log's size and Merkle root hash. ``attachments`` caches the files
that statements refer to by digest, such as findings and reasons.

Several processes can use the file at once, typically ``quorumseal agent run`` and an interactive command. A
``Replica`` object ignores entries that other processes add until it is refreshed, so its history always
matches its state.

Synchronization
---------------

``download`` fetches the new entries in pages, with limits on size and time. No lock is held while it waits,
so a slow coordinator cannot block the other processes. For each page, ``sync`` opens a write transaction,
applies the rules to each entry, and adds the entries to a draft that no query can see. The next command
continues an interrupted draft, or discards it if the coordinator's log does not continue it.

After the last page, ``sync`` checks that the draft matches a checkpoint that was signed with the log's key,
and that it contains the root of trust that the user confirmed when joining. Only then does the draft become
the replica's state. If any check fails, the draft is discarded.

The coordinator's log can disagree with the replica in two ways. If it is only shorter, the coordinator has
lost entries or was rolled back, and the agent reports ``log.behind``. If the coordinator has signed a
checkpoint that contradicts the replica, it has created two histories, which is called a split view. The agent
then stores both checkpoints as proof, reports ``log.fork``, and refuses to send statements or cosign until
the policy administrators start a new log. The replica keeps the old logs too. Each log is identified by a
name, called its origin. An entry's *index* is counted within its own log, and its *position* is counted
across all logs.

Witnessing
----------

One replica detects only contradictions with what it has seen itself. To protect other people, the policy can
list agents as witnesses. ``witness`` cosigns a checkpoint only after the replica has verified and stored it,
and only if it extends the last checkpoint that the agent cosigned. A bundle needs the cosignatures that the
policy requires, so the coordinator cannot publish from a second history unless enough witnesses cosign it.

Sending
-------

The coordinator's acknowledgment does not prove that a statement was logged. ``outbox`` therefore saves each
signed statement before it is sent, and resends it on later updates until it appears in the replica or can no
longer have an effect. If a rejection is missing from the log, the agent warns the signer. Unlike the log, the
outbox cannot be downloaded again if the file is lost.

``own_signatures`` checks the opposite direction: what the log has from the owner's keys was signed here.

``errors`` contains the messages for these failures.
"""
