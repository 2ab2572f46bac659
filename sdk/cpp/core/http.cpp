#include "core/http.h"

#include <algorithm>

#include "core/config.h"

namespace yr::core {
namespace {

constexpr size_t kMaxHead = 32 << 10, kMaxResponse = 1 << 30;

HttpResponse ParseHead(Bytes head) {
    HttpResponse response;
    Bytes line = Cut(head, '\n');
    Cut(line, ' ');
    response.status = std::atoi(std::string(line.substr(0, 3)).c_str());
    while (!head.empty()) {
        line = Cut(head, '\n');
        std::string name(Cut(line, ':'));
        for (char &c : name) c = c >= 'A' && c <= 'Z' ? c | 32 : c;
        response.headers[name] = Trim(line);
    }
    return response;
}

void CheckWord(Bytes word) {
    if (word.empty() || std::any_of(word.begin(), word.end(), [](unsigned char c) { return c <= ' '; })) {
        throw Error(YR_INVALID, "\"" + std::string(word) + "\" is no method or path of HTTP; escape it");
    }
}

}  // namespace

HttpResponse Exchange(Connection &connection, const std::string &host, const HttpRequest &request, Time deadline) {
    CheckWord(request.method);
    CheckWord(request.path);
    // With HTTP/1.0, the server does not use chunked encoding.
    std::string text =
        std::string(request.method) + " " + std::string(request.path) + " HTTP/1." + (request.upgrade ? "1" : "0");
    text += "\r\nHost: " + host + "\r\nContent-Length: " + std::to_string(request.body.size()) + "\r\n";
    connection.SendAll(text.append(request.headers).append("\r\n").append(request.body), deadline);

    text.clear();
    auto more = [&] {
        char chunk[16 << 10];
        size_t n = connection.ReceiveSome(chunk, sizeof chunk, deadline);
        if (text.append(chunk, n).size() > kMaxResponse) throw Error(YR_NO_MEMORY, "the answer is larger than 1 GiB");
        return n > 0;
    };
    size_t end;
    while ((end = text.find("\r\n\r\n")) == text.npos) {
        if (!more()) throw Disconnected(host + " closed the connection instead of answering; check the address");
        if (Bytes("HTTP/").rfind(text.substr(0, 5), 0) != 0 ||
            std::min(text.find("\r\n\r\n"), text.size()) > kMaxHead) {
            throw Error(YR_UNREACHABLE, "what answers at " + host + " is no yr daemon; check the address");
        }
    }
    HttpResponse response = ParseHead(Bytes(text).substr(0, end));
    if (response.status == 101 || request.method == "HEAD") return response;
    text.erase(0, end + 4);
    auto length = response.headers.find("content-length");
    size_t size = length == response.headers.end() ? SIZE_MAX : std::strtoull(length->second.c_str(), nullptr, 10);
    while (text.size() < size && more()) continue;
    if (size != SIZE_MAX && text.size() < size) throw Disconnected("the answer of " + host + " is cut off");
    response.body = std::move(text);
    return response;
}

}  // namespace yr::core
