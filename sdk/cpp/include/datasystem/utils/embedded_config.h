// The flags of a worker that a program starts itself. `datasystem_worker --help` explains them.
#pragma once

#include <cstdint>
#include <string>
#include <unordered_map>

namespace datasystem {

class EmbeddedConfig {
public:
    EmbeddedConfig &Address(const std::string &value) { return SetArg("worker_address", value); }
    EmbeddedConfig &EtcdAddress(const std::string &value) { return SetArg("etcd_address", value); }
    EmbeddedConfig &SharedMemorySizeMb(int64_t value) { return Number("shared_memory_size_mb", value); }
    EmbeddedConfig &UnixDomainSocketDir(const std::string &value) { return SetArg("unix_domain_socket_dir", value); }
    EmbeddedConfig &EnableHugeTlb(bool value) { return Switch("enable_huge_tlb", value); }
    EmbeddedConfig &EnableFallocate(bool value) { return Switch("enable_fallocate", value); }
    EmbeddedConfig &SharedMemoryPopulate(bool value) { return Switch("shared_memory_populate", value); }
    EmbeddedConfig &EnableThp(bool value) { return Switch("enable_thp", value); }
    EmbeddedConfig &ArenaPerTenant(int64_t value) { return Number("arena_per_tenant", value); }
    EmbeddedConfig &EnableUrma(bool value) { return Switch("enable_urma", value); }
    EmbeddedConfig &UrmaPollSize(int64_t value) { return Number("urma_poll_size", value); }
    EmbeddedConfig &UrmaRegisterWholeArena(bool value) { return Switch("urma_register_whole_arena", value); }
    EmbeddedConfig &UrmaEventMode(bool value) { return Switch("urma_event_mode", value); }
    EmbeddedConfig &LogDir(const std::string &value) { return SetArg("log_dir", value); }
    EmbeddedConfig &MinLogLevel(int64_t value) { return Number("minloglevel", value); }
    EmbeddedConfig &MaxLogSize(int64_t value) { return Number("max_log_size", value); }
    EmbeddedConfig &VLogLevel(int64_t value) { return Number("v", value); }
    EmbeddedConfig &RequestSampleRate(double value) { return Number("request_sample_rate", value); }
    EmbeddedConfig &AccessSampleRate(double value) { return Number("access_sample_rate", value); }
    EmbeddedConfig &DiagnosticSampleRate(double value) { return Number("diagnostic_sample_rate", value); }
    EmbeddedConfig &SlowLogProcessSlowerThan(int64_t value) { return Number("slow_log_process_slower_than", value); }
    EmbeddedConfig &SlowLogRpcSlowerThan(int64_t value) { return Number("slow_log_rpc_slower_than", value); }
    EmbeddedConfig &RocksdbStoreDir(const std::string &value) { return SetArg("rocksdb_store_dir", value); }
    EmbeddedConfig &RocksdbMaxOpenFile(int64_t value) { return Number("rocksdb_max_open_file", value); }
    EmbeddedConfig &RocksdbBackgroundThreads(int64_t value) { return Number("rocksdb_background_threads", value); }
    EmbeddedConfig &RocksdbWriteMode(const std::string &value) { return SetArg("rocksdb_write_mode", value); }
    EmbeddedConfig &EnableRedirect(bool value) { return Switch("enable_redirect", value); }
    EmbeddedConfig &EnableDataReplication(bool value) { return Switch("enable_data_replication", value); }

    EmbeddedConfig &SetArg(const std::string &name, const std::string &value) {
        args_[name] = value;
        return *this;
    }

    EmbeddedConfig &SetArgs(const std::unordered_map<std::string, std::string> &args) {
        for (const auto &arg : args) {
            SetArg(arg.first, arg.second);
        }
        return *this;
    }

    const std::unordered_map<std::string, std::string> &GetArgs() const { return args_; }

private:
    EmbeddedConfig &Switch(const char *name, bool on) { return SetArg(name, on ? "true" : "false"); }

    template <typename T>
    EmbeddedConfig &Number(const char *name, T value) {
        return SetArg(name, std::to_string(value));
    }

    std::unordered_map<std::string, std::string> args_;
};

}  // namespace datasystem
