// All that the core reads with nlohmann/json, which is slow to compile and therefore included once.
#pragma once

#include <functional>
#include <vector>

#include "core/base.h"

namespace yr::core {

// A string member of an object; empty if this is no object or has none.
std::string JsonText(Bytes json, const char *member);

// An object with those of the members that are not empty.
std::string JsonOfTexts(const std::vector<std::pair<const char *, std::string>> &members);

// The first line of one part of /yr/v1/output.
struct OutputPart {
    struct Piece {
        std::string prefix;  // for each line; it names the worker, and its node unless that is `own_node`
        int stream;          // 1 or 2
        size_t size;
    };
    std::vector<Piece> pieces;
    std::string cursors;  // the body of a request that continues after this part
};
OutputPart ParseOutputPart(Bytes line, Bytes earlier_cursors, const std::string &own_node);

// Such cursors, which also ask for the output of each ready node in a page of /yr/v1/nodes.
std::string WithReadyNodes(Bytes cursors, Bytes page);

// The error in a response of the HTTP API.
Error ApiError(int status, Bytes body);

// The result of yr_nodes, from the pages of /yr/v1/nodes.
std::string ListNodes(const std::function<std::string(size_t offset)> &page);

// The address of a node in such a page.
std::string NodeAddress(Bytes page, const std::string &id);

// The addresses of the ready nodes in such a page, except that of one node.
std::vector<std::string> OtherReadyNodes(Bytes page, const std::string &id);

// Extracts from a /yr/v1/why response the reason why a call is pending; empty if there is none.
std::string PendingReason(Bytes json);

// A runtime_env, which may be empty, that also asks for a directory of the worker's own.
std::string WithOwnDirectory(Bytes runtime_env, const std::string &parent, int64_t quota_mib);

// The summary and traceback of an exception that Python's SDK has serialised.
std::string PythonException(Bytes pickle);

}  // namespace yr::core
