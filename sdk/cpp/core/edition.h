// Editions, which choose the defaults of a program. Code asks for a rule by name, and an explicit option wins.
#pragma once

#include "core/base.h"
#include "core/edition_table.h"

namespace yr::core {
class Session;
}

namespace yr::core::edition {

// Returns the named edition, or else that of $YR_EDITION, or else "". Throws YR_INVALID for an unknown edition.
std::string Resolve(Bytes named);

// Whether an edition has only the defaults that a program gets without naming one.
bool IsOldest(Bytes edition);

// Whether an edition has a rule's new default.
bool Has(Bytes edition, const Rule &rule);

// The sentence that follows a warning about a rule's old default.
std::string Advice(const Rule &rule);

// Tells the node that the program has met a rule's old default, and returns whether this is the process's first time.
// It takes the lock of the session, which may be null.
bool Report(Session *session, const Rule &rule);

}  // namespace yr::core::edition
