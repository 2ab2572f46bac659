// Gives bytes to every decoder that reads what a node sends: the target of fuzzing.
#pragma once

#include "core/envelope.h"
#include "core/json.h"
#include "core/proto.h"

namespace yr::core::lab {

// Aborts unless the part lies within the whole.
inline void CheckWithin(Bytes part, Bytes whole) {
    const size_t offset = reinterpret_cast<uintptr_t>(part.data()) - reinterpret_cast<uintptr_t>(whole.data());
    if (!part.empty() && (offset > whole.size() || part.size() > whole.size() - offset)) std::abort();
}

inline void DecodeValue(const Value &value, Bytes whole) {
    CheckWithin(value.data, whole);
    CheckWithin(value.contains, whole);
    if (value.serialized) PythonException(value.data);
    if (value.kind != Value::kInline || value.data.size() < kHeaderSize) return;
    const yr_view view = OpenEnvelope(value.data);
    CheckWithin(Of(yr_bytes{view.data, view.size}), whole);
    for (uint32_t i = 0; i < view.nbuffers; i++) CheckWithin(Of(yr_view_buffer(&view, i)), whole);
}

inline void DecodeBody(const Frame &frame) {
    Reader in(frame.body);
    if (frame.type == kTask) {
        TaskFrame task;
        ReadTask(frame.body, task);
        CheckWithin(task.method, frame.body);
        CheckWithin(task.tail.trace, frame.body);
        task.values.push_back(Value::Inline(task.args));
        for (const Value &value : task.values) DecodeValue(value, frame.body);
    } else if (frame.type == kResult || frame.type == kObject) {
        in.Take(sizeof(Id) + (frame.type == kResult ? 4 : 0));
        DecodeValue(in.ReadValue(), frame.body);
    } else if (frame.type == kFreed) {
        ReadFreed(frame.body);
    } else if (frame.type == kEvict) {
        ReadIds(frame.body);
    } else {
        const ProtoReader message(frame.body);
        for (uint32_t field = 1; field < 16; field++) CheckWithin(message.Text(field), frame.body);
    }
}

// Whether the bytes were accepted. Any error but YR_MALFORMED escapes.
inline bool Decode(Bytes bytes) try {
    for (Frame frame; NextFrame(bytes, frame);) DecodeBody(frame);
    return bytes.empty();
} catch (const Error &e) {
    if (e.code != YR_MALFORMED) throw;
    return false;
}

}  // namespace yr::core::lab
