// A minimal HTTP client for talking to a node.
#pragma once

#include <map>

#include "core/connection.h"

namespace yr::core {

struct HttpRequest {
    Bytes method, path;
    std::string headers = {};  // whole lines
    Bytes body = {};
    bool upgrade = false;  // the connection is used further
};

struct HttpResponse {
    int status = 0;
    std::map<std::string, std::string> headers;  // names in lower case
    std::string body;

    // Whether the port refused plain HTTP. Nodes up to 0.1.0 send no Upgrade header.
    bool RequiresTls() const {
        const auto upgrade = headers.find("upgrade");
        return status == 400 && (upgrade != headers.end() ? upgrade->second.rfind("TLS/", 0) == 0
                                                          : body.find("speaks TLS") != body.npos);
    }
};

HttpResponse Exchange(Connection &connection, const std::string &host, const HttpRequest &request, Time deadline);

}  // namespace yr::core
