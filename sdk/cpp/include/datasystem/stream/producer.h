// The sending end of a stream.
#pragma once

#include "datasystem/stream/element.h"
#include "datasystem/utils/status.h"

namespace datasystem {

/// One thread uses it at a time (another gets K_SC_STREAM_IN_USE), but any may close it. The destructor closes.
class Producer {
public:
    virtual ~Producer() = default;

    /// Copies the element. If the stream is full: K_OUT_OF_MEMORY, at once, or from 64 KiB on after a minute.
    virtual Status Send(const Element &element) = 0;
    /// Waits up to timeoutMs for free space.
    virtual Status Send(const Element &element, int64_t timeoutMs) = 0;
    /// Sends the buffered elements. A second call does nothing.
    virtual Status Close() = 0;
};

}  // namespace datasystem
