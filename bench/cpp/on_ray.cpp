// The workloads through Ray's C++ API.
#include <ray/api.h>

#include "measure.h"

int One() { return 1; }

struct Thing {
    static Thing *Make() { return new Thing; }
    int One() { return 1; }
};

RAY_REMOTE(One, Thing::Make, &Thing::One);

struct Ray {
    static auto Call() { return ray::Task(One).Remote(); }
    static auto Create() { return ray::Actor(Thing::Make).Remote(); }
    static auto Call(ray::ActorHandle<Thing> &thing) { return thing.Task(&Thing::One).Remote(); }
    static void End(ray::ActorHandle<Thing> &thing) { thing.Kill(); }
    static auto Put(const std::string &text) { return ray::Put(text); }
    template <typename Refs>
    static auto Get(const Refs &refs) {
        return ray::Get(refs);
    }
};

int main(int argc, char **argv) {
    ray::RayConfig config;
    ray::Init(config, argc, argv);
    bench::Calls<Ray>(2000);
    bench::Strings<Ray>();
    ray::Shutdown();
}
