// org.yuanrong.jni.Waiting: watches, interrupts, the items of generators, and the output of workers.
#include "values.h"
#include "yr/core/items.h"
#include "yr/core/output.h"
#include "yr/core/session.h"
#include "yr/core/watches.h"

namespace yr::jni {
namespace {

int ThreadIsInterrupted(void *vm) {
    JNIEnv *env = nullptr;
    if (static_cast<JavaVM *>(vm)->GetEnv(reinterpret_cast<void **>(&env), JNI_VERSION_1_8) != JNI_OK) return 0;
    jclass type = env->FindClass("java/lang/Thread");
    jobject thread =
        env->CallStaticObjectMethod(type, env->GetStaticMethodID(type, "currentThread", "()Ljava/lang/Thread;"));
    const bool interrupted =
        !env->ExceptionCheck() && env->CallBooleanMethod(thread, env->GetMethodID(type, "isInterrupted", "()Z"));
    env->ExceptionClear();  // a full stack; the next check tries again
    env->DeleteLocalRef(thread);
    env->DeleteLocalRef(type);
    return interrupted;
}

struct Printer {
    JNIEnv *env;
    jclass type;
    jmethodID method;

    static void Print(void *context, int stream, yr_bytes lines) {
        const Printer &self = *static_cast<Printer *>(context);
        Guard(self.env, [&] {
            jbyteArray bytes = NewBytes(self.env, lines.data, lines.size);
            self.env->CallStaticVoidMethod(self.type, self.method, stream, bytes);
            self.env->DeleteLocalRef(bytes);
        });
        self.env->ExceptionDescribe();  // prints and clears an exception, if there is one
    }
};

}  // namespace

YR_JNI(void, Waiting, obeyInterrupts)(JNIEnv *env, jclass, jlong session) {
    JavaVM *vm = nullptr;
    env->GetJavaVM(&vm);
    yr_obey_interrupts(Session(session), ThreadIsInterrupted, vm);
}

YR_JNI(jbyte, Waiting, watch)(JNIEnv *env, jclass, jlong session, jbyteArray object, jint flags, jlong token) {
    return Guard(env, [&] {
        const yr_id id = Id(env, object);
        uint8_t state = YR_PENDING;
        Check(env, yr_watch(Session(session), &id, flags, token, &state));
        return static_cast<jbyte>(state);
    });
}

YR_JNI(void, Waiting, unwatch)(JNIEnv *, jclass, jlong session, jlong token) { yr_unwatch(Session(session), token); }

YR_JNI(jlong, Waiting, nextWatch)(JNIEnv *, jclass, jlong session) {
    uint64_t token = 0;
    uint8_t state = YR_PENDING;
    if (yr_watch_next(Session(session), &token, &state) != YR_OK) return 0;
    return static_cast<jlong>(token) * (state == YR_FAILED ? -1 : 1);
}

YR_JNI(jbyteArray, Waiting, nextItem)(JNIEnv *env, jclass, jlong session, jbyteArray generator, jlong timeout) {
    return Guard(env, [&] {
        const yr_id id = Id(env, generator);
        yr_id item;
        uint8_t found = 0;
        Check(env, yr_items_next(Session(session), &id, timeout, &item, &found));
        return found ? NewBytes(env, item.text, YR_ID_SIZE) : nullptr;
    });
}

YR_JNI(void, Waiting, closeItems)(JNIEnv *env, jclass, jlong session, jbyteArray generator) {
    const yr_id id = Id(env, generator);
    yr_items_close(Session(session), &id);
}

YR_JNI(void, Waiting, openOutput)(JNIEnv *env, jclass, jlong session) {
    Guard(env, [&] { Check(env, yr_output_open(Session(session))); });
}

YR_JNI(void, Waiting, followOutput)(JNIEnv *env, jclass type, jlong session) {
    Printer printer{env, type, env->GetStaticMethodID(type, "print", "(I[B)V")};
    yr_output_follow(Session(session), Printer::Print, &printer);
}

}  // namespace yr::jni
