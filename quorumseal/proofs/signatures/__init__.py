# SPDX-License-Identifier: Apache-2.0
"""Public keys, signature verification, and signed envelopes.

Most callers need only two modules. ``keys`` provides ``PublicKey``, which validates a key and verifies
signatures under any of the five supported schemes. ``dsse`` provides the envelope that carries a payload and
its signatures.

``ed25519`` and ``p256`` wrap the cryptographic libraries, and restrict keys and signatures to the forms that
the specification allows, so that all verifiers agree on what is valid. ``authenticators`` builds on them to
verify signatures from FIDO security keys and passkeys. ``mldsa44`` provides the post-quantum half of a hybrid
key. ``encodings`` handles base64, PEM, and the SSH wire format, and ``sigstore_export`` exports a signature
for tools such as cosign.
"""
