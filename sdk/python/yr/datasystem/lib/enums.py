"""The numbers of the data system's interface. They are the same in every language and never change."""

from __future__ import annotations

from enum import IntEnum


class WriteMode(IntEnum):
    """Whether a value has a second level beside memory, and whether it may be dropped when memory is short."""

    NONE_L2_CACHE = 0
    WRITE_THROUGH_L2_CACHE = 1
    WRITE_BACK_L2_CACHE = 2
    NONE_L2_CACHE_EVICT = 3
    WRITE_BACK_L2_CACHE_EVICT = 4
    REPLICATED = 5
    DURABLE = 6
    CACHE = 7


class ConsistencyType(IntEnum):
    """How soon other nodes see that a key was written again."""

    PRAM = 0
    CAUSAL = 1


class CacheType(IntEnum):
    """Where the bytes lie."""

    MEMORY = 0
    DISK = 1


class ExistenceOpt(IntEnum):
    """What a write does with a key that exists: replace the value, or keep it (``NX``)."""

    NONE = 0
    NX = 1


class ServiceAffinityPolicy(IntEnum):
    """Which worker discovery chooses."""

    PREFERRED_SAME_NODE = 0
    REQUIRED_SAME_NODE = 1
    RANDOM = 2


class LifetimeType(IntEnum):
    """Whether a device object stays after it was received."""

    REFERENCE = 0
    MOVE = 1


class DataType(IntEnum):
    """Elements of a device tensor."""

    DATA_TYPE_INT8 = 0
    DATA_TYPE_INT16 = 1
    DATA_TYPE_INT32 = 2
    DATA_TYPE_FP16 = 3
    DATA_TYPE_FP32 = 4
    DATA_TYPE_INT64 = 5
    DATA_TYPE_UINT64 = 6
    DATA_TYPE_UINT8 = 7
    DATA_TYPE_UINT16 = 8
    DATA_TYPE_UINT32 = 9
    DATA_TYPE_FP64 = 10
    DATA_TYPE_BFP16 = 11
    DATA_TYPE_RESERVED = 12
