#include "clients.h"

namespace datasystem {
namespace {

Status PutText(ObjectClient &client, const std::string &key, const std::string &text,
               const std::unordered_set<std::string> &nested = {}) {
    return client.Put(key, reinterpret_cast<const uint8_t *>(text.data()), text.size(), {}, nested);
}

Optional<Buffer> Fetch(ObjectClient &client, const std::string &key) {
    std::vector<Optional<Buffer>> found;
    client.Get({key}, 0, found);
    return std::move(found.at(0));
}

TEST(Object, WhatIsPublishedNeverChanges) {
    Connected<ObjectClient> client;
    for (size_t size : {10, 100'000, (2 << 20) + 1}) {
        std::string key = "final" + std::to_string(size);
        std::shared_ptr<Buffer> buffer;
        ASSERT_DONE(client.Create(key, size, {}, buffer));
        auto *bytes = static_cast<char *>(buffer->MutableData());
        std::memset(bytes, 'a', size);
        EXPECT_FALSE(Fetch(client, key));
        EXPECT_DONE(buffer->Publish());
        auto first = Fetch(client, key);
        bytes[size - 1] = 'b';
        EXPECT_DONE(buffer->Seal());
        auto second = Fetch(client, key);
        EXPECT_TRUE(Shown(first) == std::string(size, 'a'));
        EXPECT_TRUE(Shown(second) == std::string(size - 1, 'a') + "b");
        EXPECT_CODE(buffer->Publish(), K_OC_ALREADY_SEALED);
        EXPECT_CODE(buffer->WLatch(), K_OC_ALREADY_SEALED);
        EXPECT_CODE(second->Publish(), K_OC_ALREADY_SEALED);
    }
}

TEST(Object, OneThatWasReadCanBeChangedAndInvalidated) {
    Connected<ObjectClient> objects;
    Connected<KVClient> keys;
    EXPECT_DONE(keys.Set("edited", "hello", {WriteMode::NONE_L2_CACHE_EVICT}));
    auto buffer = Fetch(objects, "edited");
    EXPECT_DONE(buffer->MemoryCopy("j", 1));
    EXPECT_DONE(buffer->Publish());
    EXPECT_EQ(ValueOf(keys, "edited"), "jello");
    EXPECT_DONE(buffer->InvalidateBuffer());
    EXPECT_FALSE(Fetch(objects, "edited"));
}

TEST(Object, LatchesOfLargeOnesHoldAmongClients) {
    Connected<ObjectClient> one, other;
    InThreads(2, [&](int large) {
        std::string key = large ? "large-latch" : "small-latch";
        EXPECT_DONE(PutText(one, key, Pattern(large ? 500 << 10 : 20)));
        auto mine = Fetch(one, key), theirs = Fetch(other, key);
        EXPECT_CODE(mine->WLatch(0), K_INVALID);
        EXPECT_DONE(mine->WLatch());
        InThreads(1, [&](int) { EXPECT_DONE(mine->UnWLatch()); });  // not its owner
        EXPECT_TRUE((large ? theirs : mine)->RLatch(1).IsError());
        EXPECT_DONE(large ? mine->UnWLatch() : Status());
        EXPECT_DONE(theirs->RLatch());
        theirs = {};
        EXPECT_DONE(Fetch(other, key)->WLatch());
    });
}

TEST(Object, ReferencesAndParentsKeepIt) {
    Connected<ObjectClient> client;
    Strings failed;
    EXPECT_DONE(client.GIncreaseRef({"child", "parent", "parent"}, failed));
    EXPECT_DONE(PutText(client, "child", "c"));
    EXPECT_CODE(PutText(client, "parent", "p", {"parent"}), K_UNKNOWN_ERROR);
    EXPECT_DONE(PutText(client, "parent", "p", {"child"}));
    EXPECT_DONE(client.GDecreaseRef({"child", "parent", "unknown"}, failed));
    EXPECT_EQ(client.QueryGlobalRefNum("parent"), 1);
    EXPECT_DONE(client.GIncreaseRef({"parent"}, failed, "visitor"));
    EXPECT_EQ(client.QueryGlobalRefNum("parent"), 2);
    EXPECT_DONE(client.GDecreaseRef({"parent"}, failed));
    EXPECT_TRUE(Fetch(client, "child"));
    EXPECT_DONE(client.ReleaseGRefs("visitor"));
    EXPECT_FALSE(Fetch(client, "parent"));
    EXPECT_TRUE(Eventually([&] { return !Fetch(client, "child"); }));
}

TEST(Object, ReferencesEndWithTheirClient) {
    Connected<ObjectClient> client, observer;
    Strings failed;
    auto make = [&] {
        EXPECT_DONE(client.GIncreaseRef({"brief"}, failed));
        EXPECT_DONE(PutText(client, "brief", "b"));
    };
    InChild(make);
    EXPECT_TRUE(Eventually([&] { return !Fetch(observer, "brief"); }));
    make();
    auto held = Fetch(client, "brief");
    EXPECT_DONE(client.ShutDown());
    EXPECT_FALSE(Fetch(observer, "brief"));
    EXPECT_EQ(Shown(held), "b");
}

}  // namespace
}  // namespace datasystem
