#include "api/log.h"

#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <ctime>
#include <filesystem>

#include "api/edition.h"
#include "api/text.h"
#include "core/boolean.h"

namespace YR::internal {
namespace {

constexpr const char *kLevelNames[] = {"DEBUG", "INFO", "WARN", "ERROR"};

// Runs the gzip program, so that libyr-api needs no zlib. If gzip is missing, the file stays uncompressed.
void Gzip(const std::string &path) {
    const char *argv[] = {"gzip", "-1f", path.c_str(), nullptr};
    pid_t pid = 0;
    if (posix_spawnp(&pid, argv[0], nullptr, nullptr, const_cast<char **>(argv), environ) == 0) {
        TEMP_FAILURE_RETRY(waitpid(pid, nullptr, 0));
    }
}

}  // namespace

Log::Log(const Config &config, const std::string &job)
    : maxBytes_(static_cast<long>(config.maxLogSizeMb) << 20),
      maxFiles_(config.maxLogFileNum),
      compress_(config.logCompress),
      utc_(yr::core::VariableIsOn("YR_LOG_USE_UTC_TIME")) {
    const std::string prefix = Variable("YR_LOG_PREFIX");
    const std::string name =
        (prefix.empty() ? "" : prefix + "_") + job + "-" + (config.isDriver ? "driver" : Variable("YR_RUNTIME_ID"));
    std::error_code ignored;
    stem_ = std::filesystem::absolute(config.logDir.empty() ? "." : config.logDir, ignored) / name;
    if (config.logDir.empty() && EditionHas(edition::kCppLogFile)) {
        stem_.clear();
        level_ = kWarn;
    }
    for (Level level : {kDebug, kInfo, kWarn, kError}) {
        if (config.logLevel == kLevelNames[level]) level_ = level;
    }
}

Log::~Log() {
    if (file_) std::fclose(file_);
}

void Log::Write(Level level, const std::string &text) {
    if (!Wants(level)) return;
    timespec now{};
    clock_gettime(CLOCK_REALTIME, &now);
    tm parts{};
    char time[32];
    std::strftime(time, sizeof time, "%F %T", (utc_ ? gmtime_r : localtime_r)(&now.tv_sec, &parts));

    if (stem_.empty()) {
        std::fprintf(stderr, "yr: %s %s %s\n", time, kLevelNames[level], text.c_str());
        return;
    }
    std::lock_guard lock(mutex_);
    if (!file_) {
        std::error_code ignored;
        std::filesystem::create_directories(std::filesystem::path(stem_).parent_path(), ignored);
        file_ = std::fopen(Path(0).c_str(), "ae");
        if (!file_) return;
    }
    std::fprintf(file_, "%s.%06ld %s %s\n", time, now.tv_nsec / 1000, kLevelNames[level], text.c_str());
    std::fflush(file_);
    if (std::ftell(file_) >= maxBytes_) Rotate();
}

void Log::Rotate() {
    std::fclose(file_);
    file_ = nullptr;
    for (const char *suffix : {"", ".gz"}) {
        std::remove((Path(maxFiles_ - 1) + suffix).c_str());
        for (uint32_t age = maxFiles_ - 1; age > 0; --age) {
            std::rename((Path(age - 1) + suffix).c_str(), (Path(age) + suffix).c_str());
        }
    }
    if (compress_ && maxFiles_ > 1) Gzip(Path(1));
}

std::string Log::Path(uint32_t age) const { return stem_ + (age == 0 ? "" : "." + std::to_string(age)) + ".log"; }

}  // namespace YR::internal
