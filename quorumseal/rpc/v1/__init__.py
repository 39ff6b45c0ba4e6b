# SPDX-License-Identifier: Apache-2.0
"""The protobuf message types, which ``scripts/generate`` generates from ``protos/``.

The types are in their own descriptor pool. In the default pool, they would conflict with stubs that a user
has generated from another version of the same file, and one process could not import both.
"""

from typing import Final

from google.protobuf import duration_pb2, timestamp_pb2
from google.protobuf.descriptor_pool import DescriptorPool

POOL: Final = DescriptorPool()
POOL.AddSerializedFile(duration_pb2.DESCRIPTOR.serialized_pb)
POOL.AddSerializedFile(timestamp_pb2.DESCRIPTOR.serialized_pb)
