# SPDX-License-Identifier: Apache-2.0
"""How agents reach the coordinator: a ``link`` is a ``connection`` over gRPC, or carried ``transfers``.

``channels`` finds the address that serves; ``call_tokens`` and ``invitations`` say who calls; ``messages``
and ``errors`` are read as hostile on both sides; an ``allowance`` bounds the time of a command.  None is
imported here, so that transfers need no gRPC.
"""

import os

# gRPC has no option for the version of TLS.  With only a cipher that needs a shared secret, which nobody has,
# nothing older than 1.3 is spoken.
os.environ["GRPC_SSL_CIPHER_SUITES"] = "ECDHE-PSK-CHACHA20-POLY1305"
os.environ.setdefault("GRPC_VERBOSITY", "NONE")  # its own lines may repeat what a coordinator has sent
