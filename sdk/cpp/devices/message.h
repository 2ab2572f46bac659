// The messages of pkg/wire/devices.proto with those between processes, and the sockets that carry them.
#pragma once

#include <map>

#include "core/spinner.h"
#include "devices/driver.h"

namespace yr::devices {

struct Item {
    std::string key;
    uint64_t ticket = 0;
    std::vector<uint64_t> sizes;
    uint64_t offset = 0;
    int device = 0;
    std::string object;
    bool once = false, copy = false;
    std::vector<std::string> avoid;
    yr_code code = YR_OK;
    std::string text, node, member;
    uint64_t source = 0;
    uint64_t address = 0;  // kRead: of registered memory, instead of a ticket
    std::string path;      // kReceived: a yr.DevicePath of pkg/yr
};

using Totals = std::map<std::string, uint64_t>;  // bytes by path

struct Message {
    enum Kind {
        kOffer = 2,
        kWant,
        kReceived,
        kRetract,
        kDelete,
        kDropped,
        kDescribe,
        kAnswer,
        kOffered,
        kGrant,
        kDrop,
        kDial,
        kDialed,
        kAccepted,
        // Between a holder and a reader: kGreeting once, then for each transfer kRead, kStep..., kDone, kVerdict.
        kGreeting = 16,  // text: the driver; pid, size and member: the holder as a Process; flag: it finds keys
        kRead,  // flag: the reader has a Window; size: of its buffer. An item may have a key instead of a ticket
        kStep,  // the next `size` bytes lie at `places`, or else follow. The first has each item's code and ticket.
                // flag: it is the last. One without bytes says that the holder waits for them itself
        kDone,
        kVerdict,  // for each item, whether it was valid until now
        kTaken,    // answers a kStep with a transport: the holder may use that buffer again
    };

    explicit Message(Kind kind, uint64_t request = 0) : kind(kind), request(request) {}

    Kind kind;
    uint64_t request;
    std::vector<Item> items;
    bool again = false;
    std::string member, node;
    yr_code code = YR_OK;
    std::string text;
    pid_t pid = 0;
    uint64_t size = 0;
    std::vector<uint64_t> places;
    std::vector<std::string> handles;
    bool flag = false;
    bool checksums = false;  // kGreeting offers, and kRead asks, that a u32 checksum follows the bytes of each step
    // kGreeting offers, and kRead asks for, NIXL or HIXL. In a kStep, it says that the bytes are in one buffer at
    // places[0], and that handles[0] describes the holder's Endpoint.
    std::string transport;
    Totals totals;

    Message &Add(const std::vector<uint64_t> &tickets);
    std::vector<uint64_t> Tickets() const;
};

// A connected socket. One thread may send while another receives. Both throw YR_LOST, and YR_TIMEOUT when nothing has
// moved for `timeout_ms`. A forked child closes the socket, so the other end sees when this process ends.
class Channel {
public:
    explicit Channel(Fd socket);
    Channel(const Channel &) = delete;
    ~Channel();

    void Send(const Message &message, int64_t timeout_ms);
    Message Receive(int64_t timeout_ms);
    // Polls briefly before it sleeps, for a message that usually comes at once.
    Message ReceiveSoon(int64_t timeout_ms);
    // Of host memory.
    void SendBytes(const std::vector<Range> &ranges, int64_t timeout_ms) { Move(true, ranges, timeout_ms); }
    void ReceiveBytes(const std::vector<Range> &ranges, int64_t timeout_ms) { Move(false, ranges, timeout_ms); }

    // The descriptor that came with the last message; none if the process has too many files open.
    Fd TakeDescriptor() { return std::move(descriptor_); }
    // Whether neither data nor the end of the stream arrives before the deadline.
    bool Quiet(Time deadline = Time()) const;
    // Whether either side has shut the connection.
    bool Ended() const;
    // The address of this end. Empty for a Unix socket, which leads to this node or through TLS.
    std::string LocalIp() const;
    // Wakes the threads that are blocked on the channel.
    void Shut();

private:
    void Move(bool out, const std::vector<Range> &ranges, int64_t timeout_ms);

    Fd socket_, descriptor_;
    Spinner spinner_;
};

}  // namespace yr::devices
