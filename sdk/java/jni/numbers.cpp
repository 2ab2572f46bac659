#include "numbers.h"

#include <future>

#include "../../cpp/core/numbers.h"

namespace yr::jni {
namespace {

enum { kDoubles = 1, kFloats, kLongs, kInts, kShorts };
constexpr uint8_t kElementTags[] = {0, 0xcb, 0xca, 0xd3, 0xd2, 0xd1};  // MessagePack's, by type
constexpr uint8_t kArray16 = 0xdc, kArray32 = 0xdd;

jarray NewArray(JNIEnv *env, jbyte type, jsize count) {
    if (type == kDoubles) return env->NewDoubleArray(count);
    if (type == kFloats) return env->NewFloatArray(count);
    if (type == kLongs) return env->NewLongArray(count);
    if (type == kInts) return env->NewIntArray(count);
    return env->NewShortArray(count);
}

// A second thread, if one can be started, takes half of a large array.
bool Unpack(uint8_t tag, const char *packed, size_t count, char *numbers) noexcept {
    constexpr size_t kLeastSplit = 16 << 20;
    const size_t width = core::NumberWidth(tag), half = count / 2;
    if (count * width < kLeastSplit) return core::UnpackNumbers(tag, packed, count, numbers);
    auto first = std::async(core::UnpackNumbers, tag, packed, half, numbers);
    const bool second = core::UnpackNumbers(tag, packed + half * (1 + width), count - half, numbers + half * width);
    return first.get() && second;
}

}  // namespace

OutgoingNumbers::OutgoingNumbers(JNIEnv *env, jarray array, jbyte type) : env_(env), array_(array) {
    movable_.context = this;
    movable_.pin = [](void *context) {
        auto *self = static_cast<OutgoingNumbers *>(context);
        return self->env_->GetPrimitiveArrayCritical(self->array_, nullptr);
    };
    movable_.unpin = [](void *context, void *address) {
        auto *self = static_cast<OutgoingNumbers *>(context);
        self->env_->ReleasePrimitiveArrayCritical(self->array_, address, JNI_ABORT);
    };
    parts[0] = {&kElementTags[type], 1};
    parts[1] = {nullptr, env->GetArrayLength(array) * core::NumberWidth(kElementTags[type])};
    parts[2] = {&movable_, sizeof movable_};
}

jarray ReadNumbers(JNIEnv *env, yr_bytes packed, jbyte type) {
    const auto *bytes = static_cast<const uint8_t *>(packed.data);
    if (type < kDoubles || type > kShorts || packed.size <= 5) return nullptr;
    if (bytes[0] != kArray16 && bytes[0] != kArray32) return nullptr;
    const size_t head = bytes[0] == kArray16 ? 3 : 5;
    size_t count = 0;
    for (size_t i = 1; i < head; i++) count = count << 8 | bytes[i];
    const uint8_t tag = kElementTags[type];
    if (bytes[head] != tag || packed.size != head + count * (1 + core::NumberWidth(tag))) return nullptr;

    jarray array = Made(NewArray(env, type, Length(env, count)));
    auto *numbers = static_cast<char *>(Made(env->GetPrimitiveArrayCritical(array, nullptr)));
    const bool uniform = Unpack(tag, static_cast<const char *>(packed.data) + head, count, numbers);
    env->ReleasePrimitiveArrayCritical(array, numbers, 0);
    return uniform ? array : nullptr;
}

}  // namespace yr::jni
