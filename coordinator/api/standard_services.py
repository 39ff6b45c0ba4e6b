# SPDX-License-Identifier: Apache-2.0
"""Provides gRPC's standard health service, and the schema that server reflection describes.

The health service is the only one that needs no token, so it must not help a stranger to exhaust the server:

* It never reads a request, because gRPC would buffer a message of many megabytes before this code could
  check its size. The response therefore describes the whole server, whichever service the request names. This
  is also why the ``HealthServicer`` class from grpcio-health-checking is not used.
* ``Watch`` is not implemented, which the protocol allows, because strangers could hold its streams open.
* ``Check`` is answered at once, because answering costs no more than refusing. It shares no limit, which
  strangers could use up to make a load balancer's probes fail.

Reflection has to read requests, so ``dispatch`` admits it only with a token, like any other RPC.
"""

from typing import Final

from google.rpc import error_details_pb2
from grpc_health.v1 import health_pb2
from grpc_reflection.v1alpha.reflection import aio

from quorumseal.rpc.protobuf_conversion import SERVICE
from quorumseal.rpc.v1 import POOL

HEALTH_SERVICE: Final = "grpc.health.v1.Health"
REFLECTION_SERVICES: Final = (
    "grpc.reflection.v1.ServerReflection",
    "grpc.reflection.v1alpha.ServerReflection",
)
"""The two versions of reflection have the same messages, so one implementation serves both."""

POOL.AddSerializedFile(health_pb2.DESCRIPTOR.serialized_pb)
POOL.AddSerializedFile(error_details_pb2.DESCRIPTOR.serialized_pb)  # Tools need this to decode errors.
REFLECTION: Final = aio.ReflectionServicer([SERVICE, HEALTH_SERVICE], POOL)


def write_health_response(*, is_serving: bool) -> bytes:
    """Return the response to a health check, which tells anyone whether this coordinator is serving."""
    status = "SERVING" if is_serving else "NOT_SERVING"
    return health_pb2.HealthCheckResponse(status=status).SerializeToString()
