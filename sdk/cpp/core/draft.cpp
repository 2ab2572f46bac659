#include "core/draft.h"

#include <sys/mman.h>

#include "yr/core/keys.h"

namespace yr::core {

Draft::Draft(Session &session, size_t size) : session_(session.shared_from_this()), size_(size) {
    if (size == 0) throw Error(YR_INVALID, "a value has at least one byte");
    if (size < Arena::kLarge || session.memory().remote()) {
        heap_ = std::make_unique<char[]>(size);
    } else {
        space_ = session.memory().Reserve(size);
    }
}

char *Draft::Data() {
    if (heap_) return heap_.get();
    if (!shown_) {
        Fd slab;
        {
            Lock lock = session_->Enter();
            slab = session_->memory().OpenSegment(lock, space_.place(), true);
        }
        replacement_ = Map(slab, MAP_PRIVATE);
        shown_ = published_ ? std::move(replacement_) : Map(slab, MAP_SHARED | MAP_POPULATE);
    }
    return shown_.get();
}

void Draft::Write(size_t offset, Bytes bytes) {
    CheckWritable(offset, bytes.size());
    if (InSlab()) {
        space_.Write(offset, bytes);
    } else if (!bytes.empty()) {
        std::memmove(Data() + offset, bytes.data(), bytes.size());
    }
}

char *Draft::Writable(size_t size) {
    CheckWritable(0, size);
    return InSlab() ? space_.data() : Data();
}

std::optional<Place> Draft::Publish(const Session &publisher) {
    if (heap_ || published_ || &publisher != session_.get()) return std::nullopt;
    if (shown_) {
        if (mremap(replacement_.get(), size_, size_, MREMAP_MAYMOVE | MREMAP_FIXED, shown_.get()) == MAP_FAILED) {
            throw SystemError(YR_NO_MEMORY, "cannot publish a value");
        }
        static_cast<void>(replacement_.release());
    }
    published_ = true;
    return space_.Publish();
}

void Draft::CheckWritable(size_t offset, size_t size) const {
    if (offset > size_ || size > size_ - offset) {
        throw Error(YR_INVALID, std::to_string(size) + " bytes at offset " + std::to_string(offset) +
                                    " do not fit into a value of " + std::to_string(size_));
    }
    // The slab of a session that has ended, or of the parent process, is no longer ours.
    if (!heap_ && !published_) Lock lock = session_->Enter();
}

Draft::Pages Draft::Map(const Fd &slab, int flags) const {
    void *pages =
        mmap(nullptr, size_, PROT_READ | PROT_WRITE, flags | MAP_NORESERVE, slab.get(), space_.place().offset);
    if (pages == MAP_FAILED) throw SystemError(YR_NO_MEMORY, "cannot map " + std::to_string(size_) + " bytes");
    return Pages(static_cast<char *>(pages), Unmap{size_});
}

void Draft::Unmap::operator()(char *pages) const { munmap(pages, size); }

}  // namespace yr::core

using namespace yr::core;

yr_code yr_draft_new(yr_session *session, size_t size, yr_draft **draft) {
    return Guard([&] { *draft = new Draft(From(session), size); });
}

yr_code yr_draft_write(yr_draft *draft, size_t offset, yr_bytes bytes) {
    return Guard([&] { static_cast<Draft *>(draft)->Write(offset, Of(bytes)); });
}

yr_code yr_draft_room(yr_draft *draft, size_t size, void **target) {
    return Guard([&] { *target = static_cast<Draft *>(draft)->Writable(size); });
}

yr_code yr_draft_data(yr_draft *draft, void **data) {
    return Guard([&] { *data = static_cast<Draft *>(draft)->Data(); });
}

void yr_draft_free(yr_draft *draft) { delete static_cast<Draft *>(draft); }
