// Uploads a program's code, so that its workers run this build on every node.
#pragma once

#include "core/options.h"
#include "core/session.h"

namespace yr::core {

// Uploads the code paths of a driver's new session. It takes the session's lock.
void UploadCodePaths(Session &session);

// Adds the uploads to the runtime_env of a function or class. It needs the session's lock.
void AddUploads(Session &session, Options &options);

// Warns, once for each instance, if it has code in this program's language that the program has not uploaded.
// It needs the session's lock.
void WarnOfOtherBuild(Session &session, Bytes instance, Bytes language, const std::vector<Bytes> &build);

}  // namespace yr::core
