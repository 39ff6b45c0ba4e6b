# SPDX-License-Identifier: Apache-2.0
"""The commands for the operator, who runs the coordinator's server.

Each ``*_command`` module implements one command. ``init_command`` creates a data directory with the help of
``new_data_dir``, ``invite_command`` creates invitations, and ``run_command`` starts the server.
``doctor_checks`` has the coordinator's diagnostics, and ``demo`` has ``quorumseal try``.

``backup_command`` and ``restore_command`` handle disaster recovery. ``restore`` loads backups and log exports
into the database, and checks that the result is not missing anything that consumers have already seen.

The operator cannot change the policy. To rotate the log key (``rotate_key_command``) or to start a new log,
the operator stores a proposal (``log_proposals``), which takes effect only when the policy administrators
sign it.
"""
