// For libFuzzer: scripts/cpp.sh fuzz.
#include "core/tests/decode.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    using namespace yr::core;
    const Bytes bytes(reinterpret_cast<const char *>(data), size);
    lab::Decode(bytes);
    // The same bytes after a valid header, so that a mutation need not also fix the length.
    if (size) lab::Decode(Writer().Begin(data[0]).Append(bytes.substr(1)).End());
    return 0;
}
