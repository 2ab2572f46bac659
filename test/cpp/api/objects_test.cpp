#include "functions.h"

namespace calls {

TEST_F(Cluster, AnObjectLivesAsLongAsSomethingRefersToIt) {
    auto outer = YR::Put(YR::Function(Plus).Invoke(1, 1));
    const std::string id = outer.ID();
    auto moved = std::move(outer);
    EXPECT_EQ(outer.ID(), "");
    EXPECT_EQ(*YR::Get(*YR::Get(moved)), 2);
    EXPECT_EQ(*YR::Get(*YR::Get<YR::ObjectRef<int>>(std::vector{id}, kPatience, false)[0]), 2);
    EXPECT_NE(YR::Get(moved), YR::Get(moved));

    Restart();
    EXPECT_YR_ERROR(YR::Get(moved, 1), 4005, "ModuleCode: 30",
                    "Get timeout 1000ms. all failed: (1). Failed objects: [ " + id);
    EXPECT_YR_ERROR(YR::Get(std::vector{moved, YR::Put(YR::Put(1))}, 1), 4005, "partial failed");
}

TEST_F(Cluster, MemoryOfDroppedObjectsIsUsedAgain) {
    const std::vector<char> bytes(100 << 20, 'x');  // the node has room for five
    for (int i = 0; i < 8; ++i) EXPECT_TRUE(*YR::Get(YR::Put(bytes)) == bytes);
}

void GetsWhatIsReady(const std::string &late) {
    const Refs refs{Gated("gate"), YR::Put(1), YR::Function(Refuse).Invoke()};
    EXPECT_YR_ERROR(YR::Get(refs), 2002, "not today");
    EXPECT_YR_ERROR(YR::Get(refs[0], 0), 4005, late);
    EXPECT_YR_ERROR(YR::Get(Refs{refs[0], refs[1]}, 0), 4005, late);
    EXPECT_YR_ERROR(YR::Get(Refs{refs[0]}, 0, true), 4005, "timeout");
    const auto some = YR::Get(refs, 0, true);
    EXPECT_TRUE(!some[0] && *some[1] == 1 && !some[2]);
    EXPECT_EQ(SumOfRefs({refs[1], refs[1]}), 2);
    Mark(Here("gate"));
}

TEST_F(Cluster, GetsWhatIsReady) {
    GetsWhatIsReady("ModuleCode: 20, ErrMsg: Get object timeout. allowPartial = 0 Failed objects: [ ");
}

TEST_F(Local, GetsWhatIsReady) { GetsWhatIsReady("WaitFor wait result timeout -- 0"); }

void WaitsForSome() {
    const Refs refs{Gated("a"), YR::Put(1), Gated("b")};
    auto [ready, pending] = YR::Wait(refs, 3, 0);
    ASSERT_EQ(ready.size(), 1u);
    EXPECT_EQ(ready[0].ID() + pending[0].ID() + pending[1].ID(), refs[1].ID() + refs[0].ID() + refs[2].ID());
    Mark(Here("b"));
    EXPECT_EQ(YR::Wait(refs, 2).second.at(0).ID(), refs[0].ID());
    YR::Wait(refs[0], 1);  // says nothing of its timeout
    Mark(Here("a"));
    EXPECT_EQ(YR::Wait(refs, 99).first.size(), 3u);
    EXPECT_YR_ERROR(YR::Wait(Refs{refs[0], YR::Function(Refuse).Invoke()}, 2), 2002, "not today");

    Refs many;
    for (int i = 0; i < 1000; ++i) many.push_back(YR::Function(Plus).Invoke(i, 1));
    EXPECT_EQ(YR::Wait(many, 1000).first.size(), 1000u);
    EXPECT_EQ(SumOfRefs(many), 500500);
}

TEST_F(Cluster, WaitsForSome) { WaitsForSome(); }

TEST_F(Local, WaitsForSome) { WaitsForSome(); }

TEST_F(Cluster, GetAndWaitRefuseBadArguments) {
    const auto one = YR::Put(1);
    EXPECT_YR_ERROR(YR::Get(one, -2), 1001, "get config timeout (-2 s) is invalid");
    EXPECT_YR_ERROR(YR::Get(Refs{}), 1001, "Get does not accept empty object list");
    EXPECT_YR_ERROR(YR::Get(YR::ObjectRef<int>()), 1001, "empty");
    EXPECT_YR_ERROR(YR::Get(YR::ObjectRef<int>("nonsense")), 4005, "nonsense");
    EXPECT_YR_ERROR(YR::Wait(one, 0), 1001, "timeout should be larger than 0 or be -1");
    EXPECT_YR_ERROR(YR::Wait(Refs{one}, 1, -2), 1001, "timeout should be larger than 0 or be -1");
    EXPECT_YR_ERROR(YR::Wait(Refs{}, 1), 1001, "Wait does not accept empty object list");
    EXPECT_YR_ERROR(YR::Wait(Refs{one}, 0), 1001, "waitNum cannot be 0");
    EXPECT_YR_ERROR(YR::Wait(Refs{one, one}, 1), 1001, "duplicate objectRef exists in objs vector");
}

YR::Buffer SameBuffer(YR::Buffer buffer) { return buffer; }
YR_INVOKE(SameBuffer)

std::string TextOf(const YR::Buffer &buffer) {
    return {static_cast<const char *>(buffer.ImmutableData()), buffer.GetSize()};
}

TEST_F(Cluster, BuffersAreReadInPlace) {
    for (size_t size : {0, 10, 1 << 20}) {
        std::string text(size, 'b');
        EXPECT_TRUE(TextOf(Remote(SameBuffer, YR::Buffer(text.data(), size))) == text) << size;
    }
    const auto buffer = YR::CreateBuffer(1 << 20);
    std::memset(buffer->MutableData(), 'm', buffer->GetSize());
    auto ref = buffer->Publish();
    const std::string sent = YR::Serialize(ref);
    const auto views = YR::Get({ref, YR::Deserialize(sent.data(), static_cast<int>(sent.size()))});
    EXPECT_EQ(views[0]->MutableData(), views[1]->MutableData());
    EXPECT_TRUE(TextOf(Remote(SameBuffer, ref)) == std::string(1 << 20, 'm'));
}

TEST(Serialization, DamagedBytesAreRefused) {
    using YR::internal::Deserialize;
    EXPECT_EQ(Deserialize<float>(YR::internal::Serialize(1.5f)), 1.5f);
    for (const std::string &bytes :
         {std::string(), std::string("\xdd\xff\xff\xff\xff"), std::string("\xc1"), std::string(10000, '\x91')}) {
        EXPECT_YR_ERROR(Deserialize<std::vector<int>>(bytes.data(), bytes.size()), 4003, "failed to deserialize");
    }
    EXPECT_YR_ERROR(Deserialize<TallyHandle>(YR::internal::Serialize(1)), 4003, "std::bad_cast");
}

TEST_F(Cluster, DeviceObjects) {
    using YR::HeteroManager;
    setenv("YR_DEVICE", "host", 1);
    std::string from = "weights", to(from.size(), ' '), taken = to;
    auto lists = [](std::string &memory) {
        return std::vector<YR::DeviceBlobList>{{{{memory.data(), memory.size()}}}};
    };
    std::vector<std::string> failed;
    HeteroManager::DevMSet({"device-set"}, lists(from), failed);
    HeteroManager::DevMGet({"device-set"}, lists(to), failed, 1);
    EXPECT_EQ(to, from);
    HeteroManager::DevDelete({"device-set"}, failed);
    EXPECT_TRUE(failed.empty());

    std::vector<std::shared_ptr<YR::Future>> sent, received;
    HeteroManager::DevPublish({"device-sent"}, lists(from), sent);
    HeteroManager::DevSubscribe({"device-sent"}, lists(taken), received);
    received.at(0)->Get();
    sent.at(0)->Get();
    EXPECT_EQ(taken, from);
    try {
        HeteroManager::DevMSet({"key"}, {}, failed);
        ADD_FAILURE();
    } catch (const YR::HeteroException &e) {
        EXPECT_EQ(e.Code(), 1001);
    }
}

}  // namespace calls
