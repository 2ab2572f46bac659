// The elements of collective operations, and how they are combined.
#pragma once

#include <cstdint>
#include <unordered_map>

namespace YR {

enum DataType : uint8_t { INT = 0, DOUBLE, LONG, FLOAT, INVALID };

enum ReduceOp : uint8_t { SUM = 0, PRODUCT = 1, MIN = 2, MAX = 3 };

/// Bytes of one element.
const static std::unordered_map<DataType, int> DATA_TYPE_SIZE_MAP = {
    {INT, sizeof(int)}, {DOUBLE, sizeof(double)}, {LONG, sizeof(long)}, {FLOAT, sizeof(float)}};

}  // namespace YR
