# SPDX-License-Identifier: Apache-2.0
"""Looks into artifacts and evidence.  It finds signs of attack, and never clears a release.

One principle governs all readers: whatever an installer could act on is either shown to the approver or
reported as an alarm, the most severe kind of finding.  It has three consequences (see ADR 31).

* An archive must have exactly one reading.  A reader accepts only the subset of a format on which installers
  agree, accounts for every byte, and raises ``AmbiguousArchiveError`` for everything else.  It never guesses
  which installer will be used.
* The comparison drops nothing that an installer uses.  Names are compared as they are stored, apart from
  version numbers in top-level directories.  Modes, owners, links and empty directories are compared too.
* Where a package can configure a tool, as with npm's ``publishConfig``, the harmless settings are listed and
  every other setting is an alarm.

The ``inspector`` is the child process that a review asks, and ``compare_command`` the same for anybody.
``formats`` read archives, ``installers`` know what runs by itself, ``contents`` says what is new, and
``evidence`` what reports say.  Hostile bytes are read under ``confinement``.
"""
