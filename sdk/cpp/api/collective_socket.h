// A rank's socket, which never blocks. It is plain until Encrypt has succeeded.
#pragma once

#include <sys/socket.h>

#include "core/tls.h"

namespace YR::Collective {

class Socket {
public:
    static constexpr ssize_t kBroken = yr::core::Connection::kBroken;

    explicit Socket(int fd = -1) : plain_(fd) {}

    int fd() const { return tls_ ? tls_->fd() : plain_.get(); }
    explicit operator bool() const { return fd() >= 0; }
    bool encrypted() const { return tls_ != nullptr; }

    // Throws as core::Secure does, and closes the socket on failure.
    void Encrypt(const yr::core::SharedKey &key, yr::core::Side side, yr::core::Time deadline) {
        tls_ = yr::core::Secure(yr::core::Adopt(std::move(plain_)), key, side, deadline);
    }

    // These return the number of bytes transferred, or kBroken. After 0 the descriptor can be polled.
    ssize_t Send(iovec first, iovec second = {}) {
        if (tls_) {
            if (second.iov_len == 0) return tls_->Send(View(first));
            return tls_->Send(std::string(View(first)).append(View(second).substr(0, kJoined)));
        }
        iovec parts[] = {first, second};
        msghdr all{};
        all.msg_iov = parts;
        all.msg_iovlen = std::size(parts);
        return Outcome(sendmsg(fd(), &all, MSG_NOSIGNAL));
    }

    ssize_t Receive(iovec to) {
        if (tls_) return tls_->Receive(static_cast<char *>(to.iov_base), to.iov_len);
        ssize_t n = recv(fd(), to.iov_base, to.iov_len, 0);
        return n == 0 ? kBroken : Outcome(n);
    }

    // Whether bytes that Send accepted are still buffered. Any Send, even an empty one, flushes them.
    bool HasPendingOutput() { return tls_ && tls_->HasPendingOutput(); }

private:
    static constexpr size_t kJoined = 8 << 10;  // copied, so that a small message is one record

    static yr::core::Bytes View(iovec part) { return {static_cast<char *>(part.iov_base), part.iov_len}; }
    static ssize_t Outcome(ssize_t n) { return n < 0 && (errno == EAGAIN || errno == EINTR) ? 0 : n; }

    yr::core::Fd plain_;
    std::unique_ptr<yr::core::Connection> tls_;
};

}  // namespace YR::Collective
