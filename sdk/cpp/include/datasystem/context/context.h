// The per-thread context of calls.
#pragma once

#include <string>

#include "datasystem/utils/status.h"

namespace datasystem {

class Context {
public:
    /// Marks the errors of this thread. Up to 255 letters, digits and punctuation marks other than '|'.
    static Status SetTraceId(const std::string &traceId);
    /// Sets the tenant of this thread's calls, with any client. Empty selects the client's own tenant.
    static void SetTenantId(const std::string &tenantId);
};

}  // namespace datasystem
