// Functions that give their results one after the other.
//
//     YR::Generator<int> Count(int n) {
//         return YR::Generator<int>([n](auto &yield) {
//             for (int i = 0; i < n && yield(i); ++i) {}
//         });
//     }
//     YR_INVOKE(Count)
//
//     for (int i : YR::Function(Count).Items(3)) std::cout << i;
#pragma once

#include <functional>
#include <iterator>

#include "yr/api/runtime.h"

namespace YR {
namespace internal {

class Call;
/// A running generator. Its last owner closes it.
struct ItemSource;
using Source = std::shared_ptr<ItemSource>;
using GiveItem = std::function<bool(const Output &item)>;

// These are weak, so that a worker with an older libyr-api can say what it lacks.
__attribute__((weak)) void RunGenerator(Call &call, const std::function<void(const GiveItem &)> &body);
__attribute__((weak)) Source FunctionItems(const FuncMeta &meta, const SharedOptions &options, uint32_t window,
                                           const Arguments &args);
__attribute__((weak)) Source MemberItems(const std::string &instance, const std::string &method,
                                         const SharedOptions &options, uint32_t window, const Arguments &args);
__attribute__((weak)) std::shared_ptr<void> NextItem(ItemSource &source, int timeoutSec, Decoder decode);
__attribute__((weak)) void CloseItems(ItemSource &source);

inline void CheckGenerators(bool local) {
    if (local) throw Exception::IncorrectFunctionUsageException("local mode does not support generators");
    if (!&RunGenerator)
        throw Exception::IncorrectFunctionUsageException("generators need the C++ SDK of yr 0.5; upgrade this node");
}

}  // namespace internal

/// What a generator function returns. The body runs after that function has returned, so it must capture by value.
template <typename T>
class Generator {
public:
    /// Sends an item, and waits while the caller is a window behind. False: the caller wants no more.
    using Yield = std::function<bool(const T &item)>;

    explicit Generator(std::function<void(const Yield &yield)> body) : body_(std::move(body)) {}

    /// Runs the body in this thread.
    void Run(const Yield &yield) const { body_(yield); }

private:
    std::function<void(const Yield &)> body_;
};

/// The items of one call of a generator, in any language. Copies share the call, and the last one closes it.
template <typename T>
class Items {
public:
    class Iterator {
    public:
        using iterator_category = std::input_iterator_tag;
        using value_type = T;
        using difference_type = std::ptrdiff_t;
        using pointer = T *;
        using reference = T &;

        Iterator() = default;
        explicit Iterator(const Items *items) : items_(items), item_(items->Next()) {}

        T &operator*() const { return *item_; }
        T *operator->() const { return item_.get(); }
        Iterator &operator++() { return *this = Iterator(items_); }
        Iterator operator++(int) { return std::exchange(*this, Iterator(items_)); }
        bool operator==(const Iterator &other) const { return item_ == other.item_; }
        bool operator!=(const Iterator &other) const { return item_ != other.item_; }

    private:
        const Items *items_ = nullptr;
        std::shared_ptr<T> item_;  // null at the end
    };

    explicit Items(internal::Source source) : source_(std::move(source)) {}

    /// Waits for the next item; null after the last one. Throws the generator's error after the items before it, and
    /// 4005 if no item is made in time.
    std::shared_ptr<T> Next(int timeoutSec = NO_TIMEOUT) const {
        return std::static_pointer_cast<T>(internal::NextItem(*source_, timeoutSec, &internal::Decode<T>));
    }

    /// Drops the remaining items, and stops the generator at its next one.
    void Close() const { internal::CloseItems(*source_); }

    Iterator begin() const { return Iterator(this); }
    Iterator end() const { return {}; }

private:
    internal::Source source_;
};

namespace internal {

/// The Items of a function that returns R. For a call by name, R is the type of an item.
template <typename R>
struct ItemsOf {
    using Type = Items<R>;
};
template <typename T>
struct ItemsOf<Generator<T>> : ItemsOf<T> {};

}  // namespace internal
}  // namespace YR
