// The receiving end of a stream.
#pragma once

#include <vector>

#include "datasystem/stream/element.h"
#include "datasystem/utils/status.h"

namespace datasystem {

/// One thread uses it at a time (another gets K_SC_STREAM_IN_USE), but any may close it. The destructor closes.
class Consumer {
public:
    virtual ~Consumer() = default;

    /// Replaces outElements with expectNum elements, or with those that are there after timeoutMs.
    virtual Status Receive(uint32_t expectNum, uint32_t timeoutMs, std::vector<Element> &outElements) = 0;
    /// Waits up to timeoutMs for one element, and gives all that are there.
    virtual Status Receive(uint32_t timeoutMs, std::vector<Element> &outElements) = 0;
    /// Acknowledges this element and all earlier elements.
    virtual Status Ack(uint64_t elementId) = 0;
    /// Ends the subscription. A second call does nothing.
    virtual Status Close() = 0;
    /// The id of the newest element, and how many up to it are not acknowledged. Both are 0 before the first Receive.
    virtual void GetStatisticsMessage(uint64_t &totalElements, uint64_t &notProcessedElements) = 0;
};

}  // namespace datasystem
