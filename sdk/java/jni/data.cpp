#include "data.h"

#include <algorithm>
#include <mutex>
#include <unordered_map>

namespace yr::jni {
namespace {

jfieldID FieldOf(JNIEnv *env, jobject object, const char *name, const char *type) {
    return Made(env->GetFieldID(env->GetObjectClass(object), name, type));
}

struct OwnedTable {
    // Never destroyed: threads of the JVM run on during exit.
    static OwnedTable &Instance() {
        static auto *table = new OwnedTable;
        return *table;
    }

    void Release(jlong number) {
        std::unique_lock lock(mutex);
        auto entry = objects.extract(number);
        lock.unlock();  // the destructor may wait for the node
    }

    std::mutex mutex;
    jlong last = 0;
    std::unordered_map<jlong, std::pair<std::shared_ptr<void>, const std::type_info *>> objects;
};

}  // namespace

void Fail(JNIEnv *env, const datasystem::Status &status) {
    static jclass plain = KeepClass(env, "org/yuanrong/datasystem/DataSystemException");
    static jclass keyLost = KeepClass(env, "org/yuanrong/datasystem/KeyLostException");
    static jclass lockLost = KeepClass(env, "org/yuanrong/datasystem/LockLostException");
    jclass type = plain;
    if (status.GetCode() == datasystem::K_KEY_LOST) type = keyLost;
    if (status.GetCode() == datasystem::K_LOCK_LOST) type = lockLost;
    jmethodID make = Made(env->GetMethodID(type, "<init>", "(ILjava/lang/String;)V"));
    jobject error =
        Made(env->NewObject(type, make, static_cast<jint>(status.GetCode()), NewText(env, status.ToString())));
    env->Throw(static_cast<jthrowable>(error));
    throw Pending{};
}

jlong Own(std::shared_ptr<void> object, const std::type_info &type) {
    OwnedTable &table = OwnedTable::Instance();
    std::lock_guard lock(table.mutex);
    table.objects[++table.last] = {std::move(object), &type};
    return table.last;
}

std::shared_ptr<void> FindOwned(JNIEnv *env, jobject owner, const std::type_info &type) {
    static jfieldID field = FieldOf(env, owner, "number", "J");
    jlong number = env->GetLongField(owner, field);
    OwnedTable &table = OwnedTable::Instance();
    std::lock_guard lock(table.mutex);
    auto found = table.objects.find(number);
    return found != table.objects.end() && *found->second.second == type ? found->second.first : nullptr;
}

Source::Source(JNIEnv *env, jobject bytes, jint size)
    : env_(env),
      array_(static_cast<jbyteArray>(bytes)),
      size_(size),
      data_(size ? static_cast<char *>(env->GetDirectBufferAddress(bytes)) : small_) {}

const char *Source::data() {
    if (data_) return data_;
    if (size_ > sizeof small_) large_.reset(new char[size_]);
    data_ = large_ ? large_.get() : small_;
    env_->GetByteArrayRegion(array_, 0, size_, reinterpret_cast<jbyte *>(data_));
    return data_;
}

jobject NewView(JNIEnv *env, const void *data, size_t size, std::shared_ptr<void> keep, Access access) {
    static jclass views = KeepClass(env, "org/yuanrong/jni/Views");
    static jmethodID adopt =
        Made(env->GetStaticMethodID(views, "adopt", "(Ljava/nio/ByteBuffer;JJZ)Ljava/nio/ByteBuffer;"));
    if (size > INT32_MAX)
        Fail(env, {datasystem::K_OUT_OF_RANGE, "a ByteBuffer cannot hold " + std::to_string(size) + " bytes"});
    jobject direct = Made(env->NewDirectByteBuffer(const_cast<void *>(data), size));
    jlong owner = Own(std::move(keep)), address = access == Access::kReadElement ? 0 : Handle(data);
    jobject view = env->CallStaticObjectMethod(views, adopt, direct, owner, address, access == Access::kWrite);
    if (env->ExceptionCheck()) {
        OwnedTable::Instance().Release(owner);
        throw Pending{};
    }
    env->DeleteLocalRef(direct);
    return view;
}

std::vector<std::string> BatchKeys(JNIEnv *env, jobject batch) {
    static jfieldID field = FieldOf(env, batch, "keys", "[B");
    auto array = static_cast<jbyteArray>(env->GetObjectField(batch, field));
    Source joined(env, array, env->GetArrayLength(array));
    const char *next = joined.data(), *end = next + joined.size();
    std::vector<std::string> keys;
    keys.reserve(std::count(next, end, 0));
    while (next < end) next += keys.emplace_back(next).size() + 1;
    return keys;
}

void FillBatch(JNIEnv *env, jobject batch, const std::vector<yr_view> &views,
               const std::function<jobject(size_t)> &large) {
    constexpr size_t kLargestPacked = 1024, kMostPacked = 16 << 20;
    static jfieldID largeField = FieldOf(env, batch, "large", "[Ljava/lang/Object;");
    static jfieldID endsField = FieldOf(env, batch, "ends", "[I"), smallField = FieldOf(env, batch, "small", "[B");
    auto objects = static_cast<jobjectArray>(env->GetObjectField(batch, largeField));
    std::string packed;
    std::vector<jint> ends(views.size());
    for (size_t i = 0; i < views.size(); ends[i++] = packed.size()) {
        if (!views[i].data) continue;
        if (views[i].size <= kLargestPacked && packed.size() < kMostPacked) {
            packed.append(static_cast<const char *>(views[i].data), views[i].size);
        } else {
            jobject value = large(i);
            env->SetObjectArrayElement(objects, i, value);
            env->DeleteLocalRef(value);
        }
    }
    env->SetIntArrayRegion(static_cast<jintArray>(env->GetObjectField(batch, endsField)), 0, ends.size(), ends.data());
    env->SetObjectField(batch, smallField, NewBytes(env, packed.data(), packed.size()));
}

jclass KeepClass(JNIEnv *env, const char *name) {
    return static_cast<jclass>(env->NewGlobalRef(Made(env->FindClass(name))));
}

jobjectArray NewTextArray(JNIEnv *env, const std::vector<std::string> &texts) {
    return NewArray(env, "java/lang/String", texts.size(), [&](size_t i) { return NewText(env, texts[i]); });
}

jlongArray NewLongs(JNIEnv *env, const std::vector<jlong> &numbers) {
    jlongArray array = Made(env->NewLongArray(numbers.size()));
    env->SetLongArrayRegion(array, 0, numbers.size(), numbers.data());
    return array;
}

YR_JNI(void, DataSystem, release)(JNIEnv *, jclass, jlong number) { OwnedTable::Instance().Release(number); }

}  // namespace yr::jni
