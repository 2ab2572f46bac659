// Helpers that the native methods of the Java SDK share: text, bytes and errors across JNI.
//
// A native method runs its body in Guard. The helpers here throw Pending once a Java exception is set, so that a body
// reads straight down and no C++ exception reaches the JVM. Pointers travel as longs.
#pragma once

#include <jni.h>

#include <cstdint>
#include <exception>
#include <string>
#include <string_view>
#include <vector>

#include "yr/core/types.h"

// Declares a static native method of org.yuanrong.jni.CLASS.
#define YR_JNI(result, CLASS, method) extern "C" JNIEXPORT result JNICALL Java_org_yuanrong_jni_##CLASS##_##method

namespace yr::jni {

// A Java exception is set.
struct Pending {};

// Sets a YRException.
void Raise(JNIEnv *env, yr_code code, std::string_view text, yr_detail detail = YR_DETAIL_NONE) noexcept;

[[noreturn]] inline void Fail(JNIEnv *env, yr_code code, std::string_view text) {
    Raise(env, code, text);
    throw Pending{};
}

// Fails with the core's last error, unless the code is YR_OK.
inline void Check(JNIEnv *env, yr_code code) {
    if (code != YR_OK) {
        Raise(env, code, yr_error(), yr_error_detail());
        throw Pending{};
    }
}

// Returns the result of a JNI call. A null result means that JNI has thrown.
template <typename T>
T Made(T object) {
    if (object == nullptr) {
        throw Pending{};
    }
    return object;
}

template <typename Body>
auto Guard(JNIEnv *env, Body body) noexcept -> decltype(body()) {
    try {
        return body();
    } catch (const Pending &) {
    } catch (const std::exception &e) {
        Raise(env, YR_INTERNAL, e.what());
    }
    return decltype(body())();
}

template <typename T>
T *Pointer(jlong handle) {
    return reinterpret_cast<T *>(static_cast<intptr_t>(handle));
}

inline jlong Handle(const void *pointer) { return reinterpret_cast<intptr_t>(pointer); }

inline yr_session *Session(jlong handle) { return Pointer<yr_session>(handle); }

// Text is real UTF-8, not JNI's modified one. Null is the empty text.
std::string Text(JNIEnv *env, jstring text);
std::vector<std::string> Texts(JNIEnv *env, jobjectArray texts);
jstring NewText(JNIEnv *env, std::string_view text);

// Fails for more than a Java array or buffer can hold.
jsize Length(JNIEnv *env, size_t size);

jbyteArray NewBytes(JNIEnv *env, const void *data, size_t size);

}  // namespace yr::jni
