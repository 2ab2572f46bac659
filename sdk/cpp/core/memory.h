// Shared memory of one session: the slabs that it has leased and writes, and the segments of others that it reads.
// With a node on another machine the same calls move the bytes in frames.
#pragma once

#include "core/arena.h"
#include "core/session.h"

namespace yr::core {

// Bytes that stay mapped as long as `keep` is held. Whether they stay the same is up to the protocol.
struct Mapped {
    Bytes bytes;
    std::shared_ptr<const void> keep;
};

// Memory for one blob. It is reused when this object is destroyed and, if it was published, the node has sent FREED.
// Used and destroyed WITHOUT the lock, so declare it before the Lock.
class Space {
public:
    Space() = default;
    Space(Space &&) = default;
    Space &operator=(Space other) noexcept;
    ~Space();

    // Fill it with Write, which knows the fastest way for the size, or through data().
    void Write(size_t offset, Bytes bytes);
    char *data();
    // Like Write, for `count` elements of `size` bytes. Several threads may call `write`, each for some of them.
    using WriteElements = std::function<void(char *to, size_t first, size_t count)>;
    void Fill(size_t offset, size_t count, size_t size, const WriteElements &write);
    // The bytes are final, and the node has them when this returns. The caller must name the place in a frame.
    Place Publish();

    const Place &place() const { return place_; }
    explicit operator bool() const { return session_ != nullptr; }

private:
    friend class Memory;
    std::shared_ptr<Session> session_;
    std::shared_ptr<Mapping> mapping_;
    char *data_ = nullptr;
    Place place_;
    bool cold_ = false;  // its pages are not mapped yet
};

class Memory : public Part {
public:
    explicit Memory(Session &session);

    // Without the lock. Leases a slab if need be, and waits a while if the store is full; then throws YR_NO_MEMORY.
    // A full node still accepts the result of a call.
    Space Reserve(size_t size, bool for_result = false);
    // The bytes at a place, which the node must be keeping there for this session.
    Mapped Map(Lock &lock, const Place &place);
    // The same, but never through the mapping of an own slab, so the session can go on after Detach.
    Mapped MapReadOnly(Lock &lock, const Place &place);
    // The descriptor of the segment that has a place, unless the node is on another machine.
    Fd OpenSegment(Lock &lock, const Place &place, bool writable);
    // Replaces the pages of mapped bytes by a private copy at the same address.
    void Detach(Bytes mapped) const noexcept;
    bool remote() const { return remote_; }

    // Locked.
    bool Owns(const Place &place) const { return arena_.Find(place) != nullptr; }
    // Locked: adds a callback for each place in FREED. The rules for handlers apply.
    void OnFreed(std::function<void(const Place &)> freed) { on_freed_.push_back(std::move(freed)); }
    // Locked: the node is short of memory, so for a while slabs go back as soon as they are empty.
    void Shortage();
    // Locked: adds the slabs to the HELLO that resumes.
    void DescribeLeases(ProtoWriter &hello) const;

    Time Tick(Time now) override;
    void Broken() override { segments_.clear(); }  // consumers detach parts of these mappings
    void End() override;

private:
    friend class Space;
    struct Segment {
        std::shared_ptr<Mapping> mapping;
        bool used = true;  // since the last tick
    };

    struct Wait {
        Time since, until;
        bool for_result;
    };
    Arena::Block Grow(Lock &lock, size_t size, bool for_result);
    void Lease(Lock &lock, size_t size, const Wait &wait);
    void Drop(const Place &place, Arena::Holder holder);
    void ReturnEmpty(Time idle_since);
    void Shrink();
    void Upload(Lock &lock, const Place &place, const char *data);
    Mapped Download(Lock &lock, const Place &place);

    Session &session_;
    const bool remote_;
    Arena arena_;
    bool shrink_ = false;       // the node wants the unused pages of sparse slabs
    bool leasing_ = false;      // one thread at a time
    uint64_t lease_epoch_ = 0;  // the session's epoch when that thread got its response
    std::map<SegmentKey, Segment> segments_;
    std::vector<std::function<void(const Place &)>> on_freed_;
    Time short_until_, last_freed_, next_trim_;
};

}  // namespace yr::core
