// Passes values between the core and org.yuanrong.serialization.Encoder and Decoder, whose fields are read and written
// here. Small values cost no allocation on either side.
#pragma once

#include <memory>
#include <optional>

#include "bridge.h"
#include "numbers.h"
#include "yr/core/calls.h"

namespace yr::jni {

yr_id Id(JNIEnv *env, jbyteArray id);
yr_id Id(JNIEnv *env, jstring id);
std::vector<yr_id> Ids(JNIEnv *env, jbyteArray ids);

// The contents of an Encoder. Heap arrays are copied, not pinned: the core may wait, and would hold up the collector.
class Encoded {
public:
    Encoded(JNIEnv *env, jobject encoder);
    Encoded(const Encoded &) = delete;
    Encoded &operator=(const Encoded &) = delete;

    // Both point into this object, and only one call is possible.
    yr_value Value();
    yr_arguments Arguments();

    // Makes an object of it; a large one is copied from the heap straight to shared memory.
    yr_id Put(yr_session *session);

private:
    void AddJavaForm(yr_value &value);

    JNIEnv *env_;
    jbyteArray array_;                        // null: body_ is in a direct buffer
    jbyteArray javaForm_;                     // may be null
    jbyteArray standIn_ = nullptr;            // may be null
    std::optional<OutgoingNumbers> numbers_;  // instead of the body
    std::string javaFormCopy_, standInCopy_;
    yr_bytes buffers_[2];
    jint offset_;
    uint32_t kind_;
    yr_bytes body_{};
    std::vector<yr_id> ids_;  // those passed by value, then those contained
    size_t byValue_;
    jbyte small_[4096];
    std::unique_ptr<jbyte[]> large_;
};

// A view that ends with its scope.
struct View : yr_view {
    View() : yr_view{} {}
    View(const View &) = delete;
    View &operator=(const View &) = delete;
    ~View() { yr_view_release(this); }
};

// Whether a Decoder is to read this value in place.
bool Shares(JNIEnv *env, jobject decoder, const yr_view &view);

// Hands a view over to such a Decoder.
void Share(JNIEnv *env, jobject decoder, View &view);

// Gives a Decoder a copy of a value.
void Copy(JNIEnv *env, jobject decoder, const yr_view &view);

}  // namespace yr::jni
