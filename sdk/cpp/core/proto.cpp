#include "core/proto.h"

#include "core/fields.h"
#include "core/wire.h"

namespace yr::core {
namespace {

enum Encoding { kVarint = 0, kFixed64 = 1, kDelimited = 2, kFixed32 = 5 };

uint64_t ReadVarint(Reader &in) {
    uint64_t value = 0;
    for (int shift = 0; shift < 64; shift += 7) {
        uint64_t byte = in.U8();
        value |= (byte & 127) << shift;
        if (byte < 128) return value;
    }
    Malformed("a number has more than 64 bits");
}

}  // namespace

void ProtoWriter::Varint(uint64_t value) {
    for (; value >= 128; value >>= 7) bytes_ += static_cast<char>(value | 128);
    bytes_ += static_cast<char>(value);
}

ProtoWriter &ProtoWriter::Int(uint32_t field, int64_t value) {
    if (value == 0) return *this;
    Varint(field << 3 | kVarint);
    Varint(value);
    return *this;
}

ProtoWriter &ProtoWriter::Double(uint32_t field, double value) {
    if (value == 0) return *this;
    Varint(field << 3 | kFixed64);
    bytes_.append(reinterpret_cast<const char *>(&value), sizeof value);
    return *this;
}

ProtoWriter &ProtoWriter::Item(uint32_t field, Bytes value) {
    Varint(field << 3 | kDelimited);
    Varint(value.size());
    bytes_ += value;
    return *this;
}

ProtoWriter &ProtoWriter::Entry(uint32_t field, Bytes key, Bytes value) {
    return Item(field, ProtoWriter().Item(1, key).Item(2, value).bytes());
}

ProtoWriter &ProtoWriter::Entry(uint32_t field, Bytes key, double value) {
    return Item(field, ProtoWriter().Item(1, key).Double(2, value).bytes());
}

ProtoReader::ProtoReader(Bytes bytes) {
    for (Reader in(bytes); !in.rest().empty();) {
        uint64_t key = ReadVarint(in);
        Field &field = fields_.emplace_back();
        field.tag = key >> 3;
        switch (key & 7) {
            case kVarint:
                field.number = ReadVarint(in);
                break;
            case kFixed64:
                field.number = in.U64();
                break;
            case kDelimited:
                field.bytes = in.Take(ReadVarint(in));
                break;
            case kFixed32:
                field.number = in.U32();
                break;
            default:
                Malformed("a field has an unknown encoding");
        }
    }
}

ProtoReader::Field ProtoReader::Last(uint32_t field) const {
    for (auto it = fields_.rbegin(); it != fields_.rend(); ++it) {
        if (it->tag == field) return *it;
    }
    return {};
}

double ProtoReader::Double(uint32_t field) const {
    uint64_t bits = Last(field).number;
    double value;
    std::memcpy(&value, &bits, sizeof value);
    return value;
}

std::vector<Bytes> ProtoReader::Items(uint32_t field) const {
    std::vector<Bytes> items;
    for (const Field &one : fields_) {
        if (one.tag == field) items.push_back(one.bytes);
    }
    return items;
}

void CheckStatus(Bytes status) {
    ProtoReader message(status);
    if (auto code = static_cast<yr_code>(message.Int(pb::Status::kCode)))
        throw Error(code, std::string(message.Text(pb::Status::kMessage)));
}

}  // namespace yr::core
