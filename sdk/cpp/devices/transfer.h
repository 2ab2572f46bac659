// Bytes from one process to another: the holder's side and the reader's.
#pragma once

#include "devices/endpoint.h"
#include "devices/member.h"

namespace yr::devices {

// Serves a reader until the connection ends. It waits for the reader without a limit: Holdings::Revoke does not.
void Serve(Channel &channel, Holdings &holdings, Member &member);

// One thing to read.
struct Pull {
    uint64_t ticket = 0, offset = 0;  // at the source,
    uint64_t address = 0;             // or in its registered memory,
    std::string key;                  // or what it has set under this key, whose ticket the read fills in
    std::vector<Range> blobs;         // the destination
    Holding *copy = nullptr;          // records the progress

    yr_code code = YR_OK;  // the source's verdict
    std::string text;
    std::string path;  // of the last bytes
};

// A connection to a holder. One thread uses it at a time.
class Source {
public:
    Source(Fd socket, bool same_node, int64_t timeout_ms);

    // After an exception, the bytes read are invalid and the connection is unusable.
    // Without `direct`, all bytes take the socket.
    Totals Read(int device, std::vector<Pull> &pulls, Holdings &holdings, bool direct);

    Channel &channel() { return channel_; }
    // Whether the holder takes a Pull with a key.
    bool finds_keys() const { return finds_keys_; }

private:
    class Reading;

    Message Receive(int64_t timeout_ms);
    void ReceiveGreeting();

    Channel channel_;
    const bool same_node_;
    const int64_t timeout_ms_;
    std::string driver_;  // the holder's; empty before its greeting
    Process process_;
    bool checksums_ = false;  // the holder is on another node, and of a version that sends checksums
    bool finds_keys_ = false;
    bool shares_transport_ = false;  // both sides have turned the same transport on, and may use it
};

}  // namespace yr::devices
