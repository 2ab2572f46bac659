// Converts large Java arrays of numbers to and from MessagePack in shared memory, in one pass and with no copy between.
// A `type` is the array's tag in JavaForm.java.
#pragma once

#include "bridge.h"
#include "yr/core/movable.h"

namespace yr::jni {

// The parts of a value of YR_KIND_NUMBERS. They point into this object.
class OutgoingNumbers {
public:
    OutgoingNumbers(JNIEnv *env, jarray array, jbyte type);
    OutgoingNumbers(const OutgoingNumbers &) = delete;

    yr_bytes parts[3];

private:
    JNIEnv *env_;
    jarray array_;
    yr_movable movable_;
};

// Returns null unless `type` is an array's, and `packed` has only elements of exactly that width.
jarray ReadNumbers(JNIEnv *env, yr_bytes packed, jbyte type);

}  // namespace yr::jni
