// References to values that exist, or will when a call has ended.
#pragma once

#include <memory>
#include <string>
#include <unordered_set>
#include <vector>

#include "yr/api/serdes.h"

/// The ids of the references in the value that this thread packed or unpacked last.
extern thread_local std::unordered_set<std::string> localNestedObjList;

namespace YR {
namespace internal {

/// What the copies of an ObjectRef share. Its object lives at least as long.
struct Reference {
    const std::string id;
    const bool local;
};

using Ref = std::shared_ptr<Reference>;

/// MessagePack's extension type for a reference.
const int8_t REFERENCE_EXTENSION = 1;

/// Null for an empty id.
Ref Refer(const std::string &id, bool local);

/// Notes that the value being packed has this reference. Throws 1001 for a local one.
void Nest(const Ref &ref);

/// Reads the extension, [id], id or nil.
Ref ReadReference(const msgpack::object &in);

bool HasRepeat(const std::vector<Ref> &refs);

}  // namespace internal

/// Keeps its object alive, in whatever process it is. Cheap to copy, and may be destroyed after Finalize.
template <typename T>
class ObjectRef {
public:
    ObjectRef() = default;
    /// Refers to an object that another reference has kept alive so far. The new reference is always counted.
    ObjectRef(const std::string &id, bool /*needIncre*/ = true, bool isLocal = false)
        : ref_(internal::Refer(id, isLocal)) {}
    explicit ObjectRef(internal::Ref ref) : ref_(std::move(ref)) {}

    /// 20 characters; empty if it refers to nothing.
    std::string ID() const { return ref_ ? ref_->id : std::string(); }
    /// Whether the object is in this process only: from local mode or InvokeOptions::alwaysLocalMode.
    bool IsLocal() const { return ref_ && ref_->local; }

    const internal::Ref &Untyped() const { return ref_; }

private:
    internal::Ref ref_;
};

namespace internal {

template <typename T>
std::vector<Ref> Untyped(const std::vector<ObjectRef<T>> &objs) {
    std::vector<Ref> refs;
    refs.reserve(objs.size());
    for (const auto &obj : objs) {
        refs.push_back(obj.Untyped());
    }
    return refs;
}

}  // namespace internal

/// Whether two of them refer to the same object.
template <typename T>
bool CheckRepeat(const std::vector<ObjectRef<T>> &objs) {
    return internal::HasRepeat(internal::Untyped(objs));
}

}  // namespace YR

namespace msgpack {
MSGPACK_API_VERSION_NAMESPACE(MSGPACK_DEFAULT_API_NS) {
    namespace adaptor {

    template <typename T>
    struct pack<YR::ObjectRef<T>> {
        template <typename Stream>
        msgpack::packer<Stream> &operator()(msgpack::packer<Stream> &out, const YR::ObjectRef<T> &obj) const {
            const YR::internal::Ref &ref = obj.Untyped();
            if (!ref) {
                return out.pack_nil();
            }
            YR::internal::Nest(ref);
            const auto size = static_cast<uint32_t>(ref->id.size());
            return out.pack_ext(size, YR::internal::REFERENCE_EXTENSION).pack_ext_body(ref->id.data(), size);
        }
    };

    template <typename T>
    struct convert<YR::ObjectRef<T>> {
        const msgpack::object &operator()(const msgpack::object &in, YR::ObjectRef<T> &obj) const {
            obj = YR::ObjectRef<T>(YR::internal::ReadReference(in));
            return in;
        }
    };

    }  // namespace adaptor
}
}  // namespace msgpack
