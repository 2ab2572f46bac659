// A loop whose iterations are shared among the threads of this process.
#pragma once

#include <cstddef>
#include <cstdint>
#include <type_traits>

#include "yr/api/check_initialized.h"
#include "yr/api/macro.h"
#include "yr/parallel/detail/parallel_for_local.h"

namespace YR {

/// The number of this thread in the pool of ParallelFor, from 1; 0 in any other thread.
int GetThreadid();

namespace Parallel {

/// Config::threadPoolSize of the job's driver.
int GetThreadPoolSize();

/// Cuts [start, end) into chunks, calls handler(begin, end) or handler(begin, end, context) for each, and returns when
/// all have ended. The caller's thread takes part, and those of the pool that are free. Calls may nest and overlap.
///
/// chunkSize: by default there are four chunks for each thread. workThreadSize: at most so many threads; -1 is all.
/// After a handler has thrown no further chunk begins, and the first exception is thrown here.
template <typename Index, typename Handler>
void ParallelFor(Index start, Index end, const Handler &handler, size_t chunkSize = -1, int workThreadSize = -1) {
    static_assert(std::is_integral<Index>::value, "start and end must be integers");
    using TakesContext = detail::Accepts<Handler, Index, Index, const Context &>;
    static_assert(std::conditional_t<TakesContext::value, TakesContext, detail::Accepts<Handler, Index, Index>>::value,
                  "the handler must take (Index, Index) or (Index, Index, const Context &)");
    if (start == end) {
        return;
    }
    YR_ASSERT(end > start);
    auto base = static_cast<uint64_t>(start);  // modulo 2^64, so that no signed range overflows
    detail::RunChunks(static_cast<uint64_t>(end) - base, chunkSize, workThreadSize,
                      [&](uint64_t from, uint64_t to, const Context &context) {
                          detail::Call(TakesContext{}, handler, static_cast<Index>(base + from),
                                       static_cast<Index>(base + to), context);
                      });
}

}  // namespace Parallel
}  // namespace YR
