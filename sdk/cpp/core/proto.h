// The encoding of pkg/wire/control.proto, field by field. A protobuf library would clash with the one that a user's
// program links.
#pragma once

#include <vector>

#include "core/base.h"

namespace yr::core {

// Builds a message. Fields with their default value are left out.
class ProtoWriter {
public:
    ProtoWriter &Int(uint32_t field, int64_t value);
    ProtoWriter &Double(uint32_t field, double value);
    ProtoWriter &Text(uint32_t field, Bytes value) { return value.empty() ? *this : Item(field, value); }
    // Written even if empty: an element of a repeated field, a member of a oneof, a message.
    ProtoWriter &Item(uint32_t field, Bytes value);
    // An entry of a map.
    ProtoWriter &Entry(uint32_t field, Bytes key, Bytes value);
    ProtoWriter &Entry(uint32_t field, Bytes key, double value);

    const std::string &bytes() const { return bytes_; }

private:
    void Varint(uint64_t value);

    std::string bytes_;
};

// A parsed message, which borrows its bytes. A missing field has its default value. Throws YR_MALFORMED.
class ProtoReader {
public:
    explicit ProtoReader(Bytes bytes);
    explicit ProtoReader(std::string &&) = delete;

    int64_t Int(uint32_t field) const { return static_cast<int64_t>(Last(field).number); }
    double Double(uint32_t field) const;
    Bytes Text(uint32_t field) const { return Last(field).bytes; }
    std::vector<Bytes> Items(uint32_t field) const;

private:
    struct Field {
        uint64_t tag = 0, number = 0;
        Bytes bytes;
    };
    Field Last(uint32_t field) const;

    std::vector<Field> fields_;
};

// Throws the error in a Status message, if it has one.
void CheckStatus(Bytes status);

}  // namespace yr::core
