// The pool of ParallelFor. A caller never waits for a thread to become free, only for chunks that have begun: so
// nested and concurrent loops cannot deadlock.
#include "yr/parallel/parallel_for.h"

#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <list>
#include <mutex>
#include <thread>

#include "yr/api/runtime_manager.h"

namespace YR {
namespace Parallel {
namespace {

constexpr uint64_t kChunksPerThread = 4;

thread_local int threadNumber = 0;

// One call. It lives on its caller's stack.
struct Loop {
    const detail::Chunk &run;
    const uint64_t count, chunkSize, chunks;
    const size_t threads;

    std::atomic<uint64_t> next{0};
    std::atomic<bool> failed{false};
    std::exception_ptr error{};  // written by the thread that sets `failed`

    // Guarded by the pool's mutex.
    size_t joined = 1, helping = 0;
    std::condition_variable helped{};

    void Work(size_t id) {
        try {
            for (uint64_t chunk; !failed && (chunk = next++) < chunks;) {
                uint64_t from = chunk * chunkSize;
                run(from, from + std::min(chunkSize, count - from), Context{id});
            }
        } catch (...) {
            if (!failed.exchange(true)) {
                error = std::current_exception();
            }
        }
    }
};

// The threads are detached and own the pool, so that exit() from a handler or during a loop does not block.
class Pool {
public:
    explicit Pool(int size) : size_(size) {}

    // The pool of this process. It is replaced after a fork, and after an Init with another size.
    static std::shared_ptr<Pool> Of(int size) {
        static std::mutex mutex;
        static auto &current = *new std::shared_ptr<Pool>;
        std::lock_guard lock(mutex);
        if (current && current->process_ == getpid()) {
            if (current->size_ == size) {
                return current;
            }
            current->Stop();
        }
        current = std::make_shared<Pool>(size);
        for (int number = 1; number <= size; number++) {
            std::thread thread(&Pool::Help, current, number);
            Name(thread.native_handle(), number);
            thread.detach();
        }
        return current;
    }

    void Run(Loop &loop) {
        std::unique_lock lock(mutex_);
        open_.push_back(&loop);
        lock.unlock();
        for (size_t k = 1; k < loop.threads; k++) {
            opened_.notify_one();
        }
        loop.Work(0);
        lock.lock();
        open_.remove(&loop);
        loop.helped.wait(lock, [&] { return loop.helping == 0; });
    }

private:
    static void Name(pthread_t thread, int number) {
        pthread_setname_np(thread, ("yr.parallel." + std::to_string(number)).c_str());
    }

    void Help(int number) {
        threadNumber = number;
        std::unique_lock lock(mutex_);
        for (;;) {
            opened_.wait(lock, [&] { return stopped_ || !open_.empty(); });
            if (stopped_) {
                return;
            }
            Loop &loop = *open_.front();
            size_t id = loop.joined++;
            loop.helping++;
            if (loop.joined == loop.threads) {
                open_.pop_front();
            }
            lock.unlock();
            loop.Work(id);
            lock.lock();
            if (--loop.helping == 0) {
                loop.helped.notify_one();
            }
        }
    }

    void Stop() {
        std::lock_guard lock(mutex_);
        stopped_ = true;
        opened_.notify_all();
    }

    const int size_;
    const pid_t process_ = getpid();
    std::mutex mutex_;
    std::condition_variable opened_;
    std::list<Loop *> open_;  // loops that take more threads
    bool stopped_ = false;
};

}  // namespace

int GetThreadPoolSize() { return internal::ThreadPoolSize(); }

void detail::RunChunks(uint64_t count, size_t chunkSize, int workThreadSize, const Chunk &run) {
    YR_ASSERT(IsInitialized());
    YR_ASSERT(chunkSize > 0);
    YR_ASSERT(workThreadSize > 0 || workThreadSize == -1);
    int poolSize = GetThreadPoolSize();
    uint64_t threads = workThreadSize == -1 ? poolSize + 1 : std::min(workThreadSize, poolSize + 1);
    if (chunkSize == static_cast<size_t>(-1)) {
        chunkSize = std::max<uint64_t>(count / threads / kChunksPerThread, 1);
    }
    uint64_t chunks = (count - 1) / chunkSize + 1;
    Loop loop{run, count, chunkSize, chunks, std::min(threads, chunks)};
    if (loop.threads == 1) {
        loop.Work(0);
    } else {
        Pool::Of(poolSize)->Run(loop);
    }
    if (loop.error) {
        std::rethrow_exception(loop.error);
    }
}

}  // namespace Parallel

int GetThreadid() { return Parallel::threadNumber; }

}  // namespace YR
