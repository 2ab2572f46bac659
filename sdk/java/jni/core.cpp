// org.yuanrong.jni.Core: sessions, objects and calls. At the end is org.yuanrong.jni.Local.
#include "values.h"
#include "yr/core/calls.h"
#include "yr/core/items.h"
#include "yr/core/local.h"
#include "yr/core/objects.h"
#include "yr/core/session.h"

namespace yr::jni {
namespace {

// Alternating names and values.
struct Settings {
    Settings(JNIEnv *env, jobjectArray pairs) : texts(Texts(env, pairs)) {
        for (size_t i = 0; i + 1 < texts.size(); i += 2) {
            list.push_back({texts[i].c_str(), texts[i + 1].c_str()});
        }
    }

    std::vector<std::string> texts;
    std::vector<yr_setting> list;
};

void SetId(JNIEnv *env, jbyteArray out, const yr_id &id) {
    env->SetByteArrayRegion(out, 0, YR_ID_SIZE, reinterpret_cast<const jbyte *>(id.text));
}

}  // namespace

YR_JNI(jlong, Core, open)(JNIEnv *env, jclass, jobjectArray pairs) {
    return Guard(env, [&] {
        Settings settings(env, pairs);
        yr_session *session = nullptr;
        Check(env, yr_open(settings.list.data(), settings.list.size(), &session));
        return Handle(session);
    });
}

YR_JNI(jstring, Core, uploadClassPath)(JNIEnv *env, jclass, jlong session, jobjectArray pairs) {
    return Guard(env, [&] {
        Settings entries(env, pairs);
        yr_view view{};
        Check(env, yr_upload_class_path(Session(session), entries.list.data(), entries.list.size(), &view));
        const std::string code(static_cast<const char *>(view.data), view.size);
        yr_view_release(&view);
        return NewText(env, code);
    });
}

YR_JNI(void, Core, close)(JNIEnv *, jclass, jlong session) { yr_close(Session(session)); }

YR_JNI(void, Core, flush)(JNIEnv *, jclass, jlong session) { yr_flush(Session(session)); }

YR_JNI(jstring, Core, info)(JNIEnv *env, jclass, jlong session, jstring name) {
    return Guard(env, [&] {
        const char *fact = yr_info(Session(session), Text(env, name).c_str(), 0);
        return NewText(env, fact == nullptr ? "" : fact);
    });
}

YR_JNI(jboolean, Core, editionHas)(JNIEnv *env, jclass, jlong session, jstring rule) {
    return Guard(env, [&] { return yr_edition_has(Session(session), Text(env, rule).c_str()) != 0; });
}

YR_JNI(void, Core, editionNotice)(JNIEnv *env, jclass, jlong session, jstring rule, jstring what) {
    Guard(env, [&] { yr_edition_notice(Session(session), Text(env, rule).c_str(), Text(env, what).c_str()); });
}

YR_JNI(jstring, Core, nodes)(JNIEnv *env, jclass, jlong session, jlong timeout) {
    return Guard(env, [&] {
        View json;
        Check(env, yr_nodes(Session(session), timeout, &json));
        return NewText(env, {static_cast<const char *>(json.data), json.size});
    });
}

YR_JNI(void, Core, put)(JNIEnv *env, jclass, jlong session, jobject encoder, jbyteArray id) {
    Guard(env, [&] { SetId(env, id, Encoded(env, encoder).Put(Session(session))); });
}

YR_JNI(void, Core, retain)(JNIEnv *env, jclass, jlong session, jbyteArray object) {
    yr_id id = Id(env, object);
    yr_retain(Session(session), &id, 1);
}

YR_JNI(void, Core, release)(JNIEnv *env, jclass, jlong session, jbyteArray object) {
    yr_id id = Id(env, object);
    yr_release(Session(session), &id, 1);
}

YR_JNI(void, Core, get)(JNIEnv *env, jclass, jlong session, jbyteArray object, jlong timeout, jobject decoder) {
    Guard(env, [&] {
        yr_id id = Id(env, object);
        View view;
        Check(env, yr_get(Session(session), &id, timeout, &view));
        Shares(env, decoder, view) ? Share(env, decoder, view) : Copy(env, decoder, view);
    });
}

YR_JNI(void, Core, releaseView)(JNIEnv *, jclass, jlong hold) {
    yr_view view{};
    view.hold = Pointer<void>(hold);
    yr_view_release(&view);
}

YR_JNI(jbyteArray, Core, await)
(JNIEnv *env, jclass, jlong session, jbyteArray objects, jint least, jint flags, jlong timeout) {
    return Guard(env, [&] {
        std::vector<yr_id> ids = Ids(env, objects);
        std::vector<uint8_t> states(ids.size());
        Check(env, yr_wait(Session(session), ids.data(), ids.size(), least, flags, timeout, states.data()));
        return NewBytes(env, states.data(), states.size());
    });
}

YR_JNI(jint, Core, define)(JNIEnv *env, jclass, jlong session, jobjectArray pairs) {
    return Guard(env, [&] {
        Settings options(env, pairs);
        yr_target target = 0;
        Check(env, yr_define(Session(session), options.list.data(), options.list.size(), &target));
        return static_cast<jint>(target);
    });
}

YR_JNI(void, Core, call)
(JNIEnv *env, jclass, jlong session, jint target, jbyteArray method, jobject encoder, jstring trace, jint window,
 jbyteArray result) {
    Guard(env, [&] {
        Encoded arguments(env, encoder);
        std::string traceId = Text(env, trace);
        yr_invocation call{};
        call.target = target;
        call.arguments = arguments.Arguments();
        call.trace = traceId.c_str();
        jbyte name[1024];
        if (method != nullptr) {
            call.method = {name, static_cast<size_t>(env->GetArrayLength(method))};
            if (call.method.size > sizeof name) {
                Fail(env, YR_INVALID, "the name of a method, with its descriptor, may have 1024 bytes");
            }
            env->GetByteArrayRegion(method, 0, static_cast<jsize>(call.method.size), name);
        }
        yr_id id;
        Check(env,
              window < 0 ? yr_call(Session(session), &call, &id) : yr_items_call(Session(session), &call, window, &id));
        SetId(env, result, id);
    });
}

YR_JNI(void, Core, cancel)(JNIEnv *env, jclass, jlong session, jbyteArray result) {
    yr_id id = Id(env, result);
    Guard(env, [&] { Check(env, yr_cancel(Session(session), &id, 1, YR_CANCEL_FORCE | YR_CANCEL_RECURSIVE)); });
}

YR_JNI(jstring, Core, create)(JNIEnv *env, jclass, jlong session, jobjectArray pairs, jobject encoder) {
    return Guard(env, [&] {
        Settings options(env, pairs);
        Encoded encoded(env, encoder);
        yr_arguments arguments = encoded.Arguments();
        yr_id id;
        yr_target target = 0;
        Check(env, yr_create(Session(session), options.list.data(), options.list.size(), &arguments, &id, &target));
        return NewText(env, {id.text, YR_ID_SIZE});
    });
}

YR_JNI(jint, Core, bind)(JNIEnv *env, jclass, jlong session, jstring instance) {
    return Guard(env, [&] {
        yr_id id = Id(env, instance);
        yr_target target = 0;
        Check(env, yr_bind(Session(session), &id, &target));
        return static_cast<jint>(target);
    });
}

YR_JNI(jstring, Core, awaitInstance)(JNIEnv *env, jclass, jlong session, jstring instance, jlong timeout) {
    return Guard(env, [&] {
        yr_id id = Id(env, instance);
        yr_id real;
        Check(env, yr_instance_wait(Session(session), &id, timeout, &real));
        return NewText(env, {real.text, YR_ID_SIZE});
    });
}

YR_JNI(void, Core, kill)(JNIEnv *env, jclass, jlong session, jstring instance, jboolean wait, jlong timeout) {
    Guard(env, [&] {
        yr_id id = Id(env, instance);
        Check(env, yr_kill(Session(session), &id, wait, timeout));
    });
}

YR_JNI(void, Core, startGroup)(JNIEnv *env, jclass, jlong session, jstring group, jobjectArray pairs) {
    Guard(env, [&] {
        Settings settings(env, pairs);
        Check(env,
              yr_group_start(Session(session), Text(env, group).c_str(), settings.list.data(), settings.list.size()));
    });
}

YR_JNI(void, Core, awaitGroup)(JNIEnv *env, jclass, jlong session, jstring group, jlong timeout) {
    Guard(env,
          [&] { Check(env, yr_group_wait(Session(session), Text(env, group).c_str(), timeout, nullptr, nullptr)); });
}

YR_JNI(void, Core, endGroup)(JNIEnv *env, jclass, jlong session, jstring group) {
    Guard(env, [&] { Check(env, yr_group_end(Session(session), Text(env, group).c_str())); });
}

YR_JNI(jbyteArray, Local, write)(JNIEnv *env, jclass, jobject encoder) {
    return Guard(env, [&] {
        Encoded encoded(env, encoder);
        const yr_value value = encoded.Value();
        View view;
        Check(env, yr_local_write(&value, &view));
        return NewBytes(env, view.whole.data, view.whole.size);
    });
}

YR_JNI(void, Local, read)(JNIEnv *env, jclass, jbyteArray whole, jobject decoder) {
    Guard(env, [&] {
        std::vector<jbyte> bytes(env->GetArrayLength(whole));
        env->GetByteArrayRegion(whole, 0, static_cast<jsize>(bytes.size()), bytes.data());
        View view;
        Check(env, yr_local_read({bytes.data(), bytes.size()}, &view));
        Shares(env, decoder, view) ? Share(env, decoder, view) : Copy(env, decoder, view);
    });
}

YR_JNI(jint, Local, checkOptions)(JNIEnv *env, jclass, jobjectArray pairs, jboolean instance) {
    return Guard(env, [&] {
        Settings options(env, pairs);
        uint32_t concurrency = 0;
        Check(env, yr_local_options(options.list.data(), options.list.size(), instance, &concurrency));
        return static_cast<jint>(concurrency);
    });
}

YR_JNI(jboolean, Local, editionHas)(JNIEnv *env, jclass, jstring edition, jstring rule) {
    return Guard(env, [&] {
        int has = 0;
        Check(env, yr_local_edition_has(Text(env, edition).c_str(), Text(env, rule).c_str(), &has));
        return has != 0;
    });
}

}  // namespace yr::jni
