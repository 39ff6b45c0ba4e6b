# SPDX-License-Identifier: Apache-2.0
"""Where private keys are.  ``sources`` opens one by its name, and is all that others need.

``key_files`` reads files of ours and of OpenSSH.  Security keys and PKCS#11 tokens are reached through
``ssh_agent``, so no driver is ever loaded into a process that signs.  Nor is a cloud's library:
``key_service`` asks through a child, ``service_client``.
"""
