// The functions of yr/core/output.h. They read /yr/v1/output, which docs/http.md describes.
#include "yr/core/output.h"

#include <poll.h>

#include "core/config.h"
#include "core/json.h"
#include "core/node.h"
#include "core/session.h"

namespace yr::core {
namespace {

constexpr auto kOutputRetry = 500ms;
constexpr auto kOutputSilence = 10s;  // after which a closing session stops waiting

// The response to one request. Its methods throw if the connection ends too early.
class OutputResponse {
public:
    OutputResponse(Session &session, const std::string &cursors, const std::atomic<bool> &abandoned)
        : abandoned_(abandoned), deadline_(After(session.config().connect_timeout_ms)) {
        std::string request = "POST /yr/v1/output/";
        for (const char &c : session.welcome().job) request += "%" + Hex({&c, 1});
        request += " HTTP/1.0\r\nHost: yr\r\n" + session.node().authorization;
        request += "Content-Length: " + std::to_string(cursors.size()) + "\r\n\r\n" + cursors;
        connection_ = session.node().DialApi(deadline_);
        connection_->SendAll(request, deadline_);
        const std::string head = Through("\r\n\r\n");
        if (const int status = std::atoi(head.c_str() + (head.find(' ') + 1)); status != 200) {
            while (Receive()) continue;
            throw ApiError(status, received_);
        }
        deadline_ = kNever;
    }

    bool AtEnd() { return received_.empty() && !Receive(); }

    std::string Through(Bytes end) {
        while (received_.find(end) == Bytes::npos) ReceiveMore();
        return Take(received_.find(end) + end.size());
    }

    std::string Take(size_t size) {
        while (received_.size() < size) ReceiveMore();
        std::string taken = received_.substr(0, size);
        received_.erase(0, size);
        return taken;
    }

private:
    void ReceiveMore() {
        if (!Receive()) throw Disconnected("the workers' output is cut off; see `yr status`");
    }

    bool Receive() {
        while (!abandoned_ && Clock::now() < deadline_) {
            char chunk[16 << 10];
            const ssize_t size = connection_->Receive(chunk, sizeof chunk);
            if (size > 0) received_.append(chunk, size);
            if (size != 0) return size > 0;
            if (!connection_->Buffered()) AwaitReady(connection_->fd(), POLLIN, Clock::now() + kOutputRetry);
        }
        throw Disconnected("the node does not send the workers' output; see `yr status`");
    }

    const std::atomic<bool> &abandoned_;
    Time deadline_;
    std::unique_ptr<Connection> connection_;
    std::string received_;
};

class WorkerOutput : public Part {
public:
    explicit WorkerOutput(Session &session) : session_(session) {}

    void Open(Lock &lock) {
        if (session_.config().role != Config::kDriver || std::exchange(following_, true))
            throw Error(YR_MISUSE, "only a driver can follow the output of its workers, and only once");
        Defer undo([this] { following_ = response_ != nullptr; });
        Unlocked unlocked(lock);
        response_ = std::make_unique<OutputResponse>(session_, cursors_, abandoned_);
    }

    // The job may end between two requests, so one more follows its end.
    void Follow(Lock &lock, yr_print print, void *context) {
        int requests = 0;
        for (bool last = false;; last = changed_.wait_for(lock, kOutputRetry, [this] { return session_.ended(); })) {
            // While no request was open, the job may have used nodes that the daemon no longer associates with it.
            const bool ask_all = last && (session_.epoch() > 0 || requests > 1);
            requests++;
            lock.unlock();
            const yr_code listed = ask_all ? Guard([this] { AddReadyNodes(); }) : YR_OK;
            const yr_code code = Guard([&] { PrintResponse(print, context); });
            response_.reset();
            lock.lock();
            if (!last) continue;
            incomplete_ = listed != YR_OK || code != YR_OK;
            following_ = false;
            return changed_.notify_all();
        }
    }

    void End() override { changed_.notify_all(); }

    void Join() override {
        Lock lock = session_.EnterAnyway();
        while (following_ && !abandoned_) {
            const uint64_t before = printed_;
            if (!changed_.wait_for(lock, kOutputSilence, [this] { return !following_; }))
                abandoned_ = printed_ == before;
        }
        if (abandoned_ || incomplete_)
            std::fputs("yr: some output of the workers may be missing here; `yr logs` has all of it\n", stderr);
    }

private:
    void AddReadyNodes() {
        const Time deadline = Clock::now() + kOutputSilence / 2;
        cursors_ = WithReadyNodes(cursors_, session_.node().Api({"GET", "/yr/v1/nodes?limit=1000"}, deadline));
    }

    // A part that is cut off is not printed, because the node sends it again as a whole.
    void PrintResponse(yr_print print, void *context) {
        if (!response_) response_ = std::make_unique<OutputResponse>(session_, cursors_, abandoned_);
        while (!response_->AtEnd()) {
            const OutputPart part = ParseOutputPart(response_->Through("\n"), cursors_, session_.welcome().node);
            std::vector<std::string> texts;
            for (const auto &piece : part.pieces) texts.push_back(response_->Take(piece.size));
            cursors_ = part.cursors;
            for (size_t i = 0; i < texts.size(); i++) {
                std::string lines;
                for (Bytes rest = texts[i]; !rest.empty();)
                    lines.append(part.pieces[i].prefix).append(Cut(rest, '\n')).append("\n");
                print(context, part.pieces[i].stream, {lines.data(), lines.size()});
                printed_++;
            }
        }
    }

    Session &session_;
    SteadyCondition changed_;
    bool following_ = false, incomplete_ = false;  // under the session's lock
    std::atomic<bool> abandoned_{false};
    std::atomic<uint64_t> printed_{0};  // pieces

    // These belong to the thread that follows.
    std::unique_ptr<OutputResponse> response_;
    std::string cursors_ = "{}";
};

}  // namespace
}  // namespace yr::core

using namespace yr::core;

yr_code yr_output_open(yr_session *session) {
    return Guard([&] {
        Lock lock = From(session).Enter();
        From(session).Get<WorkerOutput>().Open(lock);
    });
}

void yr_output_follow(yr_session *handle, yr_print print, void *context) {
    Guard([&] {
        Required(print, "print");
        const std::shared_ptr<Session> session = From(handle).shared_from_this();
        Lock lock = session->EnterAnyway();
        session->Get<WorkerOutput>().Follow(lock, print, context);
    });
}
