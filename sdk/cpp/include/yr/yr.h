// yr for C++14 and newer: functions and objects that run in other processes, on this machine or on many.
//
//     int Twice(int x) { return 2 * x; }
//     YR_INVOKE(Twice)
//
//     YR::Init(YR::Config{}, argc, argv);
//     int four = *YR::Get(YR::Function(Twice).Invoke(2));
//     YR::Finalize();
//
// Link with yr-api. Workers load the same source, built as a shared library; --codePath says where it is.
// Everything may be called from any thread, and throws YR::Exception.
#pragma once

// Existing programs count on these being included.
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/types.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cassert>
#include <cctype>
#include <cerrno>
#include <chrono>
#include <climits>
#include <cmath>
#include <condition_variable>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <deque>
#include <exception>
#include <functional>
#include <future>
#include <iomanip>
#include <iostream>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <numeric>
#include <queue>
#include <set>
#include <sstream>
#include <stdexcept>
#include <string>
#include <system_error>
#include <thread>
#include <tuple>
#include <type_traits>
#include <typeinfo>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>
#if __cplusplus >= 201703L
#include <any>
#include <filesystem>
#include <optional>
#include <string_view>
#endif

#include "yr/api/function_handler.h"
#include "yr/api/group.h"
#include "yr/api/hetero_manager.h"
#include "yr/api/instance_creator.h"
#include "yr/api/kv.h"
#include "yr/api/mutable_buffer.h"
#include "yr/api/node.h"
#include "yr/api/object_store.h"
#include "yr/api/stream.h"
#include "yr/api/yr_core.h"
#include "yr/api/yr_invoke.h"
#include "yr/collective/collective.h"
