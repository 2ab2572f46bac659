#include <cxxabi.h>

#include <algorithm>

#include "api/cluster.h"
#include "api/errors.h"
#include "api/values.h"
#include "yr/core/plain.h"

thread_local std::unordered_set<std::string> localNestedObjList;

namespace YR::internal {
namespace {

constexpr size_t kMaxDepth = 512;

thread_local std::vector<Ref> *collecting = nullptr;

// Whether localNestedObjList has ids of ours. Looking at the list itself would construct it in every thread, and
// static destructors that make calls would find it destroyed.
thread_local bool listed = false;
thread_local bool listDestroyed = false;

void List(const std::string &id) {
    struct Watch {
        ~Watch() {
            listed = false;
            listDestroyed = true;
        }
    };
    if (listDestroyed) return;
    localNestedObjList.insert(id);
    listed = true;
    thread_local Watch watch;  // constructed after the list, so destroyed before it
}

void ClearList() {
    if (std::exchange(listed, false)) localNestedObjList.clear();
}

// Returns the type name that all SDKs use in messages.
const char *KindName(const msgpack::object &value) {
    switch (value.type) {
        case msgpack::type::NIL:
            return "nil";
        case msgpack::type::BOOLEAN:
            return "bool";
        case msgpack::type::POSITIVE_INTEGER:
        case msgpack::type::NEGATIVE_INTEGER:
            return "int";
        case msgpack::type::FLOAT32:
        case msgpack::type::FLOAT64:
            return "float";
        case msgpack::type::STR:
            return "str";
        case msgpack::type::BIN:
            return "bytes";
        case msgpack::type::ARRAY:
            return "list";
        case msgpack::type::MAP:
            return "map";
        default:
            return IsReference(value) ? "reference" : "time";
    }
}

uint32_t PackedSize(size_t size) {
    if (size > UINT32_MAX)
        throw Exception(YR_INVALID, "a string or vector must be below 4 GiB; use YR::Buffer for more");
    return static_cast<uint32_t>(size);
}

}  // namespace

std::string TypeName(const std::type_info &type) {
    if (type == typeid(std::string)) return "std::string";
    const std::unique_ptr<char, void (*)(void *)> name(abi::__cxa_demangle(type.name(), nullptr, nullptr, nullptr),
                                                       std::free);
    return name ? name.get() : type.name();
}

msgpack::object Unpack(msgpack::zone &zone, const void *data, size_t size) {
    ClearList();
    const auto inPlace = [](msgpack::type::object_type, size_t, void *) { return true; };
    // Nothing has more elements than the value has bytes, so a damaged length cannot ask for all memory.
    const msgpack::unpack_limit limit(size, size, size, size, size, kMaxDepth);
    return msgpack::unpack(zone, static_cast<const char *>(data), size, inPlace, nullptr, limit);
}

Buffer Input::Bytes() { return Object().as<Buffer>(); }

void Input::Mismatch(const std::type_info &wanted, const std::exception &cause) {
    const bool parsed = dynamic_cast<const std::bad_cast *>(&cause) != nullptr;
    throw Exception::DeserializeException(
        std::string("failed to deserialize input argument whose type=") + wanted.name() +
        " and len=" + std::to_string(Size()) + ", original exception message: " + cause.what() + " (" + Where() +
        "expected " + TypeName(wanted) + (parsed ? std::string(", got ") + KindName(Object()) : "") + ")");
}

template <>
Buffer Read<Buffer>(Input &input) {
    try {
        return input.Bytes();
    } catch (const std::exception &cause) {
        input.Mismatch(typeid(Buffer), cause);
    }
}

PackedInput::PackedInput(const void *data, size_t size)
    : data_(data), size_(size), zone_(std::clamp<size_t>(size, 256, MSGPACK_ZONE_CHUNK_SIZE)) {}

const msgpack::object &PackedInput::Object() {
    if (object_.is_nil()) object_ = Unpack(zone_, data_, size_);
    return object_;
}

const msgpack::object &ViewInput::Object() {
    if (packed_) return packed_->Object();
    if (view_.kind == YR_KIND_MSGPACK) return packed_.emplace(view_.data, view_.size).Object();
    if (view_.kind != YR_KIND_PICKLE) {
        bin_.type = msgpack::type::BIN;
        bin_.via.bin = {PackedSize(view_.size), static_cast<const char *>(view_.data)};
        return bin_;
    }
    std::free(converted_);
    size_t size = 0;
    if (yr_plain_msgpack(view_.whole.data, view_.whole.size, &converted_, &size) != YR_OK) {
        throw std::runtime_error(converted_ ? std::string(converted_, size) : "out of memory");
    }
    return packed_.emplace(converted_, size).Object();
}

Buffer ViewInput::Bytes() {
    const auto view = Keep();
    const void *bytes = view->data;
    size_t size = view->size;
    if (view->kind == YR_KIND_BYTES || yr_plain_bytes(view->whole.data, view->whole.size, &bytes, &size))
        return {bytes, size, view};
    return Input::Bytes();
}

std::shared_ptr<const yr_view> ViewInput::Own(const yr_view &view) {
    return std::shared_ptr<yr_view>(new yr_view(view), [](yr_view *owned) {
        yr_view_release(owned);
        delete owned;
    });
}

NestedScope::NestedScope(std::vector<Ref> &nested) : outer_(std::exchange(collecting, &nested)) { ClearList(); }

NestedScope::~NestedScope() { collecting = outer_; }

void Nest(const Ref &ref) {
    if (ref->local && !IsLocalMode()) throw Exception(YR_INVALID, "cannot serialize local object ref");
    if (collecting) collecting->push_back(ref);
    List(ref->id);
}

Ref ReadReference(const msgpack::object &in) {
    if (in.is_nil()) return nullptr;
    const bool wrapped = in.type == msgpack::type::ARRAY && in.via.array.size == 1;
    const std::string id = IsReference(in) ? std::string(in.via.ext.data(), in.via.ext.size)
                                           : (wrapped ? in.via.array.ptr[0] : in).as<std::string>();
    List(id);
    return Refer(id, false);
}

Output::Output(const std::string &text) : borrowed(text.data(), text.size(), nullptr) {
    msgpack::packer<PackBuffer>(packed).pack_str(PackedSize(text.size()));
}

Output::Output(const std::vector<char> &bytes) : borrowed(bytes.data(), bytes.size(), nullptr) {
    msgpack::packer<PackBuffer>(packed).pack_bin(PackedSize(bytes.size()));
}

Output::Output(const std::vector<unsigned char> &bytes) : borrowed(bytes.data(), bytes.size(), nullptr) {
    msgpack::packer<PackBuffer>(packed).pack_bin(PackedSize(bytes.size()));
}

Output::Output(const Buffer &buffer) : borrowed(buffer.ImmutableData(), buffer.GetSize(), nullptr), raw(true) {
    if (!buffer.ImmutableData() && buffer.GetSize() != 0) throw Exception(YR_INVALID, "Put val is nullptr");
}

void Arguments::Add(const Buffer &buffer) {
    if (buffer.GetSize() == 0) {
        msgpack::pack(packed, buffer);
    } else {
        AddReference(PutObject(Output(buffer)));
    }
}

void Arguments::AddReference(const Ref &ref) {
    const yr_id id = IdOf(ref);
    msgpack::packer<PackBuffer>(packed).pack_ext(YR_ID_SIZE, REFERENCE_EXTENSION).pack_ext_body(id.text, YR_ID_SIZE);
    byValue.push_back(ref);
}

OutputValue::OutputValue(const Output &output)
    : parts_{{output.packed.data(), output.packed.size()},
             {output.borrowed.ImmutableData(), output.borrowed.GetSize()}},
      contains_(IdsOf(output.nested)) {
    value_.kind = output.raw ? YR_KIND_VIEW : YR_KIND_MSGPACK;
    if (output.raw && output.packed.size() != 0) value_.kind = YR_KIND_NUMBERS;
    value_.parts = parts_;
    value_.nparts = parts_[1].size == 0 ? 1 : 2;
    value_.contains = contains_.data();
    value_.ncontains = contains_.size();
}

ArgumentsValue::ArgumentsValue(const Arguments &args)
    : part_{args.packed.data(), args.packed.size()}, byValue_(IdsOf(args.byValue)), contains_(IdsOf(args.nested)) {
    arguments_.value.kind = YR_KIND_MSGPACK;
    arguments_.value.parts = &part_;
    arguments_.value.nparts = 1;
    arguments_.value.contains = contains_.data();
    arguments_.value.ncontains = contains_.size();
    arguments_.by_value = byValue_.data();
    arguments_.nby_value = byValue_.size();
}

}  // namespace YR::internal
