// KVClient beside hiredis: one thread, one call after the other, in short turns so that both meet the same machine.
// Both sides copy what they read into memory of their own.
#include <datasystem/datasystem.h>
#include <hiredis/hiredis.h>

#include <algorithm>
#include <chrono>
#include <thread>

namespace {

namespace ds = datasystem;
using Clock = std::chrono::steady_clock;
using Strings = std::vector<std::string>;
using Work = std::function<void()>;

constexpr int kTurns = 10;  // after one to warm up
constexpr std::chrono::milliseconds kTurn{30};

void Must(const ds::Status &status) {
    if (status.IsError()) throw std::runtime_error(status.ToString());
}

double MicrosSince(Clock::time_point start) {
    return std::chrono::duration<double, std::micro>(Clock::now() - start).count();
}

// A command whose words are prepared once.
Work RedisCommand(redisContext *redis, const Strings &words) {
    std::vector<const char *> argv;
    std::vector<size_t> sizes;
    for (const std::string &word : words) {
        argv.push_back(word.data());
        sizes.push_back(word.size());
    }
    return [=]() mutable {
        auto *reply = static_cast<redisReply *>(redisCommandArgv(redis, argv.size(), argv.data(), sizes.data()));
        if (!reply || reply->type == REDIS_REPLY_ERROR || reply->type == REDIS_REPLY_NIL)
            throw std::runtime_error("Redis failed");
        freeReplyObject(reply);
    };
}

void Compare(const std::string &name, const Work &ours, const Work &theirs) {
    std::vector<double> times[2];
    for (int turn = -2; turn < 2 * kTurns; turn++) {
        for (auto start = Clock::now(), end = start + kTurn; start < end; start = Clock::now()) {
            turn & 1 ? theirs() : ours();
            if (turn >= 0) times[turn & 1].push_back(MicrosSince(start));
        }
    }
    for (auto &side : times) std::sort(side.begin(), side.end());
    auto at = [&](int side, int percent) { return times[side][times[side].size() * percent / 100]; };
    std::printf("| %-16s | %7.1f | %7.1f | %9.1f | %7.1f | %7.2f |\n", name.c_str(), at(0, 50), at(0, 99), at(1, 50),
                at(1, 99), at(1, 50) / at(0, 50));
}

void CompareKeys(ds::KVClient &client, redisContext *redis, size_t size, size_t count) {
    const std::string value(size, 'v');
    Strings keys, got(1), failed, set{count > 1 ? "MSET" : "SET"}, get{count > 1 ? "MGET" : "GET"};
    for (size_t i = 0; i < count; i++) {
        keys.push_back("key:" + std::to_string(i));
        set.insert(set.end(), {keys[i], value});
        get.push_back(keys[i]);
    }
    std::vector<ds::StringView> values;
    for (size_t i = 2; i < set.size(); i += 2) values.emplace_back(set[i]);
    std::string name = size < 1024 ? std::to_string(size) + " B" : std::to_string(size >> 10) + " KiB";
    if (count > 1) name += " x " + std::to_string(count);
    Compare(
        "set " + name, [&] { Must(count > 1 ? client.MSet(keys, values, failed) : client.Set(keys[0], values[0])); },
        RedisCommand(redis, set));
    Compare(
        "get " + name, [&] { Must(count > 1 ? client.Get(keys, got) : client.Get(keys[0], got[0])); },
        RedisCommand(redis, get));
    if (got != Strings(count, value)) throw std::runtime_error("other values came back");
}

void MeasureStream(size_t size, uint64_t count) {
    ds::StreamClient sender, receiver;
    std::shared_ptr<ds::Producer> producer;
    std::shared_ptr<ds::Consumer> consumer;
    Must(sender.Init());
    Must(receiver.Init());
    Must(sender.CreateProducer("bench", producer));
    Must(receiver.Subscribe("bench", {"reader", ds::STREAM}, consumer, true));
    auto start = Clock::now();
    std::thread sending([&] {
        std::vector<uint8_t> element(size);
        for (uint64_t i = 0; i < count; i++) Must(producer->Send({element.data(), size}, 60'000));
    });
    std::vector<ds::Element> elements;
    for (uint64_t got = 0; got < count; got += elements.size()) Must(consumer->Receive(1000, 60'000, elements));
    sending.join();
    std::printf("stream of %zu B elements: %.2f million/s\n", size, count / MicrosSince(start));
}

}  // namespace

int main() {
    ds::KVClient client;
    Must(client.Init());
    redisContext *redis = redisConnectUnix(std::getenv("REDIS_SOCKET"));
    std::puts("| microseconds     |  yr p50 |     p99 | Redis p50 |     p99 | x Redis |\n|---|---|---|---|---|---|");
    for (size_t size : {64, 1 << 10, 4 << 10, 8 << 10, 64 << 10, 1 << 20, 8 << 20}) CompareKeys(client, redis, size, 1);
    for (size_t size : {64, 4 << 10, 64 << 10}) CompareKeys(client, redis, size, 64);
    CompareKeys(client, redis, 64, 1000);
    redisFree(redis);
    MeasureStream(64, 5'000'000);
    MeasureStream(4096, 200'000);
}
