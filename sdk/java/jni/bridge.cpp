#include "bridge.h"

namespace yr::jni {
namespace {

// Set once, when the library is loaded.
jclass errors, strings;
jmethodID newError, newString, getBytes;
jobject utf8;

jclass Keep(JNIEnv *env, const char *name) {
    return static_cast<jclass>(env->NewGlobalRef(Made(env->FindClass(name))));
}

}  // namespace

extern "C" JNIEXPORT jint JNICALL JNI_OnLoad(JavaVM *vm, void *) {
    JNIEnv *env = nullptr;
    if (vm->GetEnv(reinterpret_cast<void **>(&env), JNI_VERSION_1_8) != JNI_OK) {
        return JNI_ERR;
    }
    try {
        errors = Keep(env, "org/yuanrong/runtime/Errors");
        newError =
            Made(env->GetStaticMethodID(errors, "of", "(IILjava/lang/String;)Lorg/yuanrong/exception/YRException;"));
        strings = Keep(env, "java/lang/String");
        newString = Made(env->GetMethodID(strings, "<init>", "([BLjava/lang/String;)V"));
        getBytes = Made(env->GetMethodID(strings, "getBytes", "(Ljava/lang/String;)[B"));
        utf8 = env->NewGlobalRef(Made(env->NewStringUTF("UTF-8")));
    } catch (const Pending &) {
        return JNI_ERR;
    }
    return JNI_VERSION_1_8;
}

void Raise(JNIEnv *env, yr_code code, std::string_view text, yr_detail detail) noexcept {
    try {
        jobject error = env->CallStaticObjectMethod(errors, newError, code, jint{detail}, NewText(env, text));
        if (!env->ExceptionCheck()) {
            env->Throw(static_cast<jthrowable>(error));
        }
    } catch (const Pending &) {  // an OutOfMemoryError stands in for it
    }
}

std::string Text(JNIEnv *env, jstring text) {
    if (text == nullptr) {
        return {};
    }
    std::string out(env->GetStringLength(text), '\0');
    auto length = static_cast<jsize>(out.size());
    if (env->GetStringUTFLength(text) == length) {  // ASCII
        env->GetStringUTFRegion(text, 0, length, out.data());
        return out;
    }
    auto bytes = static_cast<jbyteArray>(env->CallObjectMethod(text, getBytes, utf8));
    if (env->ExceptionCheck()) {
        throw Pending{};
    }
    length = env->GetArrayLength(bytes);
    out.resize(length);
    env->GetByteArrayRegion(bytes, 0, length, reinterpret_cast<jbyte *>(out.data()));
    env->DeleteLocalRef(bytes);
    return out;
}

std::vector<std::string> Texts(JNIEnv *env, jobjectArray texts) {
    std::vector<std::string> out;
    for (jsize i = 0, count = env->GetArrayLength(texts); i < count; i++) {
        auto text = static_cast<jstring>(env->GetObjectArrayElement(texts, i));
        out.push_back(Text(env, text));
        env->DeleteLocalRef(text);
    }
    return out;
}

jstring NewText(JNIEnv *env, std::string_view text) {
    jbyteArray bytes = NewBytes(env, text.data(), text.size());
    jobject made = Made(env->NewObject(strings, newString, bytes, utf8));
    env->DeleteLocalRef(bytes);
    return static_cast<jstring>(made);
}

jsize Length(JNIEnv *env, size_t size) {
    if (size > INT32_MAX - 8) {
        Fail(env, YR_INVALID,
             "the value has " + std::to_string(size) + " bytes, and Java's arrays end at 2 GiB; split it");
    }
    return static_cast<jsize>(size);
}

jbyteArray NewBytes(JNIEnv *env, const void *data, size_t size) {
    jsize length = Length(env, size);
    jbyteArray bytes = Made(env->NewByteArray(length));
    env->SetByteArrayRegion(bytes, 0, length, static_cast<const jbyte *>(data));
    return bytes;
}

}  // namespace yr::jni
