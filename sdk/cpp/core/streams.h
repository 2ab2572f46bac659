// The state that the producers and consumers of one session share. It is guarded by the session's lock.
#pragma once

#include <optional>
#include <unordered_map>

#include "core/session.h"
#include "core/stream_frames.h"

namespace yr::core {

class Endpoint;

class Streams : public Part {
public:
    explicit Streams(Session &session);

    // Locked: the part, which is also made known to the other sessions of the process.
    static Streams &Of(Session &session, Lock &lock);
    // Sends the request after all buffered frames, and waits for the response, which the node always sends.
    void RoundTrip(Lock &lock, Request &request);
    // The same for a STREAM_DONE response; returns its number or throws its error.
    uint64_t QueryNumber(Lock &lock, Request &request);
    // Waits until the node has processed what other sessions of this process have sent and acknowledged. A program that
    // sends with one client and polls with another expects to find its elements.
    void SettleOthers(Lock &lock);

    void Gather(Writer &out) override;
    void Broken() override;
    void Resume(Writer &) override;

private:
    friend class Endpoint;

    static void SettleAllBut(const Session *own) noexcept;
    Endpoint *Find(uint32_t number);

    Session &session_;
    uint32_t last_number_ = 0;
    std::unordered_map<uint32_t, Endpoint *> endpoints_;
    std::vector<Endpoint *> holding_;     // endpoints with data that is not in a frame yet
    uint64_t written_ = 0, settled_ = 0;  // one-way frames written, and known to have arrived
    bool listed_ = false;
};

// A producer or a consumer. Its public methods take the lock.
class Endpoint {
public:
    Endpoint(const Endpoint &) = delete;

    void Close();
    // Sends what is left without waiting, and deletes this.
    void Free() noexcept;

protected:
    // Holds the lock, and excludes other threads from the endpoint even while the lock is released.
    class Use {
    public:
        explicit Use(Endpoint &endpoint);
        ~Use() { endpoint_.in_use_ = false; }
        Lock lock;

    private:
        Endpoint &endpoint_;
    };

    Endpoint(Session &session, const char *kind, Bytes stream);
    virtual ~Endpoint() = default;

    // Returns the number in the response. After a failure only Free may follow.
    uint64_t Open(const yr_stream_options *options, Bytes subscription, Persistence persistence = Persistence::kNever);
    // Locked: throws unless it is open.
    void Check() const;
    // Notes that Pack has data. The data is sent at once if `now` or after idle time, else within a millisecond.
    void HoldBack(Lock &lock, bool now = false);
    // Locked: writes the frames for the buffered data.
    virtual void Pack(Writer &out) = 0;
    // Locked: STREAM_GRANT has come.
    virtual void Granted(uint64_t /*limit*/) {}
    // Locked: the next daemon will not know which elements the program still reads.
    virtual void DetachElements() {}
    std::string Name() const { return std::string("the ") + kind_ + " of stream " + stream_; }

    const std::shared_ptr<Session> session_;
    Streams *streams_ = nullptr;
    uint32_t number_ = 0;

private:
    friend class Streams;

    const char *kind_;
    std::string stream_;
    bool open_ = false, in_use_ = false, holding_ = false;
    bool replicated_ = false;  // a producer whose Close confirms its elements, as a flush does
    Persistence persistence_ = Persistence::kNever;
    std::optional<Error> lost_;
    Time last_write_;
};

// Makes a producer or a consumer, and frees it if open(it) throws.
template <typename T, typename Open>
T *Opened(T *endpoint, Open open) {
    try {
        open(*endpoint);
        return endpoint;
    } catch (...) {
        endpoint->Free();
        throw;
    }
}

}  // namespace yr::core
