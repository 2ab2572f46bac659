// org.yuanrong.jni.Http
#include <memory>

#include "bridge.h"
#include "yr/core/session.h"

YR_JNI(jstring, Http, request)
(JNIEnv *env, jclass, jlong session, jstring method, jstring path, jstring headers, jstring json, jlong timeout) {
    using namespace yr::jni;
    return Guard(env, [&] {
        yr_view response{};
        Check(env, yr_http(Session(session), Text(env, method).c_str(), Text(env, path).c_str(),
                           Text(env, headers).c_str(), Text(env, json).c_str(), timeout, &response));
        std::unique_ptr<yr_view, void (*)(yr_view *)> release(&response, yr_view_release);
        return NewText(env, {static_cast<const char *>(response.data), response.size});
    });
}
