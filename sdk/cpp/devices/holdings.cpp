#include "devices/holdings.h"

#include <algorithm>

namespace yr::devices {

void Outcomes::Set(size_t index, yr_code code, std::string text) {
    Lock lock(mutex_);
    if (!all_[index].known) all_[index] = {true, code, std::move(text)};
    changed_.notify_all();
}

yr_code Outcomes::Wait(size_t index, Time deadline) {
    if (index >= all_.size()) throw Error(YR_INVALID, "the call had no key of this index");
    Lock lock(mutex_);
    const Outcome &outcome = all_[index];
    if (!changed_.wait_until(lock, deadline, [&] { return outcome.known; })) {
        return Fail(YR_UNDER_WAY, "the transfer has not ended yet; `yr why KEY` says what it waits for");
    }
    return outcome.code ? Fail(outcome.code, outcome.text) : YR_OK;
}

yr_code Outcomes::Report(yr_code *codes) {
    Lock lock(mutex_);
    const Outcome *first = nullptr;
    for (size_t i = 0; i < all_.size(); i++) {
        if (codes) codes[i] = all_[i].code;
        // Any other error takes precedence over YR_KEY_EXISTS.
        if (all_[i].code && (!first || (first->code == YR_KEY_EXISTS && all_[i].code != YR_KEY_EXISTS)))
            first = &all_[i];
    }
    return first ? Fail(first->code, first->text) : YR_OK;
}

Item Holding::Describe() const {
    Item item;
    item.key = key;
    item.ticket = ticket;
    for (Range blob : blobs) item.sizes.push_back(blob.size);
    item.device = device;
    item.object = object;
    item.once = publisher != nullptr;
    item.copy = copy;
    return item;
}

void Holdings::Add(const std::vector<Held> &holdings) {
    Lock lock(mutex_);
    for (const Held &holding : holdings) {
        all_[holding->ticket] = holding;
        if (holding->key.empty()) {
            registered_.emplace(holding->blobs[0].address, holding);
            continue;
        }
        by_key_.emplace(holding->key, holding->ticket);
        if (!holding->copy) continue;
        for (Range blob : holding->blobs) copies_[blob.address] = {blob.address + blob.size, holding->ticket};
    }
}

Held Holdings::Remove(uint64_t ticket) {
    auto node = all_.extract(ticket);
    if (!node) return nullptr;
    const Held &holding = node.mapped();
    auto erase = [](auto &index, const auto &key, const auto &value) {
        auto [first, last] = index.equal_range(key);
        index.erase(std::find_if(first, last, [&](const auto &entry) { return entry.second == value; }));
    };
    if (holding->key.empty()) {
        erase(registered_, holding->blobs[0].address, holding);
    } else {
        erase(by_key_, holding->key, ticket);
    }
    for (size_t i = 0; holding->copy && i < holding->blobs.size(); i++) {
        auto found = copies_.find(holding->blobs[i].address);
        if (found != copies_.end() && found->second.second == ticket) copies_.erase(found);
    }
    return holding;
}

void Holdings::Known(const std::vector<uint64_t> &tickets) {
    Lock lock(mutex_);
    for (uint64_t ticket : tickets) {
        if (auto found = all_.find(ticket); found != all_.end()) found->second->known = true;
    }
}

std::vector<Item> Holdings::Describe() {
    Lock lock(mutex_);
    std::vector<Item> items;
    for (const auto &[ticket, holding] : all_) {
        if (holding->known) items.push_back(holding->Describe());
    }
    return items;
}

std::vector<uint64_t> Holdings::Find(const std::string &key) {
    Lock lock(mutex_);
    std::vector<uint64_t> tickets;
    for (auto [at, last] = by_key_.equal_range(key); at != last; ++at) {
        if (all_[at->second]->whole) tickets.push_back(at->second);
    }
    return tickets;
}

std::vector<uint64_t> Holdings::Find(uint64_t address) {
    Lock lock(mutex_);
    std::vector<uint64_t> tickets;
    for (auto [at, last] = registered_.equal_range(address); at != last; ++at) tickets.push_back(at->second->ticket);
    return tickets;
}

std::vector<Held> Holdings::Withdraw(const std::vector<uint64_t> &tickets) {
    Lock lock(mutex_);
    std::vector<Held> withdrawn;
    for (uint64_t ticket : tickets) {
        if (Held holding = Remove(ticket)) withdrawn.push_back(std::move(holding));
    }
    return withdrawn;
}

bool Holdings::Idle(const std::vector<Held> &holdings) {
    return std::all_of(holdings.begin(), holdings.end(), [](const Held &holding) { return holding->readers == 0; });
}

bool Holdings::AwaitReaders(const std::vector<Held> &holdings, Time deadline) {
    Lock lock(mutex_);
    return changed_.wait_until(lock, deadline, [&] { return closed_ || Idle(holdings); });
}

void Holdings::Revoke(const std::vector<Held> &holdings, yr_code code, const std::string &why) {
    Lock lock(mutex_);
    for (const Held &holding : holdings) {
        Remove(holding->ticket);
        const bool taken = std::exchange(holding->revoked, true);
        if (holding->publisher && !taken) holding->publisher->Set(holding->index, code, why);
    }
    changed_.notify_all();
}

bool Holdings::WithdrawIdle(const std::vector<uint64_t> &tickets, Time deadline) {
    Lock lock(mutex_);
    std::vector<Held> holdings;
    for (uint64_t ticket : tickets) {
        if (auto found = all_.find(ticket); found != all_.end()) holdings.push_back(found->second);
    }
    if (!changed_.wait_until(lock, deadline, [&] { return Idle(holdings); })) return false;
    for (uint64_t ticket : tickets) Remove(ticket);
    lock.unlock();
    Revoke(holdings, YR_NO_KEY, "it was deleted before anybody received it");
    return true;
}

std::vector<uint64_t> Holdings::Overwrite(const std::vector<Range> &blobs) {
    Lock lock(mutex_);
    std::vector<uint64_t> known;
    for (Range blob : blobs) {
        // Copies do not overlap each other, so the last one that begins before the end is the only one to look at.
        for (auto at = copies_.lower_bound(blob.address + blob.size); at != copies_.begin();
             at = copies_.lower_bound(blob.address + blob.size)) {
            const auto [end, ticket] = std::prev(at)->second;
            if (end <= blob.address) break;
            const Held holding = Remove(ticket);
            holding->revoked = true;
            if (holding->known) known.push_back(ticket);
            changed_.notify_all();
        }
    }
    return known;
}

void Holdings::Close() {
    Lock lock(mutex_);
    closed_ = true;
    std::vector<Held> holdings;
    for (const auto &[ticket, holding] : all_) holdings.push_back(holding);
    lock.unlock();
    Revoke(holdings, YR_CLOSED, "the client was shut down before anybody received it");
}

void Holdings::Advance(Holding &holding, uint64_t arrived) {
    Lock lock(mutex_);
    holding.arrived = arrived;
    if (holding.readers > 0) changed_.notify_all();
}

bool Holdings::Complete(Holding &holding, const std::string &object) {
    Lock lock(mutex_);
    holding.object = object;
    holding.whole = holding.known = true;
    if (holding.readers > 0) changed_.notify_all();
    return all_.count(holding.ticket);
}

Held Holdings::Original(const std::string &key) {
    for (auto [at, last] = by_key_.equal_range(key); at != last; ++at) {
        const Held &holding = all_[at->second];
        if (holding->known && !holding->copy && !holding->publisher) return holding;
    }
    return nullptr;
}

Held Holdings::Enter(const Item &item) {
    Lock lock(mutex_);
    Held holding = Original(item.key);
    if (auto found = all_.find(item.ticket); found != all_.end()) holding = found->second;
    for (auto at = registered_.upper_bound(item.address); !item.ticket && !holding && at != registered_.begin();) {
        const Range has = (--at)->second->blobs[0];
        const uint64_t skipped = item.address - has.address;
        if (item.sizes.size() == 1 && skipped < has.size && item.sizes[0] <= has.size - skipped) holding = at->second;
    }
    if (holding) holding->readers++;
    return holding;
}

void Holdings::Leave(const std::vector<Held> &holdings) {
    Lock lock(mutex_);
    for (const Held &holding : holdings) {
        if (holding) holding->readers--;
    }
    changed_.notify_all();
}

uint64_t Holdings::AwaitBytes(const Holding &holding, uint64_t have, Time deadline) {
    Lock lock(mutex_);
    changed_.wait_until(lock, deadline, [&] { return holding.arrived > have || holding.revoked; });
    if (holding.revoked) throw Error(YR_NO_KEY, "its holder gave it up during the transfer");
    return holding.arrived;
}

void Holdings::WhileValid(const std::vector<const Holding *> &holdings, const std::function<void()> &read) {
    Lock lock(mutex_);
    for (const Holding *holding : holdings) {
        if (holding->revoked) throw Error(YR_NO_KEY, "its holder gave it up during the transfer");
    }
    read();
}

bool Holdings::AwaitEnd(const Holding &holding, Time deadline) {
    Lock lock(mutex_);
    return changed_.wait_until(lock, deadline, [&] { return holding.whole || holding.revoked; });
}

bool Holdings::Confirm(const Held &holding) {
    Lock lock(mutex_);
    if (holding->revoked) return false;
    if (holding->publisher) {
        holding->revoked = true;
        Remove(holding->ticket);
    }
    return true;
}

}  // namespace yr::devices
