// A value that the program writes itself. Used and destroyed without the session's lock.
//
// A large draft is in a slab, which readers map too, so the program's pointer must stop reaching the slab when the
// value is published. It points into a mapping of its own, which is then replaced by a copy-on-write one.
#pragma once

#include <optional>

#include "core/memory.h"

struct yr_draft {};

namespace yr::core {

class Draft : public yr_draft {
public:
    Draft(Session &session, size_t size);

    size_t size() const { return size_; }
    char *Data();
    void Write(size_t offset, Bytes bytes);
    // Data() for one write, which needs no mapping of its own.
    char *Writable(size_t size);
    // Publishes the bytes in place. Returns nothing if they have to be copied from Data() instead.
    std::optional<Place> Publish(const Session &publisher);

private:
    struct Unmap {
        size_t size;
        void operator()(char *pages) const;
    };
    using Pages = std::unique_ptr<char, Unmap>;

    Pages Map(const Fd &slab, int flags) const;
    void CheckWritable(size_t offset, size_t size) const;
    bool InSlab() const { return !heap_ && !shown_ && !published_; }

    std::shared_ptr<Session> session_;
    size_t size_;
    std::unique_ptr<char[]> heap_;  // instead of all that follows
    Space space_;
    Pages shown_{};        // once Data() was called
    Pages replacement_{};  // from then until it is published
    bool published_ = false;
};

}  // namespace yr::core
