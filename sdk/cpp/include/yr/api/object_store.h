// Put, Get, Wait and Cancel. Timeouts are in seconds, and -1 is no limit. Local and other references cannot be mixed.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "yr/api/constant.h"
#include "yr/api/invoke_arg.h"
#include "yr/api/kv_param.h"
#include "yr/api/local_mode_runtime.h"
#include "yr/api/runtime_manager.h"
#include "yr/api/wait_result.h"

namespace YR {

/// Accepted, and without effect: objects never change, and go to disk when memory is short.
struct CreateParam {
    WriteMode writeMode = WriteMode::NONE_L2_CACHE;
    ConsistencyType consistencyType = ConsistencyType::PRAM;
    CacheType cacheType = CacheType::MEMORY;
};

namespace internal {

using Decoder = std::shared_ptr<void> (*)(Input &input);

template <typename T>
std::shared_ptr<void> Decode(Input &input) {
    return std::make_shared<T>(Read<T>(input));
}

void WarnIfDurable(const CreateParam &param);
std::shared_ptr<void> GetObject(const Ref &ref, int timeoutSec, Decoder decode);
std::vector<std::shared_ptr<void>> GetObjects(const std::vector<Ref> &refs, int timeoutSec, bool allowPartial,
                                              Decoder decode);
void WaitObject(const Ref &ref, int timeoutSec);
/// Leaves in `refs` those that are not ready, and returns the others.
std::vector<Ref> WaitObjects(std::vector<Ref> &refs, size_t waitNum, int timeoutSec);
void CancelCalls(const std::vector<Ref> &refs, bool isForce, bool isRecursive);

}  // namespace internal

/// Makes an object of a copy of the value. References in it keep their objects alive as long as it lives.
template <typename T>
ObjectRef<T> Put(const T &val) {
    if (internal::IsLocalMode()) {
        return ObjectRef<T>(internal::GetLocalModeRuntime()->Put(std::make_shared<T>(val)));
    }
    return ObjectRef<T>(internal::PutObject(internal::Output(val)));
}

template <typename T>
ObjectRef<T> Put(const T &val, const CreateParam &param) {
    internal::WarnIfDurable(param);
    return YR::Put(val);
}

/// Waits for the value. It is a copy, except that a Buffer is a view and a local object is shared. Throws the error of
/// the call that was to make it, 4005 after the timeout, or 4003 if it is not a T.
template <typename T>
std::shared_ptr<T> Get(const ObjectRef<T> &obj, int timeout = EDITION_GET_TIMEOUT) {
    return std::static_pointer_cast<T>(internal::GetObject(obj.Untyped(), timeout, &internal::Decode<T>));
}

/// The values in the same order. With allowPartial, failed and late values are null, as long as one value arrives.
template <typename T>
std::vector<std::shared_ptr<T>> Get(const std::vector<ObjectRef<T>> &objs, int timeout = EDITION_GET_TIMEOUT,
                                    bool allowPartial = false) {
    std::vector<std::shared_ptr<T>> values;
    values.reserve(objs.size());
    for (const auto &value :
         internal::GetObjects(internal::Untyped(objs), timeout, allowPartial, &internal::Decode<T>)) {
        values.push_back(std::static_pointer_cast<T>(value));
    }
    return values;
}

template <typename T>
std::vector<std::shared_ptr<T>> Get(const std::vector<std::string> &objIds, int timeoutSec, bool allowPartial) {
    return YR::Get(std::vector<ObjectRef<T>>(objIds.begin(), objIds.end()), timeoutSec, allowPartial);
}

/// Returns when the object is ready or the time, which cannot be 0, is over. Throws the error of a call that failed.
template <typename T>
void Wait(const ObjectRef<T> &obj, int timeoutSec = NO_TIMEOUT) {
    internal::WaitObject(obj.Untyped(), timeoutSec);
}

/// The same for at least waitNum of several different objects; 0 seconds does not block.
template <typename T>
WaitResult<T> Wait(const std::vector<ObjectRef<T>> &objs, std::size_t waitNum, int timeoutSec = NO_TIMEOUT) {
    std::vector<internal::Ref> pending = internal::Untyped(objs);
    const std::vector<internal::Ref> ready = internal::WaitObjects(pending, waitNum, timeoutSec);
    return {std::vector<ObjectRef<T>>(ready.begin(), ready.end()),
            std::vector<ObjectRef<T>>(pending.begin(), pending.end())};
}

/// Makes calls that have not ended fail with 3003. isForce ends a stateless worker that runs nothing else; calls of
/// instances are cancelled only without it. isRecursive cancels the calls that they made too.
template <typename T>
void Cancel(const std::vector<ObjectRef<T>> &objs, bool isForce = true, bool isRecursive = false) {
    internal::CancelCalls(internal::Untyped(objs), isForce, isRecursive);
}

template <typename T>
void Cancel(const ObjectRef<T> &obj, bool isForce = true, bool isRecursive = false) {
    internal::CancelCalls({obj.Untyped()}, isForce, isRecursive);
}

}  // namespace YR
