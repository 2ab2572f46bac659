// Objects that are written and read in shared memory, without a copy. All of it throws 4006 in local mode.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "yr/api/constant.h"
#include "yr/api/object_ref.h"

namespace YR {

/// This base class is a buffer of no bytes; CreateBuffer and Get give real ones.
class MutableBuffer {
public:
    virtual ~MutableBuffer() = default;

    /// Valid as long as this buffer. It may be written until Publish; that of a buffer from Get is read-only.
    virtual void *MutableData();
    virtual int64_t GetSize();
    /// Makes it an object. A second call returns the same one.
    virtual ObjectRef<MutableBuffer> Publish();
};

std::shared_ptr<MutableBuffer> CreateBuffer(uint64_t size);

std::vector<std::shared_ptr<MutableBuffer>> Get(const std::vector<ObjectRef<MutableBuffer>> &objs,
                                                int timeoutSec = EDITION_GET_TIMEOUT);

/// A reference as bytes, for a channel of the program's own. The sender keeps its reference until they are read.
std::string Serialize(ObjectRef<MutableBuffer> &obj);
ObjectRef<MutableBuffer> Deserialize(const void *value, int size);

}  // namespace YR
