#include "core/unread.h"

#include <list>

#include "core/objects.h"

namespace yr::core {
namespace {

// A PING behind a value's frame. Like any request, it is sent again to a restarted daemon.
class ReadReceipt : public Request {
public:
    ReadReceipt(Session &session, Bytes contains) : Request(session), objects_(session.objects()) {
        for (size_t at = 0; at < contains.size(); at += sizeof(Id)) {
            objects_.Retain(ids_.emplace_back(Reader(contains.substr(at)).Read<Id>()));
        }
        Begin(kPing);
        Send();
    }

private:
    bool OnResponse(const Frame &) override {
        for (const Id &id : std::exchange(ids_, {})) objects_.Release(id);
        return true;
    }

    Objects &objects_;
    std::vector<Id> ids_;
};

struct ReadReceipts : Part {
    explicit ReadReceipts(Session &) {}
    std::list<ReadReceipt> all;  // oldest first
};

}  // namespace

void KeepUntilRead(Session &session, const Value &value) {
    if (value.contains.empty() || session.ended()) return;
    auto &receipts = session.Get<ReadReceipts>().all;
    while (!receipts.empty() && receipts.front().completed()) receipts.pop_front();
    receipts.emplace_back(session, value.contains);
}

}  // namespace yr::core
