# SPDX-License-Identifier: Apache-2.0
"""The framework of the ``quorumseal`` command-line program.

``main`` looks up the requested command in ``command_table``, imports only that command's module, and parses
the arguments into the module's typed ``Options`` class. If a command or an option is unknown,
``quorumseal.suggestions`` looks for the intended name. If the command raises an error, ``main`` displays
the error and returns the corresponding exit code.

The commands themselves are in the packages whose work they expose: ``quorumseal.verification``,
``signer_agent``, ``coordinator.commands``, and ``auditor``. They share the option groups in ``options``,
and they interact with the user through ``prompts``.

The only command in this package is ``doctor_command``, because it examines both agents and coordinators.
``doctor_results`` defines the results that their checks return.
"""
