// Defaults, limits and fixed texts of the interface.
#pragma once

#include <climits>
#include <cstddef>
#include <cstdint>
#include <string>

namespace YR {

const int NO_TIMEOUT = -1;
const int S_TO_MS = 1000;
const int TIMEOUT_MAX = INT_MAX / S_TO_MS;  // seconds
const int DEFAULT_GET_TIMEOUT_SEC = 300;
/// Stands for the edition's timeout in YR::Get: none from 0.5 on, and DEFAULT_GET_TIMEOUT_SEC before.
/// It is positive, because the library of a 0.4.0 worker refuses negative timeouts.
const int EDITION_GET_TIMEOUT = 2000000300;
const int DEFAULT_SAVE_LOAD_STATE_TIMEOUT = 30;  // seconds
const int DEFAULT_TIMEOUT_MS = 600000;
const int DEFAULT_RECYCLETIME = 2;  // seconds
const int DEFAULT_INSTANCE_RANGE_NUM = -1;
const int DEFAULT_INSTANCE_RANGE_STEP = 2;
const int GET_RETRY_INTERVAL = 1;  // seconds
const int LIMITED_RETRY_TIME = 2;
const uint32_t DEFAULT_HTTP_IOC_THREADS_NUM = 200;
const size_t MAX_OPTIONS_RETRY_TIME = 10;

/// In InvokeOptions::customExtensions: how many calls a worker runs at once, 1 to 1000.
const std::string CONCURRENCY_KEY = "Concurrency";
const std::string FUNCTION_NOT_REGISTERED_ERROR_MSG = "Function to be invoked is not registered by using YR_INVOKE";

// Kinds, types, operators and scopes of affinities.
const std::string RESOURCE = "Resource";
const std::string INSTANCE = "Instance";
const std::string PREFERRED = "PreferredAffinity";
const std::string PREFERRED_ANTI = "PreferredAntiAffinity";
const std::string REQUIRED = "RequiredAffinity";
const std::string REQUIRED_ANTI = "RequiredAntiAffinity";
const std::string LABEL_IN = "LabelIn";
const std::string LABEL_NOT_IN = "LabelNotIn";
const std::string LABEL_EXISTS = "LabelExists";
const std::string LABEL_DOES_NOT_EXIST = "LabelDoesNotExist";
const std::string AFFINITYSCOPE_POD = "POD";
const std::string AFFINITYSCOPE_NODE = "NODE";

namespace internal {
const int FETCH_INTERVAL_US = 5000;
const int RETRYNUM = 1000;
}  // namespace internal

}  // namespace YR
