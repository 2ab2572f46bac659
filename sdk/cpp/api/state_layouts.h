// The names and types of the members in a saved state. They follow the state's MessagePack as a second value, which
// older workers ignore.
#pragma once

#include <map>
#include <typeindex>
#include <unordered_set>

#include "yr/api/serdes.h"
#include "yr/api/state_members.h"

namespace YR::internal {

/// While it lives, the classes with YR_STATE that this thread packs or unpacks use it.
class StateLayouts {
public:
    /// A name and a mangled type for each member.
    using Layout = std::vector<std::pair<std::string, std::string>>;

    /// For saving.
    StateLayouts();
    /// For loading. With `strict`, a state without names must not have more members than its class.
    StateLayouts(const void *state, size_t size, bool strict);
    ~StateLayouts();
    StateLayouts(const StateLayouts &) = delete;

    void AppendTo(PackBuffer &state) const;

    void Note(const std::type_info &type, const char *names, std::initializer_list<const std::type_info *> types);
    bool Read(const std::type_info &type, const char *names, std::initializer_list<StateMember> members,
              const msgpack::object &stored, ConvertMember convert, void *object);

private:
    std::map<std::string, Layout> layouts_;          // by the mangled names of their classes
    std::unordered_set<std::type_index> unchanged_;  // classes that were noted, or found to be as they were stored
    bool strict_ = false;
    StateLayouts *outer_;  // a member's adaptor may save or load, too
};

}  // namespace YR::internal
