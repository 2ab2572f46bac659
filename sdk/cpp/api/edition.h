// The edition of the running job, which also applies in local mode. lifecycle.cpp keeps it.
#pragma once

#include "core/edition.h"

namespace YR::internal {

namespace edition = yr::core::edition;

bool EditionHas(const edition::Rule &rule);

// Says once that the program has met a rule's old default. Without `what`, the rule's own text is used.
void NoticeOldRule(const edition::Rule &rule, const char *what = nullptr);

}  // namespace YR::internal

// What YR::SetEdition has named, or "". libdatasystem.so looks for it, because it has its own copy of the core.
extern "C" const char *yr_program_edition();
