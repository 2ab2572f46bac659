// Helpers that the native methods of keys, streams and the data system share.
#pragma once

#include <functional>
#include <memory>
#include <typeinfo>

#include "bridge.h"
#include "datasystem/utils/status.h"

namespace yr::jni {

// From this size on a copy of a value costs more than a direct buffer and its cleaning.
constexpr size_t kDirectFrom = 64 << 10;

// Sets a DataSystemException, unless the status is OK.
[[noreturn]] void Fail(JNIEnv *env, const datasystem::Status &status);
inline void Check(JNIEnv *env, const datasystem::Status &status) {
    if (status.IsError()) Fail(env, status);
}

// As Guard, for methods that throw DataSystemException.
template <typename Body>
auto GuardStatus(JNIEnv *env, Body body) noexcept {
    return Guard(env, [&] {
        try {
            return body();
        } catch (const std::exception &e) {
            Fail(env, {datasystem::K_RUNTIME_ERROR, e.what()});
        }
    });
}

// The table behind org.yuanrong.jni.NativeObject. Numbers begin at 1 and are not used again.
jlong Own(std::shared_ptr<void> object, const std::type_info &type);
std::shared_ptr<void> FindOwned(JNIEnv *env, jobject owner, const std::type_info &type);

template <typename T>
jlong Own(std::shared_ptr<T> object) {
    return Own(std::move(object), typeid(T));
}

// Fails with `closed` if it has been released.
template <typename T>
std::shared_ptr<T> Owned(JNIEnv *env, jobject owner, const char *name,
                         datasystem::StatusCode closed = datasystem::K_NOT_READY) {
    auto object = std::static_pointer_cast<T>(FindOwned(env, owner, typeid(T)));
    if (!object) Fail(env, {closed, std::string("the ") + name + " has been closed"});
    return object;
}

// The first bytes of a byte[] or of a direct buffer.
class Source {
public:
    Source(JNIEnv *env, jobject bytes, jint size);

    size_t size() const { return size_; }
    // An array is copied, since the collector must be free to move it during a call that may wait.
    const char *data();
    // Whether it is worth writing it straight to shared memory with CopyTo.
    bool IsLargeArray() const { return !data_ && size_ >= 1 << 20; }
    // Copies a large array without pinning it: while threads pin arrays, the JVM fails other threads with
    // OutOfMemoryError.
    void CopyTo(void *to) const { env_->GetByteArrayRegion(array_, 0, size_, static_cast<jbyte *>(to)); }

private:
    JNIEnv *env_;
    jbyteArray array_;
    size_t size_;
    char *data_;
    char small_[512];
    std::unique_ptr<char[]> large_;
};

enum class Access { kRead, kWrite, kReadElement };  // an element's buffer keeps a mapping, but no store memory

// A direct ByteBuffer, which has `keep` until it is unreachable.
jobject NewView(JNIEnv *env, const void *data, size_t size, std::shared_ptr<void> keep, Access access);

// The two halves of org.yuanrong.jni.Batch. large(i) makes the object for a value that is not worth packing.
std::vector<std::string> BatchKeys(JNIEnv *env, jobject batch);
void FillBatch(JNIEnv *env, jobject batch, const std::vector<yr_view> &views,
               const std::function<jobject(size_t)> &large);

// A global reference.
jclass KeepClass(JNIEnv *env, const char *name);

// An array of make(0), make(1) and so on. Each lambda always comes with the same class.
template <typename Make>
jobjectArray NewArray(JNIEnv *env, const char *elementClass, size_t count, Make make) {
    static jclass type = KeepClass(env, elementClass);
    jobjectArray array = Made(env->NewObjectArray(count, type, nullptr));
    for (size_t i = 0; i < count; i++) {
        jobject element = make(i);
        env->SetObjectArrayElement(array, i, element);
        env->DeleteLocalRef(element);
    }
    return array;
}

jobjectArray NewTextArray(JNIEnv *env, const std::vector<std::string> &texts);
jlongArray NewLongs(JNIEnv *env, const std::vector<jlong> &numbers);

}  // namespace yr::jni
