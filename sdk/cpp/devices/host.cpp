// The driver for the process's own memory: every address, under any device index.
#include <sys/mman.h>
#include <sys/uio.h>

#include <algorithm>
#include <climits>
#include <cstring>
#include <future>

#include "devices/driver.h"

namespace yr::devices {
namespace {

constexpr uint64_t kBytesPerCore = 4 << 20;  // less is not worth a thread
constexpr uint64_t kMostCores = 4;

// Gives equal shares of the copies to `run`, in parallel.
template <typename Run>
void OnCores(const Copies &copies, Run run) {
    static const uint64_t cores = std::clamp<uint64_t>(std::thread::hardware_concurrency(), 1, kMostCores);
    uint64_t total = 0;
    for (const Copy &copy : copies) total += copy.size;
    const uint64_t count = std::min(total / kBytesPerCore, cores);
    if (count < 2) return run(copies);
    std::vector<Copies> shares(count);
    const uint64_t each = total / count + 1;
    uint64_t at = 0;
    for (Copy rest : copies) {
        while (rest.size > 0) {
            const uint64_t size = std::min(rest.size, each - at % each);
            shares[at / each].push_back({rest.to, rest.from, size});
            rest = {rest.to + size, rest.from + size, rest.size - size};
            at += size;
        }
    }
    std::vector<std::future<void>> others;  // deferred to this thread if the process may have no more
    for (size_t i = 1; i < count; i++) others.push_back(std::async([&, i] { run(shares[i]); }));
    run(shares[0]);
    for (auto &other : others) other.get();
}

// Returns errno.
int ReadProcess(pid_t pid, const Copies &copies) {
    for (size_t first = 0; first < copies.size(); first += IOV_MAX) {
        std::vector<iovec> to, from;
        ssize_t size = 0;  // a step of a transfer is far below the 2 GiB of one call
        for (size_t i = first; i < std::min<size_t>(copies.size(), first + IOV_MAX); i++) {
            to.push_back({PointerTo(copies[i].to), copies[i].size});
            from.push_back({PointerTo(copies[i].from), copies[i].size});
            size += copies[i].size;
        }
        const ssize_t read = process_vm_readv(pid, to.data(), to.size(), from.data(), from.size(), 0);
        if (read != size) return read < 0 ? errno : EFAULT;
    }
    return 0;
}

class HostWindow final : public Window {
public:
    explicit HostWindow(pid_t pid) : pid_(pid) {}

    void Read(const Copies &copies, const std::vector<std::string> &) override {
        OnCores(copies, [this](const Copies &share) {
            if ((errno = ReadProcess(pid_, share))) throw SystemError(YR_LOST, "cannot read the holder's memory");
        });
    }

private:
    const pid_t pid_;
};

class Host final : public Driver {
public:
    const char *name() const override { return "host"; }
    bool IsHost() const override { return true; }
    int Current() override { return -1; }
    void Check(int, const std::vector<Range> &) override {}

    void Move(int, Direction direction, const Copies &copies) override {
        if (direction == kWithinDevice) {  // the kernel reports freed memory, where memcpy would end the holder
            const int error = ReadProcess(getpid(), copies);
            if (error == EFAULT) throw Error(YR_INVALID, "a blob is not memory of its process");
            if (!error) return;
        }
        OnCores(copies, [](const Copies &share) {
            for (const Copy &copy : share) std::memcpy(PointerTo(copy.to), PointerTo(copy.from), copy.size);
        });
    }

    std::shared_ptr<void> Allocate(int, uint64_t size) override {
        void *memory = mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (memory == MAP_FAILED) throw SystemError(YR_NO_MEMORY, "cannot allocate buffers");
        madvise(memory, size, MADV_HUGEPAGE);
        return {memory, [size](void *start) { munmap(start, size); }};
    }

    bool Export(int, Range, std::string &) override { return true; }

    // The kernel allows it where it would allow a debugger.
    std::unique_ptr<Window> Open(int, const Process &process) override {
        std::string seen(process.mark.size(), '\0');
        if (ReadProcess(process.pid, {{AddressOf(seen.data()), process.mark_address, seen.size()}})) return nullptr;
        return seen == process.mark ? std::make_unique<HostWindow>(process.pid) : nullptr;
    }
};

}  // namespace

std::unique_ptr<Driver> HostDriver() { return std::make_unique<Host>(); }

}  // namespace yr::devices
