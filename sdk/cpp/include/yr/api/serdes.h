// Values as MessagePack. Only the step between a type and a msgpack::object is a template; parsing is the library's.
#pragma once

#include <cstring>
#include <memory>
#include <string>
#include <typeinfo>

#include <msgpack.hpp>

#include "yr/api/buffer.h"
#include "yr/api/exception.h"
#include "yr/api/numbers.h"
#include "yr/api/state_members.h"

namespace YR {
namespace internal {

/// What values are packed into. It is a type of its own for the sake of pack_double below.
class PackBuffer : public msgpack::sbuffer {
public:
    PackBuffer() : msgpack::sbuffer(256) {}

    template <typename Bits, typename Float>
    void WriteFloat(unsigned char tag, Float value) {
        Bits bits;
        std::memcpy(&bits, &value, sizeof bits);
        char bytes[1 + sizeof bits] = {static_cast<char>(tag)};
        for (size_t i = sizeof bits; i > 0; --i, bits >>= 8) {
            bytes[i] = static_cast<char>(bits);
        }
        write(bytes, sizeof bytes);
    }
};

}  // namespace internal
}  // namespace YR

namespace msgpack {

using namespace YR;  // existing adaptors name our types without their namespace

// Some versions of msgpack-c write 2.0 as the integer 2, which changes its type in Python and drops the sign of -0.0.
namespace v1 {

template <>
inline packer<YR::internal::PackBuffer> &packer<YR::internal::PackBuffer>::pack_double(double d) {
    m_stream.WriteFloat<uint64_t>(0xcb, d);
    return *this;
}

template <>
inline packer<YR::internal::PackBuffer> &packer<YR::internal::PackBuffer>::pack_float(float d) {
    m_stream.WriteFloat<uint32_t>(0xca, d);
    return *this;
}

}  // namespace v1

MSGPACK_API_VERSION_NAMESPACE(MSGPACK_DEFAULT_API_NS) {
    namespace adaptor {

    /// A Buffer inside another value is a bin, and is copied.
    template <>
    struct pack<YR::Buffer> {
        template <typename Stream>
        msgpack::packer<Stream> &operator()(msgpack::packer<Stream> &out, const YR::Buffer &buffer) const {
            const uint32_t size = checked_get_container_size(buffer.GetSize());
            out.pack_bin(size);
            return size == 0 ? out : out.pack_bin_body(static_cast<const char *>(buffer.ImmutableData()), size);
        }
    };

    template <>
    struct convert<YR::Buffer> {
        const msgpack::object &operator()(const msgpack::object &in, YR::Buffer &buffer) const {
            auto bytes = std::make_shared<std::string>(in.as<std::string>());
            buffer = YR::Buffer(bytes->data(), bytes->size(), bytes);
            return in;
        }
    };

    }  // namespace adaptor
}
}  // namespace msgpack

namespace YR {
namespace internal {

/// A value that has arrived: an argument, a result or an object.
class Input {
public:
    /// Valid as long as this Input.
    virtual const msgpack::object &Object() = 0;
    /// The bytes of a buffer or an array, in place if they can be.
    virtual Buffer Bytes();
    /// Of the serialised value.
    virtual size_t Size() const = 0;
    /// For messages: "argument 2: ", or nothing.
    virtual std::string Where() const { return {}; }

    /// Throws 4003, which names the expected and the actual type.
    [[noreturn]] void Mismatch(const std::type_info &wanted, const std::exception &cause);

protected:
    ~Input() = default;
};

/// Parses one value, whose strings stay where they are. Throws what msgpack-c throws.
msgpack::object Unpack(msgpack::zone &zone, const void *data, size_t size);

/// MessagePack in memory that outlives it.
class PackedInput final : public Input {
public:
    PackedInput(const void *data, size_t size);
    const msgpack::object &Object() override;
    size_t Size() const override { return size_; }

private:
    const void *data_;
    size_t size_;
    msgpack::zone zone_;
    msgpack::object object_;
};

template <typename T>
T Convert(Input &input, std::false_type /*numbers*/) {
    CheckFloatsOf<T>(input.Object());
    return input.Object().as<T>();
}

template <typename T>
T Convert(Input &input, std::true_type /*numbers*/) {
    T numbers;
    if (!&ReadNumbers || !ReadNumbers(input, NumberSink(numbers))) {
        CheckFloatsOf<T>(input.Object());
        input.Object().convert(numbers);
    }
    return numbers;
}

/// Throws 4003 if the value is not a T.
template <typename T>
T Read(Input &input) {
    try {
        return internal::Convert<T>(input, IsNumbers<T>());
    } catch (const std::exception &cause) {
        input.Mismatch(typeid(T), cause);
    }
}

template <>
Buffer Read<Buffer>(Input &input);

template <typename T>
msgpack::sbuffer Serialize(const T &value) {
    PackBuffer buffer;
    msgpack::pack(buffer, value);
    return msgpack::sbuffer(std::move(buffer));
}

template <typename T>
T Deserialize(const void *data, size_t size) {
    PackedInput input(data, size);
    return Read<T>(input);
}

template <typename T>
T Deserialize(const msgpack::sbuffer &data) {
    return Deserialize<T>(data.data(), data.size());
}

template <typename T>
T Deserialize(const std::shared_ptr<Buffer> data) {
    return data ? Deserialize<T>(data->ImmutableData(), data->GetSize()) : Deserialize<T>(nullptr, 0);
}

}  // namespace internal
}  // namespace YR
