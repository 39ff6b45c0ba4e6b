# SPDX-License-Identifier: Apache-2.0
"""Opens private keys, whether they are in a file, an ssh-agent, or a key management service (KMS).

Settings and options identify a key with a string called a key source. Most callers need only ``key_loader``,
which opens a key source and returns an object that can sign.

``key_files`` reads and writes Quorumseal's key files, and also reads OpenSSH key files. ``ssh_agent`` signs
with the keys in an ssh-agent. Security keys and PKCS#11 tokens are used through the ssh-agent, so no device
driver is ever loaded into a process that signs. For the same reason, ``kms`` runs the client libraries of
Vault and the cloud providers in a child process, which is implemented in ``kms_worker``.
"""
