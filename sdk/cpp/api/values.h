// Converts between the templates' Input, Output and Arguments, and the structures of the C interface.
#pragma once

#include <optional>

#include "yr/api/invoke_arg.h"
#include "yr/core/calls.h"

namespace YR::internal {

/// A value of any kind and language, in a view that outlives this.
class ViewInput : public Input {
public:
    explicit ViewInput(const yr_view &view) : view_(view) {}
    virtual ~ViewInput() { std::free(converted_); }

    const msgpack::object &Object() override;
    Buffer Bytes() override;
    size_t Size() const override { return view_.size; }
    const yr_view &view() const { return view_; }

protected:
    /// The same value in a view that lasts as long as the pointer.
    virtual std::shared_ptr<const yr_view> Keep() = 0;
    /// Takes over a view.
    static std::shared_ptr<const yr_view> Own(const yr_view &view);

private:
    const yr_view &view_;
    char *converted_ = nullptr;  // a pickle as MessagePack
    std::optional<PackedInput> packed_;
    msgpack::object bin_;
};

/// Points into an Output, and into itself.
class OutputValue {
public:
    explicit OutputValue(const Output &output);
    OutputValue(const OutputValue &) = delete;
    const yr_value *get() const { return &value_; }

private:
    yr_bytes parts_[2];
    std::vector<yr_id> contains_;
    yr_value value_{};
};

/// Points into Arguments, and into itself.
class ArgumentsValue {
public:
    explicit ArgumentsValue(const Arguments &args);
    ArgumentsValue(const ArgumentsValue &) = delete;
    const yr_arguments *get() const { return &arguments_; }

private:
    yr_bytes part_;
    std::vector<yr_id> byValue_;
    std::vector<yr_id> contains_;
    yr_arguments arguments_{};
};

inline bool IsReference(const msgpack::object &value) {
    return value.type == msgpack::type::EXT && value.via.ext.type() == REFERENCE_EXTENSION;
}

/// As it is written in source.
std::string TypeName(const std::type_info &type);

}  // namespace YR::internal
