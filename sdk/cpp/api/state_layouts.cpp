#include "api/state_layouts.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "api/edition.h"
#include "api/registry.h"

namespace YR::internal {
namespace {

thread_local StateLayouts *activeLayouts = nullptr;

// Splits the text of YR_STATE's arguments. MSGPACK_BASE has commas only inside parentheses.
std::vector<std::string> SplitMembers(std::string_view text) {
    std::vector<std::string> names(1);
    int depth = 0;
    for (const char c : text) {
        depth += (c == '(') - (c == ')');
        if (c == ',' && depth == 0) {
            names.emplace_back();
        } else if (c != ' ') {
            names.back() += c;
        }
    }
    return names;
}

// A msgpack::type_error, which programs may catch, with a reason and the members that lead to it.
struct MemberError : msgpack::type_error {
    MemberError(std::string why, std::string where) : reason(std::move(why)), path(std::move(where)) {
        text = path.empty() ? reason : reason + " in the member " + path;
    }
    const char *what() const noexcept override { return text.c_str(); }

    std::string reason, path, text;
};

template <typename List, typename TypeOfMember>
StateLayouts::Layout LayoutOf(const char *text, const List &members, TypeOfMember typeOf) {
    const std::vector<std::string> names = SplitMembers(text);
    StateLayouts::Layout layout;
    for (const auto &member : members) layout.emplace_back(names.at(layout.size()), typeOf(member)->name());
    return layout;
}

}  // namespace

int stateThreads = 0;

StateLayouts::StateLayouts() : outer_(std::exchange(activeLayouts, this)) {
    __atomic_add_fetch(&stateThreads, 1, __ATOMIC_RELAXED);
}

StateLayouts::StateLayouts(const void *state, size_t size, bool strict) : StateLayouts() {
    strict_ = strict;
    const char *bytes = static_cast<const char *>(state);
    size_t end = 0;
    msgpack::null_visitor skip;
    if (msgpack::parse(bytes, size, end, skip) && end < size)
        PackedInput(bytes + end, size - end).Object().convert(layouts_);
}

StateLayouts::~StateLayouts() {
    __atomic_sub_fetch(&stateThreads, 1, __ATOMIC_RELAXED);
    activeLayouts = outer_;
}

void StateLayouts::AppendTo(PackBuffer &state) const {
    if (!layouts_.empty()) msgpack::pack(state, layouts_);
}

void StateLayouts::Note(const std::type_info &type, const char *names,
                        std::initializer_list<const std::type_info *> types) {
    if (unchanged_.count(type) || layouts_.count(type.name())) return;
    unchanged_.insert(type);
    layouts_[type.name()] = LayoutOf(names, types, [](const std::type_info *member) { return member; });
}

bool StateLayouts::Read(const std::type_info &type, const char *names, std::initializer_list<StateMember> members,
                        const msgpack::object &stored, ConvertMember convert, void *object) {
    if (unchanged_.count(type) || stored.type != msgpack::type::ARRAY) return false;
    const msgpack::object_array &values = stored.via.array;
    const auto earlier = layouts_.find(type.name());
    if (earlier == layouts_.end() || earlier->second.size() != values.size) {
        if (!strict_ || values.size <= members.size()) return false;
        throw std::runtime_error(TypeName(type) + " was saved with more members, and without their names; keep them " +
                                 "until it has been saved again");
    }
    const Layout now = LayoutOf(names, members, [](const StateMember &member) { return member.type; });
    if (now == earlier->second) {
        unchanged_.insert(type);
        return false;
    }
    std::vector<size_t> homeless;
    for (size_t i = 0; i < values.size; i++) {
        const size_t place = std::find(now.begin(), now.end(), earlier->second[i]) - now.begin();
        if (place == now.size()) {
            homeless.push_back(i);
        } else {
            members.begin()[place].read(values.ptr[i], members.begin()[place].address);
        }
    }
    for (const size_t i : homeless) {
        const std::string &name = earlier->second[i].first;
        if (convert(object, name, values.ptr[i])) continue;
        throw std::runtime_error("the member " + name + " of " + TypeName(type) +
                                 " was removed or has another type; read it in a public "
                                 "bool YrConvert(const std::string &member, const msgpack::object &value)");
    }
    return true;
}

void NoteMembers(const std::type_info &type, const char *names, std::initializer_list<const std::type_info *> types) {
    if (activeLayouts) activeLayouts->Note(type, names, types);
}

bool ReadMembers(const std::type_info &type, const char *names, std::initializer_list<StateMember> members,
                 const msgpack::object &stored, ConvertMember convert, void *object) {
    return activeLayouts && activeLayouts->Read(type, names, members, stored, convert, object);
}

void FailMember(const char *names, size_t position, const msgpack::type_error &cause) {
    const std::vector<std::string> all = SplitMembers(names);
    const std::string name =
        position < all.size() ? all[position] : std::to_string(position);  // a macro can be several
    const auto *inner = dynamic_cast<const MemberError *>(&cause);
    if (!inner) throw MemberError(cause.what(), name);
    throw MemberError(inner->reason, inner->path.empty() ? name : name + "." + inner->path);
}

void MeetExtraMembers(const std::type_info &type, size_t stored, size_t declared) {
    const std::string what = "the value has " + std::to_string(stored) + " members, and " + TypeName(type) + " has " +
                             std::to_string(declared);
    if (EditionHas(edition::kCppMembers)) throw MemberError(what, "");
    NoticeOldRule(edition::kCppMembers, what.c_str());
}

void CheckFloats(const msgpack::object &value) {
    if (value.type == msgpack::type::ARRAY) {
        std::for_each(value.via.array.ptr, value.via.array.ptr + value.via.array.size, CheckFloats);
    } else if (value.type == msgpack::type::MAP) {
        for (uint32_t i = 0; i < value.via.map.size; i++) CheckFloats(value.via.map.ptr[i].val);
    } else if (value.type == msgpack::type::FLOAT64 && std::isfinite(value.via.f64) &&
               std::isinf(static_cast<float>(value.via.f64))) {
        throw MemberError("a number is too large for a float", "");
    }
}

}  // namespace YR::internal
