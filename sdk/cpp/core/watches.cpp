// The functions of yr/core/watches.h.
#include "yr/core/watches.h"

#include <algorithm>

#include "core/calls.h"

namespace yr::core {
namespace {

// All methods need the session's lock.
class Watches : public Part {
public:
    explicit Watches(Session &session) : session_(session), objects_(session.objects()) {}

    uint8_t Add(const Id &id, uint32_t flags, uint64_t token) {
        CheckIds(&id, 1);
        const auto [position, added] = watches_.try_emplace(token, *this, token, id, flags);
        if (!added) throw Error(YR_INVALID, "another watch has the token " + std::to_string(token));
        Watch &watch = position->second;
        if (!watch.items) {
            watch.pending = objects_.Watch(id, objects_.Retain(id), watch);
        } else if (auto *watchers = WatchersOf(watch)) {
            watchers->push_back(&watch);
            watch.pending = true;
        }
        if (!watch.pending) return Remove(token);
        added_.notify_one();
        return YR_PENDING;
    }

    // Returns the state of the watch; YR_PENDING if there is none.
    uint8_t Remove(uint64_t token) {
        auto removed = watches_.extract(token);
        if (!removed) return YR_PENDING;
        const Watch &watch = removed.mapped();
        const bool failed = !watch.items && objects_.Find(watch.id)->state == Objects::kFailed;
        if (watch.pending) {
            auto &watchers = *WatchersOf(watch);
            watchers.erase(std::find(watchers.begin(), watchers.end(), &watch));
        }
        if (!watch.items) objects_.Release(watch.id);
        if (watches_.empty()) session_.Notify();
        return watch.pending ? YR_PENDING : failed ? YR_FAILED : YR_READY;
    }

    void Next(Lock &lock, uint64_t &token, uint8_t &state) {
        for (;;) {
            // Without watches this thread must not read, or every other wait would need a hand-over.
            added_.wait(lock, [this] { return !watches_.empty() || session_.ended(); });
            session_.Check();
            if (due_.empty()) {
                const Id oldest = watches_.begin()->second.id;
                objects_.AwaitCondition(lock, kNever, oldest, [this] { return !due_.empty() || watches_.empty(); });
                continue;
            }
            token = due_.front();
            due_.pop_front();
            state = Remove(token);
            if (state != YR_PENDING) return;
        }
    }

    void End() override { added_.notify_all(); }

private:
    struct Watch final : Watcher {
        Watch(Watches &owner, uint64_t token, const Id &id, uint32_t flags)
            : owner(owner), token(token), id(id), items(flags & YR_WATCH_ITEMS) {
            fetch = flags & YR_WAIT_FETCH;
        }

        void Settled() override {
            pending = false;
            owner.due_.push_back(token);
        }

        Watches &owner;
        uint64_t token;
        Id id;                 // an object, of which the watch has a reference, or a generator
        bool items;            // it is a generator
        bool pending = false;  // the watch is in the list of WatchersOf
    };

    std::vector<Watcher *> *WatchersOf(const Watch &watch) {
        return watch.items ? session_.calls().items().Watchers(watch.id) : &objects_.Find(watch.id)->More().watchers;
    }

    Session &session_;
    Objects &objects_;
    std::map<uint64_t, Watch> watches_;
    std::deque<uint64_t> due_;  // tokens, also of watches that were removed since
    SteadyCondition added_;
};

}  // namespace
}  // namespace yr::core

using namespace yr::core;

yr_code yr_watch(yr_session *session, const yr_id *id, uint32_t flags, uint64_t token, uint8_t *state) {
    return Guard([&] {
        Required(state, "state");
        TableLock lock(From(session));
        *state = From(session).Get<Watches>().Add(Required(id, "id"), flags, token);
        if (*state == YR_PENDING) From(session).Flush(lock);
    });
}

void yr_unwatch(yr_session *session, uint64_t token) {
    if (!session) return;
    Lock lock = From(session).EnterAnyway();
    if (!From(session).ended()) Guard([&] { From(session).Get<Watches>().Remove(token); });
}

yr_code yr_watch_next(yr_session *session, uint64_t *token, uint8_t *state) {
    return Guard([&] {
        TableLock lock(From(session));
        From(session).Get<Watches>().Next(lock, Required(token, "token"), Required(state, "state"));
    });
}
