// Keeps the objects inside a value until the daemon has read the value's frame. If the daemon crashes before that,
// only this process can tell the next daemon their values.
#pragma once

#include "core/session.h"

namespace yr::core {

// Call it under the session's lock, after the frame has been queued.
void KeepUntilRead(Session &session, const Value &value);

}  // namespace yr::core
