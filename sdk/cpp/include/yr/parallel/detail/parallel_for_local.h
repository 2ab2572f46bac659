// What ParallelFor needs beside its template.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <type_traits>

namespace YR {
namespace Parallel {

struct Context {
    size_t id;  ///< of the thread within one ParallelFor: below the number of its threads, and 0 for the caller's
};

namespace detail {

using Chunk = std::function<void(uint64_t from, uint64_t to, const Context &)>;

/// ParallelFor over [0, count).
void RunChunks(uint64_t count, size_t chunkSize, int workThreadSize, const Chunk &run);

template <typename Handler, typename... Args>
auto TryCall(int) -> decltype(void(std::declval<const Handler &>()(std::declval<Args &>()...)), std::true_type{});
template <typename...>
std::false_type TryCall(...);

template <typename Handler, typename... Args>
struct Accepts : decltype(TryCall<Handler, Args...>(0)) {};

template <typename Handler, typename Index>
void Call(std::true_type, const Handler &handler, Index from, Index to, const Context &context) {
    handler(from, to, context);
}

template <typename Handler, typename Index>
void Call(std::false_type, const Handler &handler, Index from, Index to, const Context &) {
    handler(from, to);
}

}  // namespace detail
}  // namespace Parallel
}  // namespace YR
