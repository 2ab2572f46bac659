// org.yuanrong.jni.Tasks: the operations of workers.
#include <unistd.h>

#include <cstring>

#include "values.h"
#include "yr/core/state.h"
#include "yr/core/worker.h"

namespace yr::jni {
namespace {

const yr_task *Task(jlong handle) { return Pointer<const yr_task>(handle); }

}  // namespace

// Other threads of the JVM may be reading the environment, so a new one takes its place and neither is ever freed.
YR_JNI(void, Tasks, setEnvironment)(JNIEnv *env, jclass, jobjectArray variables) {
    Guard(env, [&] {
        std::vector<std::string> texts = Texts(env, variables);
        auto *list = new char *[texts.size() + 1]();
        for (size_t i = 0; i < texts.size(); i++) {
            list[i] = strdup(texts[i].c_str());
        }
        environ = list;
    });
}

YR_JNI(jobject, Tasks, modifiable)(JNIEnv *env, jclass, jobject map) {
    return Guard(env, [&] {
        return env->GetObjectField(map, Made(env->GetFieldID(env->GetObjectClass(map), "m", "Ljava/util/Map;")));
    });
}

YR_JNI(jlong, Tasks, next)(JNIEnv *, jclass, jlong session) {
    const yr_task *task = nullptr;
    return yr_task_next(Session(session), &task) == YR_OK ? Handle(task) : 0;
}

YR_JNI(jint, Tasks, read)(JNIEnv *env, jclass, jlong handle, jbyteArray name, jobject decoder) {
    return Guard(env, [&] {
        const yr_task *task = Task(handle);
        thread_local std::string text;
        text.assign(1, static_cast<char>(task->what));
        if (task->what == YR_TASK_METHOD) {
            text.append(static_cast<const char *>(task->method.data), task->method.size);
        } else {
            text.append(task->module).append("::").append(task->symbol);
        }
        jsize size = Length(env, text.size());
        if (size > env->GetArrayLength(name)) {
            Fail(env, YR_INVALID, "the name of the function is too long: " + std::to_string(size) + " bytes");
        }
        if (task->returns > 1) {
            Fail(env, YR_INVALID,
                 "a Java method has one result, and the caller expects " + std::to_string(task->returns));
        }
        env->SetByteArrayRegion(name, 0, size, reinterpret_cast<const jbyte *>(text.data()));
        Copy(env, decoder, task->arguments);
        return size;
    });
}

YR_JNI(void, Tasks, value)
(JNIEnv *env, jclass, jlong session, jlong handle, jint index, jbyteArray object, jobject decoder) {
    Guard(env, [&] {
        const yr_task *task = Task(handle);
        if (static_cast<size_t>(index) >= task->nvalues) {
            Fail(env, YR_MALFORMED, "an argument is a reference that the call does not depend on");
        }
        const yr_view &value = task->values[index];
        if (!Shares(env, decoder, value)) {
            return Copy(env, decoder, value);
        }
        yr_id id = Id(env, object);
        View kept;
        Check(env, yr_task_keep(Session(session), task, &value, &id, &kept));
        Share(env, decoder, kept);
    });
}

YR_JNI(jboolean, Tasks, wantsItems)(JNIEnv *, jclass, jlong task) { return Task(task)->items; }

YR_JNI(jboolean, Tasks, give)(JNIEnv *env, jclass, jlong session, jlong task, jobject encoder) {
    return Guard(env, [&] {
        Encoded encoded(env, encoder);
        yr_value item = encoded.Value();
        yr_code code = yr_task_give(Session(session), Task(task), &item);
        if (code != YR_CLOSED) {
            Check(env, code);
        }
        return code == YR_OK;
    });
}

YR_JNI(void, Tasks, succeed)(JNIEnv *env, jclass, jlong session, jlong task, jobject encoder) {
    Guard(env, [&] {
        Encoded encoded(env, encoder);
        yr_value result = encoded.Value();
        yr_task_return(Session(session), Task(task), &result, 1);  // a failure is the task's result
    });
}

YR_JNI(void, Tasks, fail)(JNIEnv *env, jclass, jlong session, jlong task, jint code, jstring text) {
    Guard(env, [&] { yr_task_fail(Session(session), Task(task), code, Text(env, text).c_str()); });
}

YR_JNI(void, Tasks, retire)(JNIEnv *, jclass, jlong session) { yr_worker_retire(Session(session)); }

YR_JNI(void, Tasks, stop)(JNIEnv *, jclass, jlong session) { yr_worker_stop(Session(session)); }

YR_JNI(jlong, Tasks, awaitStop)(JNIEnv *env, jclass, jlong session, jbooleanArray save) {
    yr_stop stop{};
    yr_worker_wait(Session(session), &stop);
    jboolean saves = stop.save && !stop.busy;
    env->SetBooleanArrayRegion(save, 0, 1, &saves);
    return stop.grace_ms;
}

YR_JNI(void, Tasks, saveState)(JNIEnv *env, jclass, jlong session, jstring instance, jobject encoder, jlong timeout) {
    Guard(env, [&] {
        Encoded encoded(env, encoder);
        yr_bytes state = encoded.Value().parts[0];
        Check(env, yr_state_save(Session(session), Text(env, instance).c_str(), state.data, state.size, timeout));
    });
}

YR_JNI(void, Tasks, loadState)(JNIEnv *env, jclass, jlong session, jstring instance, jobject decoder, jlong timeout) {
    Guard(env, [&] {
        View state;
        Check(env, yr_state_load(Session(session), Text(env, instance).c_str(), timeout, &state));
        state.kind = YR_KIND_MSGPACK;
        Copy(env, decoder, state);
    });
}

YR_JNI(void, Tasks, measure)
(JNIEnv *env, jclass, jlong session, jboolean counter, jstring name, jstring help, jstring unit, jdouble value) {
    Guard(env, [&] {
        Check(env, yr_measure(Session(session), counter ? YR_COUNTER : YR_GAUGE, Text(env, name).c_str(),
                              Text(env, help).c_str(), Text(env, unit).c_str(), nullptr, 0, value));
    });
}

}  // namespace yr::jni
