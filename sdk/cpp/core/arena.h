// The allocator of a session's slabs. It does no I/O and takes no lock.
#pragma once

#include <map>
#include <unordered_map>

#include "core/wire.h"

namespace yr::core {

class Mapping;

using SegmentKey = std::pair<uint32_t, uint32_t>;  // segment and generation

inline SegmentKey SegmentOf(const Place &place) { return {place.segment, place.generation}; }

// A large blob has a slab to itself, so that its memory can be returned exactly. Small blobs share slabs, with a free
// list for each size class; a slab that becomes empty is reset.
class Arena {
public:
    static constexpr size_t kLarge = 1 << 20;

    enum Holder { kWriter = 1, kNode = 2 };
    struct Taken {
        size_t space;
        int holders;
    };
    struct Slab {
        Place place;  // the whole slab
        std::shared_ptr<Mapping> mapping;
        bool single = false;
        bool shrunk = false;                                     // nothing more is allocated in it
        size_t top = 0;                                          // where unused space begins
        size_t touched = 0;                                      // the highest top so far
        std::unordered_map<uint64_t, Taken> live;                // by offset
        std::unordered_map<size_t, std::vector<uint64_t>> free;  // offsets by size class
        Time empty_since;
    };
    struct Block {
        Slab *slab = nullptr;  // null: no slab has space
        Place place;
        bool cold = false;  // never written before
    };

    // The space that a blob takes: a multiple of 64, at most an eighth more than a size above 512.
    static size_t SizeClass(size_t size);
    // The size of the slab to request when no slab has space for this blob.
    size_t NextSlabSize(size_t size) const;
    // Adds a slab that was leased for a blob of this size.
    void Add(const Place &whole, std::shared_ptr<Mapping> mapping, size_t size);

    // The writer holds a block, and after Share the node does too. The block is free when both have dropped it. Drop
    // returns whether the slab became empty, and ignores a place that is not allocated.
    Block Take(size_t size);
    void Share(const Place &place);
    bool Drop(const Place &place, Holder holder);

    // Removes the slabs that have been empty since then or longer.
    std::vector<Place> RemoveEmpty(Time since);
    // Stops allocating in the slabs that are at least half empty, and returns the unused pages of each.
    std::vector<std::vector<Place>> Shrink(size_t page);
    const Slab *Find(const Place &place) const;
    const std::map<SegmentKey, Slab> &slabs() const { return slabs_; }

private:
    static Block TakeFrom(Slab &slab, size_t size);

    std::map<SegmentKey, Slab> slabs_;
    std::vector<Slab *> shared_;
    std::multimap<size_t, Slab *> spare_;  // empty single slabs by size
};

}  // namespace yr::core
