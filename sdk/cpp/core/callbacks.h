// Callbacks that wait for objects, and the thread that runs them.
#pragma once

#include <list>

#include "core/objects.h"

namespace yr::core {

class Callbacks : public Part {
public:
    explicit Callbacks(Session &session);

    // Locked. `run` is called once, without the lock, when the object is settled or the session has ended.
    void WhenReady(const Id &id, std::function<void()> run);

    void End() override { wake_.notify_one(); }
    void Join() override { thread_.join(); }

private:
    struct Callback final : Watcher {
        void Settled() override;

        Callbacks *owner;
        std::list<Callback>::iterator position;
        Id id;
        std::function<void()> run;
    };

    void Serve();

    Session &session_;
    std::list<Callback> waiting_, due_;
    std::condition_variable wake_;
    std::thread thread_;
};

}  // namespace yr::core
