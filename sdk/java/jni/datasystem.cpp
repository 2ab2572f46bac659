// The native methods of org.yuanrong.jni.DataSystem.
#include <array>

#include "data.h"
#include "datasystem/endpoints.h"
#include "datasystem/kv_client.h"
#include "datasystem/object_client.h"
#include "datasystem/stream_client.h"
#include "datasystem/value.h"

namespace yr::jni {

namespace ds = datasystem;

namespace {

enum ClientKind { kKVClient, kObjectClient, kStreamClient };

auto KVClientOf(JNIEnv *env, jobject owner) { return Owned<ds::KVClient>(env, owner, "client"); }
auto ObjectClientOf(JNIEnv *env, jobject owner) { return Owned<ds::ObjectClient>(env, owner, "client"); }
auto StreamClientOf(JNIEnv *env, jobject owner) { return Owned<ds::StreamClient>(env, owner, "client"); }
auto LockOf(JNIEnv *env, jobject owner) { return Owned<ds::KeyLock>(env, owner, "lock"); }
auto BufferOf(JNIEnv *env, jobject owner) { return Owned<ds::Buffer>(env, owner, "buffer"); }

// Runs a method whose outcome is a Status.
template <typename Body>
void RunChecked(JNIEnv *env, Body body) {
    GuardStatus(env, [&] { Check(env, body()); });
}

template <typename Call>
void WithClient(JNIEnv *env, jint kind, jobject owner, Call call) {
    RunChecked(env, [&] {
        if (kind == kKVClient) return call(*KVClientOf(env, owner));
        return kind == kObjectClient ? call(*ObjectClientOf(env, owner)) : call(*StreamClientOf(env, owner));
    });
}

template <typename Client, typename... Args>
jlong Connected(JNIEnv *env, const ds::ConnectOptions &options, jstring edition, Args... args) {
    auto client = std::make_shared<Client>(options);
    const std::string name = Text(env, edition);
    ds::detail::threadEdition = name;
    const ds::Status status = client->Init(args...);
    ds::detail::threadEdition = {};
    Check(env, status);
    return Own(client);
}

ds::SensitiveValue Secret(JNIEnv *env, jbyteArray bytes) {
    Source source(env, bytes, bytes ? env->GetArrayLength(bytes) : 0);
    return {source.data(), source.size()};
}

std::unordered_set<std::string> NestedKeys(JNIEnv *env, jobjectArray keys) {
    std::vector<std::string> texts = Texts(env, keys);
    return {texts.begin(), texts.end()};
}

ds::Status Fill(ds::Buffer &buffer, Source &source) {
    if (!source.IsLargeArray()) return buffer.MemoryCopy(source.data(), source.size());
    return ds::detail::Value::Fill(buffer, source.size(), [&](void *target) { source.CopyTo(target); });
}

jobject CopyOrView(JNIEnv *env, ds::detail::Found &found, size_t i) {
    const yr_view view = found.views()[i];
    if (view.size < kDirectFrom) return NewBytes(env, view.data, view.size);
    return NewView(env, view.data, view.size, found.Take(i), Access::kRead);
}

}  // namespace

YR_JNI(jlong, DataSystem, open)
(JNIEnv *env, jclass, jint kind, jstring host, jint port, jint connectMs, jint requestMs, jbyteArray token,
 jstring accessKey, jbyteArray secretKey, jstring tenant, jboolean reportWorkerLost, jboolean failover,
 jstring edition) {
    return GuardStatus(env, [&] {
        ds::ConnectOptions options{Text(env, host), port, connectMs, requestMs, Secret(env, token)};
        options.SetAkSkAuth(Text(env, accessKey), Secret(env, secretKey), Text(env, tenant));
        options.enableCrossNodeConnection = failover;
        if (kind == kKVClient) return Connected<ds::KVClient>(env, options, edition);
        if (kind == kObjectClient) return Connected<ds::ObjectClient>(env, options, edition);
        return Connected<ds::StreamClient>(env, options, edition, reportWorkerLost);
    });
}

YR_JNI(void, DataSystem, shutDown)(JNIEnv *env, jclass, jint kind, jobject owner) {
    WithClient(env, kind, owner, [](auto &client) { return client.ShutDown(); });
}

YR_JNI(void, DataSystem, updateToken)(JNIEnv *env, jclass, jint kind, jobject owner, jbyteArray token) {
    WithClient(env, kind, owner, [&](auto &client) { return client.UpdateToken(Secret(env, token)); });
}

YR_JNI(void, DataSystem, updateAkSk)(JNIEnv *env, jclass, jint kind, jobject owner, jstring access, jbyteArray secret) {
    WithClient(env, kind, owner,
               [&](auto &client) { return client.UpdateAkSk(Text(env, access), Secret(env, secret)); });
}

YR_JNI(void, DataSystem, setTraceId)(JNIEnv *env, jclass, jstring traceId) {
    RunChecked(env, [&] { return ds::Context::SetTraceId(Text(env, traceId)); });
}

YR_JNI(void, DataSystem, set)
(JNIEnv *env, jclass, jobject owner, jstring key, jobject bytes, jint size, jint writeMode, jlong ttl) {
    RunChecked(env, [&] {
        auto client = KVClientOf(env, owner);
        ds::SetParam param{ds::WriteMode(writeMode), uint32_t(ttl)};
        Source source(env, bytes, size);
        if (!source.IsLargeArray()) return client->Set(Text(env, key), ds::StringView(source.data(), size), param);
        std::shared_ptr<ds::Buffer> buffer;
        DS_TRY(client->Create(Text(env, key), size, param, buffer));
        DS_TRY(Fill(*buffer, source));
        return buffer->Publish();
    });
}

YR_JNI(jobject, DataSystem, get)(JNIEnv *env, jclass, jobject client, jstring key, jint timeoutMs) {
    return GuardStatus(env, [&] {
        std::string name = Text(env, key);
        ds::detail::Found found;
        Check(env, found.Get(ds::detail::ClientOf(*KVClientOf(env, client)), name, timeoutMs));
        return CopyOrView(env, found, 0);
    });
}

YR_JNI(void, DataSystem, getAll)(JNIEnv *env, jclass, jobject client, jobject batch, jint timeoutMs) {
    GuardStatus(env, [&] {
        std::vector<std::string> keys = BatchKeys(env, batch);
        ds::detail::Found found;
        Check(env, found.Get(ds::detail::ClientOf(*KVClientOf(env, client)), keys, timeoutMs));
        FillBatch(env, batch, found.views(), [&](size_t i) { return CopyOrView(env, found, i); });
    });
}

YR_JNI(jobjectArray, DataSystem, delete)(JNIEnv *env, jclass, jobject client, jobjectArray keys) {
    return GuardStatus(env, [&] {
        std::vector<std::string> failed;
        Check(env, KVClientOf(env, client)->Del(Texts(env, keys), failed));
        return NewTextArray(env, failed);
    });
}

YR_JNI(jlong, DataSystem, increment)
(JNIEnv *env, jclass, jobject client, jstring key, jlong amount, jint writeMode, jlong ttl, jlongArray retryNumber) {
    return GuardStatus(env, [&] {
        int64_t sum = 0;
        ds::SetParam param{ds::WriteMode(writeMode), uint32_t(ttl)};
        ds::IncrementRetry retry;
        const ds::Status status = KVClientOf(env, client)->Increment(Text(env, key), amount, sum, param, retry);
        if (retry) {
            const jlong number = Own(std::make_shared<ds::IncrementRetry>(std::move(retry)));
            env->SetLongArrayRegion(retryNumber, 0, 1, &number);
        }
        Check(env, status);
        return sum;
    });
}

YR_JNI(jlong, DataSystem, retryIncrement)(JNIEnv *env, jclass, jobject retry) {
    return GuardStatus(env, [&] {
        int64_t sum = 0;
        Check(env, (*Owned<ds::IncrementRetry>(env, retry, "increment"))(sum));
        return sum;
    });
}

YR_JNI(void, DataSystem, acceptLoss)(JNIEnv *env, jclass, jobject client) {
    RunChecked(env, [&] { return KVClientOf(env, client)->AcceptLoss(); });
}

YR_JNI(jlong, DataSystem, lock)(JNIEnv *env, jclass, jobject client, jstring key, jlong ttl, jlong timeoutMs) {
    return GuardStatus(env, [&] {
        auto lock = std::make_shared<ds::KeyLock>();
        Check(env, KVClientOf(env, client)->Lock(Text(env, key), *lock, {uint32_t(ttl), timeoutMs}));
        return Own(lock);
    });
}

YR_JNI(jlong, DataSystem, lockFence)(JNIEnv *env, jclass, jobject lock) {
    return GuardStatus(env, [&] { return LockOf(env, lock)->Fence(); });
}

YR_JNI(jboolean, DataSystem, lockHeld)(JNIEnv *env, jclass, jobject lock) {
    return GuardStatus(env, [&] { return LockOf(env, lock)->Held(); });
}

YR_JNI(jboolean, DataSystem, awaitLockLoss)(JNIEnv *env, jclass, jobject lock) {
    return GuardStatus(env, [&] { return LockOf(env, lock)->AwaitLoss(); });
}

YR_JNI(void, DataSystem, unlock)(JNIEnv *env, jclass, jobject lock) {
    RunChecked(env, [&] { return LockOf(env, lock)->Release(); });
}

YR_JNI(jboolean, DataSystem, compareAndSet)
(JNIEnv *env, jclass, jobject owner, jstring key, jobject expected, jint expectedSize, jobject value, jint size,
 jint writeMode, jlong ttl, jlongArray retryNumber) {
    bool applied = false;
    RunChecked(env, [&] {
        auto client = KVClientOf(env, owner);
        auto copy = [&](jobject bytes, jint count) { return std::string(Source(env, bytes, count).data(), count); };
        const std::string name = Text(env, key);
        ds::SetParam param{ds::WriteMode(writeMode), uint32_t(ttl)};
        ds::WriteRetry retry;
        const ds::Status status = [&] {
            if (!expected) return client->SetIfAbsent(name, copy(value, size), applied, param, retry);
            if (!value) return client->CompareAndDelete(name, copy(expected, expectedSize), applied, retry);
            return client->CompareAndSet(name, copy(expected, expectedSize), copy(value, size), applied, param, retry);
        }();
        if (retry) {
            const jlong number = Own(std::make_shared<ds::WriteRetry>(std::move(retry)));
            env->SetLongArrayRegion(retryNumber, 0, 1, &number);
        }
        return status;
    });
    return applied;
}

YR_JNI(jboolean, DataSystem, retryWrite)(JNIEnv *env, jclass, jobject retry) {
    bool applied = false;
    RunChecked(env, [&] { return (*Owned<ds::WriteRetry>(env, retry, "conditional write"))(applied); });
    return applied;
}

YR_JNI(jlong, DataSystem, timeToLive)(JNIEnv *env, jclass, jobject client, jstring key) {
    return GuardStatus(env, [&] {
        int64_t milliseconds = 0;
        Check(env, KVClientOf(env, client)->TimeToLive(Text(env, key), milliseconds));
        return milliseconds;
    });
}

YR_JNI(jobjectArray, DataSystem, listKeys)(JNIEnv *env, jclass, jobject client, jstring prefix) {
    return GuardStatus(env, [&] {
        std::vector<std::string> keys;
        Check(env, KVClientOf(env, client)->ListKeys(Text(env, prefix), keys));
        return NewTextArray(env, keys);
    });
}

YR_JNI(jstring, DataSystem, generateKey)(JNIEnv *env, jclass, jobject client) {
    return GuardStatus(env, [&] { return NewText(env, KVClientOf(env, client)->GenerateKey()); });
}

YR_JNI(jlong, DataSystem, create)(JNIEnv *env, jclass, jobject client, jstring key, jint size, jint consistency) {
    return GuardStatus(env, [&] {
        std::shared_ptr<ds::Buffer> buffer;
        Check(env,
              ObjectClientOf(env, client)->Create(Text(env, key), size, {ds::ConsistencyType(consistency)}, buffer));
        return Own(buffer);
    });
}

YR_JNI(void, DataSystem, put)
(JNIEnv *env, jclass, jobject owner, jstring key, jobject bytes, jint size, jint consistency, jobjectArray nested) {
    RunChecked(env, [&] {
        auto client = ObjectClientOf(env, owner);
        ds::CreateParam param{ds::ConsistencyType(consistency)};
        Source source(env, bytes, size);
        if (!source.IsLargeArray()) {
            return client->Put(Text(env, key), reinterpret_cast<const uint8_t *>(source.data()), size, param,
                               NestedKeys(env, nested));
        }
        std::shared_ptr<ds::Buffer> buffer;
        DS_TRY(client->Create(Text(env, key), size, param, buffer));
        DS_TRY(Fill(*buffer, source));
        return buffer->Publish(NestedKeys(env, nested));
    });
}

YR_JNI(jlongArray, DataSystem, getBuffers)(JNIEnv *env, jclass, jobject client, jobjectArray keys, jint timeoutMs) {
    return GuardStatus(env, [&] {
        std::vector<ds::Optional<ds::Buffer>> buffers;
        Check(env, ObjectClientOf(env, client)->Get(Texts(env, keys), timeoutMs, buffers));
        std::vector<jlong> numbers;
        for (auto &buffer : buffers)
            numbers.push_back(buffer ? Own(std::make_shared<ds::Buffer>(std::move(*buffer))) : 0);
        return NewLongs(env, numbers);
    });
}

YR_JNI(jobjectArray, DataSystem, refer)(JNIEnv *env, jclass, jobject owner, jobjectArray keys, jboolean increase) {
    return GuardStatus(env, [&] {
        auto client = ObjectClientOf(env, owner);
        std::vector<std::string> texts = Texts(env, keys), failed;
        Check(env, increase ? client->GIncreaseRef(texts, failed) : client->GDecreaseRef(texts, failed));
        return NewTextArray(env, failed);
    });
}

YR_JNI(jint, DataSystem, references)(JNIEnv *env, jclass, jobject client, jstring key) {
    return GuardStatus(env, [&] { return ObjectClientOf(env, client)->QueryGlobalRefNum(Text(env, key)); });
}

YR_JNI(void, DataSystem, publish)(JNIEnv *env, jclass, jobject owner, jobjectArray nested, jboolean seal) {
    RunChecked(env, [&] {
        auto buffer = BufferOf(env, owner);
        return seal ? buffer->Seal(NestedKeys(env, nested)) : buffer->Publish(NestedKeys(env, nested));
    });
}

YR_JNI(void, DataSystem, latch)(JNIEnv *env, jclass, jobject buffer, jboolean write, jint seconds) {
    RunChecked(env,
               [&] { return write ? BufferOf(env, buffer)->WLatch(seconds) : BufferOf(env, buffer)->RLatch(seconds); });
}

YR_JNI(void, DataSystem, unlatch)(JNIEnv *env, jclass, jobject buffer, jboolean write) {
    RunChecked(env, [&] { return write ? BufferOf(env, buffer)->UnWLatch() : BufferOf(env, buffer)->UnRLatch(); });
}

YR_JNI(void, DataSystem, copy)(JNIEnv *env, jclass, jobject owner, jobject bytes, jint size) {
    RunChecked(env, [&] {
        auto buffer = BufferOf(env, owner);
        Source source(env, bytes, size);
        return Fill(*buffer, source);
    });
}

YR_JNI(jobject, DataSystem, view)(JNIEnv *env, jclass, jobject owner, jboolean writable) {
    return GuardStatus(env, [&] {
        auto buffer = BufferOf(env, owner);
        const void *data = writable ? buffer->MutableData() : buffer->ImmutableData();
        if (!data) Fail(env, {ds::K_OUT_OF_MEMORY, yr_error()});
        return NewView(env, data, buffer->GetSize(), buffer, writable ? Access::kWrite : Access::kRead);
    });
}

YR_JNI(void, DataSystem, invalidate)(JNIEnv *env, jclass, jobject buffer) {
    RunChecked(env, [&] { return BufferOf(env, buffer)->InvalidateBuffer(); });
}

YR_JNI(jlong, DataSystem, size)(JNIEnv *env, jclass, jobject buffer) {
    return GuardStatus(env, [&] { return BufferOf(env, buffer)->GetSize(); });
}

YR_JNI(jlong, DataSystem, createProducer)
(JNIEnv *env, jclass, jobject client, jstring stream, jlong pageSize, jlong maxSize, jboolean cleanUp, jlong retain,
 jboolean encrypt, jlong reserve, jint storage) {
    return GuardStatus(env, [&] {
        ds::ProducerConf conf{
            0, pageSize, uint64_t(maxSize), bool(cleanUp), uint64_t(retain), bool(encrypt), uint64_t(reserve)};
        std::shared_ptr<ds::Producer> producer;
        Check(
            env,
            StreamClientOf(env, client)->CreateProducer(Text(env, stream), producer, conf, ds::StreamStorage(storage)));
        return Own(std::static_pointer_cast<ds::detail::StreamProducer>(producer));
    });
}

YR_JNI(jlong, DataSystem, subscribe)
(JNIEnv *env, jclass, jobject client, jstring stream, jstring subscription, jint type, jboolean autoAck,
 jint persistence) {
    return GuardStatus(env, [&] {
        ds::SubscriptionConfig config(Text(env, subscription), ds::SubscriptionType(type));
        std::shared_ptr<ds::Consumer> consumer;
        using Client = ds::StreamClient;
        const auto open =
            std::array{&Client::Subscribe, &Client::SubscribePersistent, &Client::SubscribeTransient}.at(persistence);
        Check(env, (*StreamClientOf(env, client).*open)(Text(env, stream), config, consumer, autoAck));
        return Own(std::static_pointer_cast<ds::detail::StreamConsumer>(consumer));
    });
}

YR_JNI(jlong, DataSystem, countEndpoints)(JNIEnv *env, jclass, jobject owner, jstring stream, jboolean producers) {
    return GuardStatus(env, [&] {
        auto client = StreamClientOf(env, owner);
        std::string name = Text(env, stream);
        uint64_t count;
        Check(env,
              producers ? client->QueryGlobalProducersNum(name, count) : client->QueryGlobalConsumersNum(name, count));
        return count;
    });
}

YR_JNI(void, DataSystem, deleteSubscription)(JNIEnv *env, jclass, jobject client, jstring stream, jstring name) {
    RunChecked(env,
               [&] { return StreamClientOf(env, client)->DeleteSubscription(Text(env, stream), Text(env, name)); });
}

YR_JNI(void, DataSystem, deleteStream)(JNIEnv *env, jclass, jobject client, jstring stream) {
    RunChecked(env, [&] { return StreamClientOf(env, client)->DeleteStream(Text(env, stream)); });
}

}  // namespace yr::jni
