// What goes along with the calls of one thread.
#pragma once

#include <string>

#include "datasystem/utils/status.h"

namespace datasystem {

class Context {
public:
    /// Marks the errors of this thread. Up to 255 letters, digits and punctuation marks other than '|'.
    static Status SetTraceId(const std::string &traceId);
    /// Makes this thread's calls those of a tenant, with any client. Empty: the client's own.
    static void SetTenantId(const std::string &tenantId);
};

}  // namespace datasystem
