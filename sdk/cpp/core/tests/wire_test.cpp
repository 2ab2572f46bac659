// The codecs and the allocator, without a node.
#include <nlohmann/json.hpp>
#include <random>

#include "core/arena.h"
#include "core/config.h"
#include "core/fields.h"
#include "core/results.h"
#include "core/tests/decode.h"
#include "core/tests/lab.h"

namespace yr::core::lab {
namespace {

using Json = nlohmann::json;

Json Vectors(const std::string &name) { return Json::parse(ReadFile("testdata/wire/" + name + ".json")); }

std::string Unhex(const std::string &hex) {
    std::string bytes;
    for (size_t i = 0; i < hex.size(); i += 2) bytes += static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16));
    return bytes;
}

Json Show(const Place &place) {
    return {{"segment", place.segment},
            {"generation", place.generation},
            {"offset", place.offset},
            {"length", place.length}};
}

Json ShowIds(Bytes ids) {
    Json list = Json::array();
    for (Reader in(ids); !in.rest().empty();) list.push_back(Text(in.Read<Id>()));
    return list;
}

Json Show(const Value &value) {
    Json shown = {{"kind", "inline"}, {"bytes", Hex(value.data)}};
    if (value.kind == Value::kPlace) (shown = Show(value.place))["kind"] = "place";
    if (value.kind == Value::kError)
        shown = {
            {"kind", "error"}, {"code", value.code}, {"serialized", value.serialized}, {"payload", Hex(value.data)}};
    shown["contains"] = ShowIds(value.contains);
    return shown;
}

template <typename T>
Json Show(const std::vector<T> &items) {
    Json list = Json::array();
    for (const T &item : items) list.push_back(Show(item));
    return list;
}

// Runs `check` on the vectors of these types. What it writes must be the vector.
void EachVector(std::vector<int> types, const std::function<void(const Frame &, Json &, Writer &)> &check) {
    int count = 0;
    for (const char *file : {"frames", "control"}) {
        for (Json &vector : Vectors(file)) {
            if (!std::count(types.begin(), types.end(), vector["type"].get<int>())) continue;
            SCOPED_TRACE(vector["name"].get<std::string>());
            const std::string bytes = Unhex(vector["hex"]);
            Bytes rest = bytes, cut = rest.substr(0, rest.size() - 1);
            Frame frame;
            EXPECT_FALSE(NextFrame(cut, frame));
            ASSERT_TRUE(NextFrame(rest, frame) && rest.empty());
            EXPECT_TRUE(frame.type == vector["type"] && frame.flags == vector["flags"] && frame.corr == vector["corr"]);
            Writer out;
            check(frame, vector["fields"], out);
            EXPECT_TRUE(out.empty() || out.bytes() == bytes) << Hex(out.bytes());
            count++;
        }
    }
    EXPECT_GT(count, 0);
}

TEST(RecentResults, AreNotRepeatedOnceAnyOfTheirPlacesIsFree) {
    const Value values[] = {Value::At({1, 1, 0, 64}), Value::At({1, 1, 64, 64})};
    for (const Value &freed : values) {
        RecentResults results;
        Writer frame, before, after;
        results.Keep(WriteResult(frame, 1, Id{}, values, 2), values, 2);
        results.WriteTo(before);
        EXPECT_EQ(before.bytes(), frame.bytes());
        results.Forget(freed.place);
        results.WriteTo(after);
        EXPECT_TRUE(after.empty());
    }
}

TEST(Wire, CallsAndTasks) {
    EachVector({kCall}, [](const Frame &frame, Json &f, Writer &out) {
        std::string id = f["id"], method = f["method"], args = Unhex(f["args"]), deps;
        for (const std::string dep : f["deps"]) deps += dep;
        const Tail tail = ReadTail(frame.body.substr(36 + deps.size() + method.size() + args.size()));
        EXPECT_EQ(tail.deadline_us, f["tail"].value("2", uint64_t{0}));
        EXPECT_EQ(Hex(tail.trace), f["tail"].value("3", ""));
        if (f["tail"].contains("1")) return;  // the core writes no tenant
        WriteCall(out, {ParseId(id), f["target"], frame.flags, f["returns"], f["nvals"], deps, method, args, tail});
    });
    EachVector({kTask}, [](const Frame &frame, Json &f, Writer &) {
        TaskFrame task;
        ReadTask(frame.body, task);
        f.erase("tail");
        EXPECT_EQ(f, (Json{{"id", Text(task.id)},
                           {"target", task.target},
                           {"returns", task.returns},
                           {"values", Show(task.values)},
                           {"method", task.method},
                           {"args", Hex(task.args)}}));
    });
}

TEST(Wire, ValuesAndLists) {
    EachVector({kResult, kPut, kObject}, [](const Frame &frame, Json &f, Writer &out) {
        Reader in(frame.body);
        const Id id = in.Read<Id>();
        std::vector<Value> values(frame.type == kResult ? in.U32() : 1);
        const uint64_t index = f.contains("index") ? in.U64() : 0;
        for (Value &value : values) value = in.ReadValue();
        EXPECT_EQ(Show(values), f.contains("value") ? Json::array({f["value"]}) : f["values"]);
        if (frame.type == kPut) WritePut(out, id, values[0], frame.flags);
        if (f.contains("index")) WriteItem(out, frame.corr, id, index, values[0]);
        if (f.contains("values")) WriteResult(out, frame.corr, id, values.data(), values.size());
    });
    EachVector({kRetain, kRelease, kGet, kEvict, kEvicted}, [](const Frame &frame, Json &f, Writer &out) {
        const std::vector<Id> ids = ReadIds(frame.body);
        EXPECT_EQ(ShowIds(Of(ids.data(), ids.size())), f["ids"]);
        WriteIds(out, frame.type, ids.data(), ids.size(), frame.corr);
    });
    EachVector({kFreed},
               [](const Frame &frame, Json &f, Writer &) { EXPECT_EQ(Show(ReadFreed(frame.body)), f["places"]); });
}

TEST(Wire, ControlMessages) {
    EachVector({kHello}, [](const Frame &, Json &f, Writer &out) {
        namespace F = pb::Hello;
        if (f["role"] != 1) return;
        ProtoWriter hello;
        hello.Int(F::kRole, 1).Text(F::kPrefix, "012345678").Text(F::kLanguage, "python").Int(F::kPid, 4242);
        hello.Item(F::kCodePaths, "/a").Item(F::kCodePaths, "/b").Int(F::kMaxWorkers, -1);
        WriteHello(out, hello.Entry(F::kEnvVars, "K", "V").Int(F::kEvicts, true).bytes());
    });
    EachVector({kDefine}, [](const Frame &frame, Json &f, Writer &) {
        const ProtoReader options(ProtoReader(frame.body).Text(pb::Function::kOptions));
        Json wanted = f.value("options", Json::object());
        EXPECT_EQ(options.Double(pb::Options::kMemory), wanted.value("memory", 0.0));
        EXPECT_EQ(options.Int(pb::Options::kMaxInstances), wanted.value("max_instances", 0));
        EXPECT_EQ(options.Items(pb::Options::kLabels).size(), wanted["labels"].size());
    });
}

TEST(Wire, DamagedFramesAreRefusedOrHarmless) {
    const yr_bytes parts[] = {{"abc", 3}, {"defg", 4}};
    const yr_value value{YR_KIND_MSGPACK, parts, 2, parts, 2, nullptr, 0};
    std::string serialised(Envelope(value).size(), '?');
    Envelope(value).WriteTo(serialised.data());
    const yr_view view = OpenEnvelope(serialised);
    EXPECT_EQ(Of(yr_bytes{view.data, view.size}), "abcdefg");
    EXPECT_EQ(yr_view_buffer(&view, 1).data, serialised.data() + 128);
    EXPECT_EQ(Of(yr_view_buffer(&view, 1)), "defg");

    std::vector<std::string> seeds(
        10, std::string(Writer().Begin(kObject).Write(Id{}).WriteValue(Value::Inline(serialised)).End()));
    for (const char *file : {"frames", "control"}) {
        for (Json &vector : Vectors(file)) seeds.push_back(Unhex(vector["hex"]));
    }
    std::mt19937 random(1);
    int accepted = 0;
    for (int i = 0; i < 20'000; i++) {
        std::string bytes = seeds[i % seeds.size()];
        for (int k = random() % 3; k >= 0; k--) bytes[random() % bytes.size()] = k ? 0xff : random();
        accepted += Decode(bytes);
    }
    EXPECT_TRUE(accepted > 1000 && accepted < 19'000) << accepted;
}

TEST(Arenas, LiveBlocksNeverOverlapAndAllComesBack) {
    Arena arena;
    std::mt19937 random(1);
    std::vector<Place> live;
    uint32_t segments = 0;
    for (int i = 0; i < 5000; i++) {
        const size_t size = 1 + random() % (2u << random() % 22);
        Arena::Block block = arena.Take(size);
        if (!block.slab) {
            arena.Add({++segments, 1, 0, arena.NextSlabSize(size)}, nullptr, size);
            block = arena.Take(size);
        }
        const Place place = block.place;
        ASSERT_TRUE(block.slab && place.offset % 64 == 0 && place.offset + size <= block.slab->place.length);
        ASSERT_TRUE(std::none_of(live.begin(), live.end(), [&](const Place &other) {
            return other.segment == place.segment && other.offset < place.offset + size &&
                   place.offset < other.offset + other.length;
        }));
        arena.Share(place);
        arena.Drop(place, Arena::kWriter);
        if (live.size() < 50) {
            live.push_back(place);
        } else {
            arena.Drop(std::exchange(live[random() % live.size()], place), Arena::kNode);
        }
    }
    EXPECT_LT(segments, 40u);
    for (const Place &place : live) arena.Drop(place, Arena::kNode);
    EXPECT_EQ(arena.RemoveEmpty(kNever).size(), segments);
}

}  // namespace
}  // namespace yr::core::lab
