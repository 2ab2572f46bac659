// The native methods of org.yuanrong.jni.Keys.
#include "yr/core/keys.h"

#include <deque>

#include "data.h"
#include "yr/core/session.h"

namespace yr::jni {
namespace {

constexpr int64_t kKeyRequestMs = 60'000;

yr_bytes KeyName(const std::string &key) { return {key.data(), key.size()}; }

std::vector<yr_bytes> KeyNames(const std::vector<std::string> &keys) {
    std::vector<yr_bytes> names;
    for (const std::string &key : keys) names.push_back(KeyName(key));
    return names;
}

yr_key_options KeyOptions(jint ttl, jint writeMode, bool disk, bool onlyNew) {
    yr_key_options options{};
    options.ttl_s = ttl;
    options.write_mode = writeMode;
    options.disk = disk;
    options.only_new = onlyNew;
    return options;
}

// Releases views at the end of the scope.
struct ReleaseViews {
    ~ReleaseViews() {
        for (size_t i = 0; i < count; i++) yr_view_release(&views[i]);
    }

    yr_view *views;
    size_t count;
};

void CheckUnlessMissing(JNIEnv *env, yr_code code) {
    if (code != YR_NO_KEY && code != YR_OUT_OF_RANGE) Check(env, code);
}

}  // namespace

YR_JNI(void, Keys, set)
(JNIEnv *env, jclass, jlong session, jstring key, jbyteArray value, jint ttl, jint writeMode, jboolean disk,
 jboolean onlyNew) {
    Guard(env, [&] {
        std::string name = Text(env, key);
        Source source(env, value, env->GetArrayLength(value));
        yr_key_write write{KeyName(name), {}, nullptr, nullptr, 0};
        std::unique_ptr<yr_draft, void (*)(yr_draft *)> draft(nullptr, yr_draft_free);
        if (source.IsLargeArray()) {
            Check(env, yr_draft_new(Session(session), source.size(), &write.draft));
            draft.reset(write.draft);
            void *target;
            Check(env, yr_draft_room(write.draft, source.size(), &target));
            source.CopyTo(target);
        } else {
            write.value = {source.data(), source.size()};
        }
        yr_key_options options = KeyOptions(ttl, writeMode, disk, onlyNew);
        Check(env, yr_keys_set(Session(session), &write, 1, &options, kKeyRequestMs, nullptr));
    });
}

YR_JNI(void, Keys, setAll)
(JNIEnv *env, jclass, jlong session, jobjectArray keys, jobjectArray values, jint ttl, jint writeMode, jboolean disk) {
    Guard(env, [&] {
        std::vector<std::string> names = Texts(env, keys);
        std::deque<Source> sources;
        std::vector<yr_key_write> writes;
        for (const std::string &name : names) {
            auto value = static_cast<jbyteArray>(Made(env->GetObjectArrayElement(values, writes.size())));
            Source &source = sources.emplace_back(env, value, env->GetArrayLength(value));
            writes.push_back({KeyName(name), {source.data(), source.size()}, nullptr, nullptr, 0});
            env->DeleteLocalRef(value);
        }
        yr_key_options options = KeyOptions(ttl, writeMode, disk, true);
        Check(env, yr_keys_set_all(Session(session), writes.data(), writes.size(), &options, kKeyRequestMs));
    });
}

YR_JNI(jbyteArray, Keys, get)(JNIEnv *env, jclass, jlong session, jstring key, jlong waitMs) {
    return Guard(env, [&] {
        std::string text = Text(env, key);
        yr_bytes name = KeyName(text);
        yr_view view;
        yr_code code = yr_keys_get(Session(session), &name, nullptr, 1, waitMs, &view, nullptr);
        ReleaseViews release{&view, 1};
        CheckUnlessMissing(env, code);
        return view.data ? NewBytes(env, view.data, view.size) : nullptr;
    });
}

YR_JNI(void, Keys, getAll)(JNIEnv *env, jclass, jlong session, jobject batch, jlongArray parts, jlong waitMs) {
    Guard(env, [&] {
        std::vector<std::string> texts = BatchKeys(env, batch);
        size_t count = texts.size();
        std::vector<yr_range> ranges(parts ? count : 0);
        if (parts) env->GetLongArrayRegion(parts, 0, 2 * count, reinterpret_cast<jlong *>(ranges.data()));
        std::vector<yr_view> views(count);
        std::vector<yr_code> codes(count);
        yr_keys_get(Session(session), KeyNames(texts).data(), parts ? ranges.data() : nullptr, count, waitMs,
                    views.data(), codes.data());
        ReleaseViews release{views.data(), count};
        for (yr_code code : codes) CheckUnlessMissing(env, code);
        FillBatch(env, batch, views, [&](size_t i) { return NewBytes(env, views[i].data, views[i].size); });
    });
}

YR_JNI(void, Keys, delete)(JNIEnv *env, jclass, jlong session, jstring key) {
    Guard(env, [&] {
        std::string text = Text(env, key);
        yr_bytes name = KeyName(text);
        Check(env, yr_keys_delete(Session(session), &name, 1, kKeyRequestMs, nullptr));
    });
}

YR_JNI(jobjectArray, Keys, deleteAll)(JNIEnv *env, jclass, jlong session, jobjectArray keys) {
    return Guard(env, [&] {
        std::vector<std::string> texts = Texts(env, keys), failed;
        std::vector<yr_code> codes(texts.size());
        yr_keys_delete(Session(session), KeyNames(texts).data(), texts.size(), kKeyRequestMs, codes.data());
        Check(env, yr_check(Session(session)));
        for (size_t i = 0; i < texts.size(); i++) {
            if (codes[i] != YR_OK) failed.push_back(texts[i]);
        }
        return NewTextArray(env, failed);
    });
}

}  // namespace yr::jni
