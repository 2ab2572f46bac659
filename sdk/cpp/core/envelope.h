// "Serialised values" of pkg/wire/PROTOCOL.md: the header, the body and the aligned buffers of a value.
#pragma once

#include "core/wire.h"

namespace yr::core {

class Space;

// Lays a value out. It borrows the value; throws YR_INVALID.
class Envelope {
public:
    // `name` becomes one more buffer: arguments that travel as an object end with its id.
    explicit Envelope(const yr_value &value, const Id *name = nullptr);

    size_t size() const { return size_; }
    size_t body_offset() const { return body_offset_; }
    void WriteTo(char *to) const;
    void WriteTo(Space &space) const;
    // Writes what precedes the body.
    void WriteHead(char *to) const;

private:
    Bytes Buffer(size_t index) const { return index < value_.nbuffers ? Of(value_.buffers[index]) : Of(*name_); }
    size_t NumbersSize() const;
    template <typename Put, typename Fill>
    void WriteRest(const Put &put, const Fill &fill) const;

    const yr_value &value_;
    const Id *name_;
    uint32_t kind_;  // as readers see it
    size_t nbuffers_, body_offset_, body_size_ = 0, size_;
};

// A view of a serialised value, without a hold. Throws YR_MALFORMED.
yr_view OpenEnvelope(Bytes whole);

}  // namespace yr::core
