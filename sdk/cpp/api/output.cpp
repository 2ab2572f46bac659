// Prints the output of workers in their driver.
#include "yr/core/output.h"

#include "api/cluster.h"
#include "api/errors.h"
#include "core/session.h"
#include "yr/api/yr_core.h"

void YR::LogToDriver() {
    if (IsLocalMode()) return;
    const auto session = internal::GetSession();
    internal::Require(yr_output_open(session.get()));
    const yr_print print = [](void *, int stream, yr_bytes lines) {
        FILE *file = stream == STDERR_FILENO ? stderr : stdout;
        std::fwrite(lines.data, 1, lines.size, file);
        std::fflush(file);
    };
    yr::core::StartThread("yr.output", [=] { yr_output_follow(session.get(), print, nullptr); }).detach();
}
