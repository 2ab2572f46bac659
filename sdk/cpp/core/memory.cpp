#include "core/memory.h"

#include <sys/mman.h>
#include <sys/stat.h>

#include <deque>

#include "core/config.h"
#include "core/fields.h"
#include "core/node.h"
#include "core/objects.h"

namespace yr::core {

// A mapped segment, or without a descriptor private memory.
class Mapping {
public:
    Mapping(const Fd &fd, size_t size, bool writable) : size_(std::max<size_t>(size, 1)) {
        int flags = fd ? MAP_SHARED : MAP_PRIVATE | MAP_ANONYMOUS;
        address_ = mmap(nullptr, size_, PROT_READ | (writable ? PROT_WRITE : 0), flags, fd.get(), 0);
        if (address_ == MAP_FAILED) throw SystemError(YR_NO_MEMORY, "cannot map " + std::to_string(size) + " bytes");
    }
    Mapping(const Mapping &) = delete;
    ~Mapping() { munmap(address_, size_); }

    char *data() const { return static_cast<char *>(address_); }
    Bytes At(const Place &place) const {
        if (place.offset > size_ || place.length > size_ - place.offset) Malformed("a place is outside its segment");
        return {data() + place.offset, place.length};
    }

private:
    void *address_;
    size_t size_;
};

namespace {

constexpr auto kSpareFor = 2s;          // empty slabs and unused mappings are kept so long
constexpr auto kStoreFullTimeout = 5s;  // how long to wait for a full store that frees nothing
constexpr auto kMapTimeout = 10s;       // for a daemon that is being restarted
constexpr auto kRetryPause = 20ms;
constexpr size_t kPiecesAhead = 16;
constexpr size_t kBytesPerThread = 8 << 20;
constexpr size_t kCopyThreads = 4;

// Maps pages with one system call instead of a fault each. Before Linux 5.14 it fails, and the faults happen.
void Populate(char *data, size_t size) {
    constexpr int kPopulateWrite = 23;
    constexpr size_t kWorthWhile = 16 << 10;
    if (size < kWorthWhile) return;
    size_t lead = reinterpret_cast<uintptr_t>(data) % getpagesize();
    madvise(data - lead, size + lead, kPopulateWrite);
}

// Cold pages go in steps, so that what the kernel has zeroed is still in the cache.
constexpr size_t kColdStep = 256 << 10;

// Calls run(begin, end) for ranges that make up `count` elements of `size` bytes.
template <typename Run>
void OnSeveralCores(size_t count, size_t size, const Run &run) {
    static const size_t cores = std::max(1u, std::thread::hardware_concurrency());
    const size_t parts = std::min({count * size / kBytesPerThread, kCopyThreads, cores});
    std::vector<std::thread> threads;
    threads.reserve(parts);
    size_t begin = 0;
    try {
        for (; threads.size() + 1 < parts; begin += count / parts) {
            threads.push_back(StartThread("yr.copy", [=] { run(begin, begin + count / parts); }));
        }
    } catch (const std::exception &) {
        // The process may have no more threads: this one does the rest.
    }
    run(begin, count);
    for (std::thread &thread : threads) thread.join();
}

void Pause(Session &session, Lock &lock) {
    session.Wait(lock, Clock::now() + kRetryPause, [] { return false; });
}

void WriteReturn(Writer &out, const Place &slab, uint64_t kept = 0) {
    out.Begin(kReturn, 0, kept).U32(slab.segment).U32(slab.generation).End();
}

Place SlabOf(const ProtoReader &lease) {
    return {static_cast<uint32_t>(lease.Int(pb::Lease::kSegment)),
            static_cast<uint32_t>(lease.Int(pb::Lease::kGeneration)), 0,
            static_cast<uint64_t>(lease.Int(pb::Lease::kSize))};
}

yr_code CodeOf(const ProtoReader &lease) { return ProtoReader(lease.Text(pb::Lease::kStatus)).Int(pb::Status::kCode); }

// Transfers a blob in pieces, with pipelined requests. Both functions also get the piece's offset within the blob.
template <typename RoundTrip, typename Take>
void InPieces(Session &session, Lock &lock, const Place &place, const RoundTrip &send, const Take &take) {
    std::deque<Request> ahead;
    for (size_t requested = 0, taken = 0; taken < place.length; taken += kMaxPiece) {
        for (; requested < place.length && ahead.size() < kPiecesAhead; requested += kMaxPiece) {
            Place piece{place.segment, place.generation, place.offset + requested,
                        std::min(kMaxPiece, place.length - requested)};
            send(ahead.emplace_back(session), piece, requested);
            ahead.back().Send();
        }
        ahead.front().Wait(lock, kNever);
        take(ahead.front().response, taken);
        ahead.pop_front();
    }
}

}  // namespace

Space &Space::operator=(Space other) noexcept {
    std::swap(session_, other.session_);
    std::swap(mapping_, other.mapping_);
    std::swap(place_, other.place_);
    data_ = other.data_;
    cold_ = other.cold_;
    return *this;
}

Space::~Space() {
    if (!session_) return;
    Lock lock = session_->EnterAnyway();
    if (!session_->ended()) session_->memory().Drop(place_, Arena::kWriter);
}

void Space::Write(size_t offset, Bytes bytes) {
    Fill(offset, bytes.size(), 1, [&](char *to, size_t first, size_t count) { bytes.copy(to, count, first); });
}

void Space::Fill(size_t offset, size_t count, size_t size, const WriteElements &write) {
    const size_t step = cold_ ? kColdStep / size : count;
    OnSeveralCores(count, size, [&](size_t begin, size_t end) {
        for (; begin < end; begin += step) {
            char *to = data_ + offset + begin * size;
            const size_t some = std::min(step, end - begin);
            if (cold_) Populate(to, some * size);
            write(to, begin, some);
        }
    });
}

char *Space::data() {
    if (std::exchange(cold_, false)) Populate(data_, place_.length);
    return data_;
}

Place Space::Publish() {
    Lock lock = session_->Enter();
    Memory &memory = session_->memory();
    if (memory.remote_) memory.Upload(lock, place_, data_);
    session_->Check();
    memory.arena_.Share(place_);
    return place_;
}

Memory::Memory(Session &session) : session_(session), remote_(session.node().remote()) {
    session.On(kFreed, [this](const Frame &frame) {
        last_freed_ = Clock::now();
        for (const Place &place : ReadFreed(frame.body)) {
            for (const auto &freed : on_freed_) freed(place);
            Drop(place, Arena::kNode);
        }
    });
    session.On(kReclaim, [this](const Frame &frame) {
        constexpr uint8_t kShrink = 1;
        shrink_ = (frame.flags & kShrink) && !remote_;
        Shortage();
    });
    session.On(kLeased, [this](const Frame &frame) {
        ProtoReader lease(frame.body);
        if (session_.HandleResponse(frame)) {
            lease_epoch_ = session_.epoch();
        } else if (CodeOf(lease) == YR_OK) {
            WriteReturn(session_.out(), SlabOf(lease));
        }
    });
}

Space Memory::Reserve(size_t size, bool for_result) {
    if (size >> 62) throw Error(YR_NO_MEMORY, "the value is larger than any memory");
    Space space;
    Lock lock = session_.Enter();
    Arena::Block block = arena_.Take(size);
    if (!block.slab) block = Grow(lock, size, for_result);
    space.session_ = session_.shared_from_this();
    space.place_ = block.place;
    space.cold_ = block.cold || remote_;
    space.mapping_ = remote_ ? std::make_shared<Mapping>(Fd(), size, true) : block.slab->mapping;
    space.data_ = space.mapping_->data() + (remote_ ? 0 : block.place.offset);
    return space;
}

Arena::Block Memory::Grow(Lock &lock, size_t size, bool for_result) {
    const Time began = Clock::now(), limit = After(session_.config().memory_timeout_ms);
    // Learn what our releases have freed: a round trip costs less than pages that were never touched.
    if (!arena_.slabs().empty()) {
        session_.objects().WriteGathered(session_.out());
        session_.RoundTrip(lock, kPing, {}, After(kRequestTimeoutMs));
    }
    for (;;) {
        session_.Wait(lock, kNever, [this] { return !leasing_; });
        if (Arena::Block block = arena_.Take(size); block.slab) return block;
        Lease(lock, size, {began, limit, for_result});
        if (Arena::Block block = arena_.Take(size); block.slab) return block;
    }
}

// Adds a slab, or else the caller looks at its slabs and asks again.
void Memory::Lease(Lock &lock, size_t size, const Wait &wait) {
    leasing_ = true;
    Defer done([this] {
        leasing_ = false;
        session_.Notify();
    });
    size_t least = size >= Arena::kLarge ? size : Arena::SizeClass(size);
    ProtoWriter request;
    request.Int(pb::LeaseRequest::kSize, least).Int(pb::LeaseRequest::kWish, arena_.NextSlabSize(size));
    const auto millis = [](Clock::duration span) {
        return std::clamp<int64_t>(std::chrono::ceil<std::chrono::milliseconds>(span).count(), 1, INT32_MAX);
    };
    const int64_t wait_ms = millis(wait.until - Clock::now());
    request.Int(pb::LeaseRequest::kWaitMs, wait_ms).Int(pb::LeaseRequest::kWaitedMs, millis(Clock::now() - wait.since));
    request.Int(pb::LeaseRequest::kForResult, wait.for_result);
    std::string response = session_.RoundTrip(lock, kLease, request.bytes(), After(wait_ms + kRequestTimeoutMs));
    ProtoReader lease(response);
    if (lease.Int(pb::Lease::kAgain)) return;
    Place slab = SlabOf(lease);
    const bool never = slab.length > 0 && slab.length < least;  // a refusal carries the largest possible size
    const bool lacks_queue = CodeOf(lease) == YR_NO_MEMORY && !lease.Int(pb::Lease::kFinal);  // a node up to 0.5.0
    const Time repeat_until = std::min(wait.until, std::max(wait.since, last_freed_) + kStoreFullTimeout);
    if (lacks_queue && !never && Clock::now() < repeat_until) {
        ReturnEmpty(kNever);
        return Pause(session_, lock);
    }
    CheckStatus(lease.Text(pb::Lease::kStatus));
    if (slab.length < least) Malformed("a slab is smaller than was asked for");

    // A lease that a resuming HELLO did not name has gone with the daemon.
    auto lost = [this] { return lease_epoch_ != session_.epoch(); };
    std::shared_ptr<Mapping> mapping;
    try {
        if (!remote_) mapping = std::make_shared<Mapping>(OpenSegment(lock, slab, true), slab.length, true);
    } catch (const Error &) {
        if (lost()) return;
        WriteReturn(session_.out(), slab);
        session_.FlushSoon();
        throw;
    }
    session_.Check();
    if (lost()) return;
    arena_.Add(slab, std::move(mapping), size);
    session_.TickAt(Clock::now() + kSpareFor);
}

Mapped Memory::Map(Lock &lock, const Place &place) {
    const Arena::Slab *own = remote_ ? nullptr : arena_.Find(place);
    return own ? Mapped{own->mapping->At(place), own->mapping} : MapReadOnly(lock, place);
}

Mapped Memory::MapReadOnly(Lock &lock, const Place &place) {
    if (remote_) return Download(lock, place);
    auto known = segments_.find(SegmentOf(place));
    if (known == segments_.end()) {
        Fd fd = OpenSegment(lock, place, false);
        struct stat status;
        if (fstat(fd.get(), &status) != 0) throw SystemError(YR_STORE_ERROR, "cannot read shared memory");
        known =
            segments_.emplace(SegmentOf(place), Segment{std::make_shared<Mapping>(fd, status.st_size, false)}).first;
        session_.TickAt(Clock::now() + kSpareFor);
    }
    known->second.used = true;
    return {known->second.mapping->At(place), known->second.mapping};
}

Fd Memory::OpenSegment(Lock &lock, const Place &place, bool writable) {
    for (Time limit = kNever;; Pause(session_, lock)) {
        namespace F = pb::MapRequest;
        const uint64_t epoch = session_.epoch();
        ProtoWriter request;
        request.Text(F::kResumeToken, session_.resume_token()).Int(F::kWritable, writable);
        request.Int(F::kSegment, place.segment).Int(F::kGeneration, place.generation);
        try {
            Unlocked unlocked(lock);
            return FetchSegment(session_.node().socket, request.bytes(), After(kRequestTimeoutMs));
        } catch (const Disconnected &e) {
            // The time counts from the first failure, which may come from a long pause of this machine.
            limit = std::min<Time>(limit, Clock::now() + kMapTimeout);
            if (Clock::now() > limit) throw Error(YR_STORE_ERROR, std::string("cannot map shared memory: ") + e.what());
        } catch (const Error &) {
            // A restarted daemon refuses until this session is back. A round trip tells whether that was the reason.
            bool resuming = session_.broken();
            session_.RoundTrip(lock, kPing, {}, After(kRequestTimeoutMs));
            if (!resuming && epoch == session_.epoch()) throw;
        }
    }
}

void Memory::Upload(Lock &lock, const Place &place, const char *data) {
    auto send = [&](Request &request, const Place &piece, size_t at) {
        request.Begin(kWrite).Write(piece).Append({data + at, piece.length});
    };
    InPieces(session_, lock, place, send, [](Bytes response, size_t) { CheckStatus(response); });
}

Mapped Memory::Download(Lock &lock, const Place &place) {
    auto copy = std::make_shared<Mapping>(Fd(), place.length, true);
    auto send = [](Request &request, const Place &piece, size_t) { request.Begin(kRead).Write(piece); };
    InPieces(session_, lock, place, send, [&](Bytes response, size_t at) {
        Reader in(response);
        if (auto code = in.Read<yr_code>()) throw Error(code, std::string(in.rest()));
        const Bytes bytes = in.Take(std::min(kMaxPiece, place.length - at));
        Populate(copy->data() + at, bytes.size());
        bytes.copy(copy->data() + at, bytes.size());
    });
    return {{copy->data(), place.length}, copy};
}

void Memory::Drop(const Place &place, Arena::Holder holder) {
    if (arena_.Drop(place, holder) && Clock::now() < short_until_) session_.TickAt(Clock::now());
}

void Memory::Shortage() {
    short_until_ = Clock::now() + kSpareFor;
    session_.TickAt(Clock::now());
}

void Memory::ReturnEmpty(Time idle_since) {
    if (session_.broken()) return;  // the RETURN might be dropped
    for (const Place &slab : arena_.RemoveEmpty(idle_since)) WriteReturn(session_.out(), slab);
}

void Memory::Shrink() {
    for (const std::vector<Place> &gaps : arena_.Shrink(getpagesize())) {
        const Arena::Slab &slab = *arena_.Find(gaps.front());
        uint64_t kept = slab.place.length;
        for (const Place &gap : gaps) {
            madvise(slab.mapping->data() + gap.offset, gap.length, MADV_REMOVE);  // the node checks what is left
            kept -= gap.length;
        }
        WriteReturn(session_.out(), slab.place, kept);
    }
}

void Memory::DescribeLeases(ProtoWriter &hello) const {
    for (const auto &[key, slab] : arena_.slabs()) {
        ProtoWriter lease;
        lease.Int(pb::Lease::kSegment, key.first).Int(pb::Lease::kGeneration, key.second);
        hello.Item(pb::Hello::kLeases, lease.Int(pb::Lease::kSize, slab.place.length).bytes());
    }
}

Time Memory::Tick(Time now) {
    if (now < short_until_) ReturnEmpty(kNever);
    if (std::exchange(shrink_, false) && !session_.broken()) Shrink();
    if (now >= next_trim_) {
        next_trim_ = now + kSpareFor / 2;
        ReturnEmpty(now - kSpareFor);
        for (auto it = segments_.begin(); it != segments_.end();) {
            bool used = std::exchange(it->second.used, false) || it->second.mapping.use_count() > 1;
            it = used ? std::next(it) : segments_.erase(it);
        }
    }
    return arena_.slabs().empty() && segments_.empty() ? kNever : next_trim_;
}

void Memory::Detach(Bytes mapped) const noexcept {
    if (remote_) return;
    const size_t page = sysconf(_SC_PAGESIZE), lead = reinterpret_cast<uintptr_t>(mapped.data()) % page;
    char *pages = const_cast<char *>(mapped.data()) - lead;
    const size_t size = (lead + mapped.size() + page - 1) / page * page;
    void *copy = mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
    if (copy != MAP_FAILED) {
        std::memcpy(copy, pages, size);
        if (mremap(copy, size, size, MREMAP_MAYMOVE | MREMAP_FIXED, pages) != MAP_FAILED) return;
        munmap(copy, size);
    }
    mprotect(pages, size, PROT_NONE);  // a fault is better than another object's bytes
}

void Memory::End() {
    arena_ = Arena();
    segments_.clear();
}

}  // namespace yr::core
