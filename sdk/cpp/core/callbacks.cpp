#include "core/callbacks.h"

namespace yr::core {

Callbacks::Callbacks(Session &session) : session_(session) {
    session.Check();
    thread_ = StartThread("yr.callbacks", [this] { Serve(); });
}

void Callbacks::WhenReady(const Id &id, std::function<void()> run) {
    session_.Check();
    Objects::Entry &entry = session_.objects().Retain(id);
    auto callback = waiting_.emplace(waiting_.end());
    callback->owner = this;
    callback->position = callback;
    callback->id = id;
    callback->run = std::move(run);
    session_.Listen(1);
    session_.FlushSoon();
    if (!session_.objects().Watch(id, entry, *callback)) callback->Settled();
}

void Callbacks::Callback::Settled() {
    owner->session_.Listen(-1);
    owner->due_.splice(owner->due_.end(), owner->waiting_, position);
    owner->wake_.notify_one();
}

void Callbacks::Serve() {
    Lock lock = session_.EnterAnyway();
    for (;; due_.pop_front()) {
        wake_.wait(lock, [this] { return !due_.empty() || session_.ended(); });
        if (session_.ended()) due_.splice(due_.end(), waiting_);
        if (due_.empty()) return;
        Callback &callback = due_.front();
        lock.unlock();
        Guard(callback.run);
        lock.lock();
        session_.objects().Release(callback.id);
    }
}

}  // namespace yr::core
