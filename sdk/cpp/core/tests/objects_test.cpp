// Objects, views and shared memory.
#include <atomic>
#include <fstream>

#include "core/tests/lab.h"

namespace yr::core::lab {
namespace {

Bytes Body(const yr_view &view) { return {static_cast<const char *>(view.data), view.size}; }

TEST(Objects, AreReadByOthersAndFreedWithTheLastReference) {
    Driver writer, reader;
    for (size_t size : {0, 4032, 4033, (1 << 20) - 65, 1 << 20, 17 << 20}) {
        const std::string bytes = Pattern(size);
        const Id id = writer.Put(bytes);
        writer.Take(writer.Call(writer.Define("pid"), ""));  // the node has it now
        EXPECT_TRUE(reader.Get(id) == bytes) << size;
        EXPECT_TRUE(writer.Take(id) == bytes) << size;
    }
    EXPECT_TRUE(Eventually([&] { return writer.Http("/yr/v1/nodes").find("\"live\":0,") != std::string::npos; }));
    EXPECT_HAS(reader.Get(MakeId(yr_info(writer, "prefix", 0), 999)), "4299");
    EXPECT_OK(yr_check(reader));
}

TEST(Objects, AViewKeepsItsBytesAfterItsSessionHasClosed) {
    for (size_t size : {100'001, 3 << 20}) {
        Driver first, second;
        const Id id = first.Put(Pattern(size));
        yr_view view;
        EXPECT_OK(yr_get(first, &id, kTimeoutMs, &view));
        yr_close(first);
        EXPECT_TRUE(Eventually([&] { return second.Http("/yr/v1/nodes").find("\"live\":0,") != std::string::npos; }));
        second.Put(Pattern(size, 1));
        EXPECT_TRUE(Body(view) == Pattern(size)) << size;
        yr_view_release(&view);
    }
}

TEST(Objects, AValueKeepsWhatItContains) {
    Driver driver;
    const Id outer = driver.Call(driver.Define("wrap"), "", Pattern(9000)), inner = ParseId(driver.Get(outer));
    yr_retain(driver, &inner, 1);
    yr_release(driver, &outer, 1);
    EXPECT_OK(yr_flush(driver));
    EXPECT_EQ(driver.Take(inner), Pattern(9000));
}

TEST(Objects, ABufferIsReadWhereItWasWrittenEvenAfterTheSession) {
    yr_buffer buffer{};
    yr_view view{};
    {
        Driver driver;
        ASSERT_EQ(yr_buffer_create(driver, YR_KIND_BYTES, 5000, &buffer), YR_OK);
        Pattern(5000).copy(static_cast<char *>(buffer.data), buffer.size);
        Id id;
        EXPECT_OK(yr_publish(&buffer, nullptr, 0, &id));
        EXPECT_EQ(yr_publish(&buffer, nullptr, 0, &id), YR_INVALID);
        EXPECT_OK(yr_get(driver, &id, 0, &view));
        EXPECT_EQ(view.data, buffer.data);
        EXPECT_EQ(Body(view), Pattern(5000));
    }
    EXPECT_EQ(std::string(Body(view)).size(), 5000u);
    yr_view_release(&view);
    yr_buffer_release(&buffer);
}

TEST(Objects, GoToDiskAndBackUnlessThereIsAView) {
    Driver driver;
    constexpr size_t kSize = 6 << 20;
    std::vector<Id> ids{driver.Put(Pattern(kSize, 0))};
    yr_view view{};
    EXPECT_OK(yr_get(driver, &ids[0], 0, &view));
    while (ids.size() < 14) ids.push_back(driver.Put(Pattern(kSize, ids.size())));
    for (size_t i = 0; i < ids.size(); i++) EXPECT_TRUE(driver.Get(ids[i]) == Pattern(kSize, i)) << i;
    EXPECT_TRUE(Body(view) == Pattern(kSize, 0));
    yr_view_release(&view);
    yr_buffer buffer;
    for (size_t size : {size_t{1} << 30, SIZE_MAX})
        EXPECT_EQ(yr_buffer_create(driver, YR_KIND_BYTES, size, &buffer), YR_NO_MEMORY);
}

TEST(Objects, AFewViewsDoNotHoldTheirWholeSlabs) {
    Driver driver;
    constexpr size_t kSmall = 120 << 10, kLarge = 32 << 20, kEvery = 16;
    std::vector<Id> ids;
    std::vector<yr_view> views(20);
    while (ids.size() < views.size() * kEvery) ids.push_back(driver.Put(Pattern(kSmall, ids.size())));
    for (size_t i = 0; i < views.size(); i++) EXPECT_OK(yr_get(driver, &ids[i * kEvery], YR_FOREVER, &views[i]));
    EXPECT_TRUE(driver.Get(driver.Put(Pattern(kLarge, 0))) == Pattern(kLarge, 0));
    for (size_t i = 0; i < views.size(); i++) {
        EXPECT_TRUE(Body(views[i]) == Pattern(kSmall, i * kEvery)) << i;
        yr_view_release(&views[i]);
    }
    for (size_t i = 0; i < ids.size(); i++) EXPECT_TRUE(driver.Get(ids[i]) == Pattern(kSmall, i)) << i;
}

TEST(Objects, WaitingForSomeAndWithoutAThread) {
    Driver driver;
    const std::string file = Cluster::Shared().directory + "/go" + Hex(RandomBytes(4));
    const Id slow = driver.Call(driver.Create().target, "await", file);
    const Id ids[] = {slow, driver.Put("x"), driver.Call(driver.Define("nothing"), ""), slow};
    std::vector<uint8_t> states(4);
    EXPECT_OK(yr_wait(driver, ids, 4, 4, YR_WAIT_UNTIL_FAILURE, YR_FOREVER, states.data()));
    EXPECT_EQ(states, (std::vector<uint8_t>{YR_PENDING, YR_READY, YR_FAILED, YR_PENDING}));
    EXPECT_OK(yr_wait(driver, ids, 4, 2, 0, YR_FOREVER, states.data()));
    EXPECT_OK(yr_wait(driver, ids, 4, 3, 0, 10, states.data()));
    EXPECT_EQ(states[0], YR_PENDING);

    std::atomic<int> told{0};
    for (Id id : {slow, driver.Call(driver.Define("await"), "", "/never")}) {
        EXPECT_OK(yr_when_ready(
            driver, &id, [](void *count) { ++*static_cast<std::atomic<int> *>(count); }, &told));
    }
    std::ofstream{file};
    EXPECT_OK(yr_wait(driver, ids, 4, 4, 0, YR_FOREVER, states.data()));
    EXPECT_EQ(states[3], YR_READY);
    EXPECT_TRUE(Eventually([&] { return told == 1; }));
    yr_close(driver);
    EXPECT_EQ(told, 2);
}

}  // namespace
}  // namespace yr::core::lab
