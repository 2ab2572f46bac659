#include "core/edition.h"

#include <algorithm>
#include <atomic>
#include <cstdio>

#include "core/config.h"
#include "core/fields.h"
#include "core/session.h"
#include "yr/core/local.h"
#include "yr/core/session.h"

namespace yr::core::edition {
namespace {

// Counts from the oldest edition. An unknown edition comes after all known ones.
size_t Position(Bytes edition) {
    return edition.empty() ? 0 : std::find(std::begin(kEditions), std::end(kEditions), edition) - kEditions;
}

const Rule &Named(Bytes name) {
    for (const Rule &rule : kRules) {
        if (name == rule.name) return rule;
    }
    throw Error(YR_INVALID, "no edition has the rule \"" + std::string(name) + "\"");
}

}  // namespace

std::string Resolve(Bytes named) {
    const std::string variable = Env("YR_EDITION");
    const std::string name(named.empty() ? Trim(variable) : named);
    if (Position(name) < std::size(kEditions)) return name;
    std::string text =
        "edition \"" + name + "\"" + (named.empty() ? " in YR_EDITION" : "") + " is unknown; name one of ";
    for (const char *known : kEditions) text += std::string(known) + ", ";
    throw Error(YR_INVALID, text + "or upgrade yr");
}

bool IsOldest(Bytes edition) { return Position(edition) == 0; }

bool Has(Bytes edition, const Rule &rule) { return Position(edition) >= Position(rule.since); }

std::string Advice(const Rule &rule) {
    return std::string("In edition ") + rule.since + ", " + rule.newDefault + " (rule " + rule.name +
           "; see `yr edition`)";
}

bool Report(Session *session, const Rule &rule) {
    static std::atomic<bool> met[std::size(kRules)];
    if (met[&Named(rule.name) - kRules].exchange(true)) return false;
    if (!session || session->welcome().edition.empty()) return true;
    Lock lock = session->EnterAnyway();
    if (session->ended()) return true;
    session->out().Begin(kMeasure).Append(ProtoWriter().Item(pb::Measures::kOldRules, rule.name).bytes()).End();
    session->Flush(lock);
    return true;
}

}  // namespace yr::core::edition

int yr_edition_has(yr_session *session, const char *rule) {
    using namespace yr::core;
    bool has = false;
    Guard([&] { has = edition::Has(From(session).config().edition, edition::Named(Of(rule))); });
    return has;
}

void yr_edition_notice(yr_session *session, const char *rule, const char *what) {
    using namespace yr::core;
    Guard([&] {
        const edition::Rule &met = edition::Named(Of(rule));
        if (!edition::Report(session ? &From(session) : nullptr, met)) return;
        std::fprintf(stderr, "yr: %s. %s\n", what ? what : met.oldDefault, edition::Advice(met).c_str());
    });
}

yr_code yr_local_edition_has(const char *named, const char *rule, int *has) {
    using namespace yr::core;
    return Guard([&] { Required(has, "has") = edition::Has(edition::Resolve(Of(named)), edition::Named(Of(rule))); });
}
