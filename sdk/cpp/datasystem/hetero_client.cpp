#include "datasystem/hetero_client.h"

#include <algorithm>
#include <cstring>

#include "datasystem/client.h"
#include "devices/lists.h"

namespace datasystem {

using namespace detail;

Status detail::NoDevice() {
    return {K_RUNTIME_ERROR, "this program was compiled for a yr without device objects; compile it again"};
}

namespace {

// A call that owns its state, so it can outlive its client.
class Call {
public:
    Call(KVClient &client, Keys keys) : keys_(std::move(keys)), lists_(keys_) { status_ = Open(ClientOf(client)); }

    Call(KVClient &client, Keys keys, const std::vector<DeviceBlobList> &blobs) : Call(client, std::move(keys)) {
        for (const DeviceBlobList &list : blobs) lists_.Add(list.blobs, list.deviceIdx, list.srcOffset);
        if (status_.IsOk() && !lists_.Fault().empty()) status_ = {K_INVALID, lists_.Fault()};
    }

    Call(const Call &) = delete;

    Status Store(const SetParam &param, Keys *written, Keys &failed) {
        yr_key_options options{};
        options.ttl_s = param.ttlSecond;
        options.write_mode = static_cast<uint8_t>(param.writeMode);
        options.disk = param.cacheType == CacheType::DISK;
        failed = keys_;
        if (written) written->clear();
        DS_TRY(status_);
        const yr_code code = yr_devices_store(devices(), lists_.batch(), &options, codes());
        if (FailedWhole(code)) return Failure(code);
        failed.clear();
        for (size_t i = 0; i < keys_.size(); i++) {
            if (written && codes()[i] == YR_OK) written->push_back(keys_[i]);
            if (codes()[i] != YR_OK && codes()[i] != YR_KEY_EXISTS) failed.push_back(keys_[i]);
        }
        return failed.empty() ? Status() : Failure(code);
    }

    Status Load(bool plain, int64_t waitMs, Keys &failed) {
        if (status_.IsOk() && waitMs < 0) status_ = {K_INVALID, "subTimeoutMs is below 0"};
        return Run(failed, [&] {
            return yr_devices_load(devices(), lists_.batch(), plain, std::min<int64_t>(waitMs, link_->timeoutMs),
                                   codes());
        });
    }

    Status Offer(Keys &failed) {
        yr_code code = YR_OK;
        const Status status = Run(failed, [&] { return code = yr_devices_offer(devices(), lists_.batch(), codes()); });
        return status_.IsError() || FailedWhole(code) ? status : Status();
    }

    Status Get(int32_t waitMs, Keys &failed) {
        return Run(failed, [&] { return yr_devices_get(devices(), lists_.batch(), std::max(waitMs, 0), codes()); });
    }

    Status Delete(bool own, Keys &failed) {
        return Run(failed, [&] { return yr_devices_delete(devices(), lists_.keys(), keys_.size(), own, codes()); });
    }

    Status Begin(decltype(yr_devices_publish) begin, std::vector<Future> &futures) {
        yr_transfers *begun;
        DS_TRY(status_);
        DS_TRY(StatusOf(begin(devices(), lists_.batch(), &begun)));
        const std::shared_ptr<yr_transfers> transfers(begun, yr_transfers_free);
        futures.clear();
        for (size_t i = 0; i < keys_.size(); i++) {
            futures.emplace_back(
                [transfers, i](uint64_t ms) { return StatusOf(yr_transfers_wait(transfers.get(), i, ms)); });
        }
        return Status::OK();
    }

    Status Describe(bool stored, std::vector<MetaInfo> &infos, Keys &failed) {
        yr_view view{};
        const Status status = Run(failed, [&] {
            return yr_devices_describe(devices(), lists_.keys(), keys_.size(), stored, &view, codes());
        });
        std::vector<uint64_t> flat(view.size / sizeof(uint64_t));
        if (view.data) std::memcpy(flat.data(), view.data, view.size);
        yr_view_release(&view);
        infos.clear();
        for (auto at = flat.begin(); at != flat.end(); at += 1 + *at) infos.push_back({{at + 1, at + 1 + *at}});
        return status;
    }

    // Runs `run(call, failed)` in a thread of its own.
    template <typename Work>
    static std::shared_future<AsyncResult> Later(std::unique_ptr<Call> call, bool needsDevice, Work run) {
        if (needsDevice && call->status_.IsOk()) call->status_ = StatusOf(call->lists_.FixDevice());
        return std::async(std::launch::async, [call = std::move(call), run]() mutable {
            AsyncResult result;
            result.status = run(*call, result.failedList);
            call.reset();
            return result;
        });
    }

private:
    Status Open(Client &client) {
        DS_TRY(client.Connect(link_));
        std::lock_guard lock(link_->referring);
        if (!link_->devices) {
            yr_devices *opened;
            DS_TRY(StatusOf(yr_devices_open(link_->session, link_->timeoutMs, &opened)));
            link_->devices.reset(opened, yr_devices_free);
        }
        devices_ = link_->devices;
        return Status::OK();
    }

    yr_devices *devices() const { return devices_.get(); }
    yr_code *codes() { return lists_.codes.data(); }

    bool FailedWhole(yr_code code) const {
        return code != YR_OK &&
               std::all_of(lists_.codes.begin(), lists_.codes.end(), [](yr_code c) { return c == YR_OK; });
    }

    template <typename Work>
    Status Run(Keys &failed, Work work) {
        failed = keys_;
        DS_TRY(status_);
        const yr_code code = work();
        return FailedWhole(code) ? Failure(code) : Partly(code, lists_.codes, keys_, failed);
    }

    const Keys keys_;
    yr::devices::Lists lists_;
    LinkPtr link_;
    std::shared_ptr<yr_devices> devices_;
    Status status_;  // of its preparation
};

}  // namespace

Status HeteroClient::MSetD2H(const Keys &keys, const Blobs &blobs, const SetParam &param) {
    return MSetD2H(keys, blobs, param, nullptr);
}

Status HeteroClient::MSetD2H(const Keys &keys, const Blobs &blobs, const SetParam &param, Keys *written) {
    Keys failed;
    return Call(host_, keys, blobs).Store(param, written, failed);
}

Status HeteroClient::MGetH2D(const Keys &keys, const Blobs &blobs, Keys &failedKeys, int32_t subTimeoutMs) {
    return Call(host_, keys, blobs).Load(false, subTimeoutMs, failedKeys);
}

std::shared_future<AsyncResult> HeteroClient::AsyncMSetD2H(const Keys &keys, const Blobs &blobs,
                                                           const SetParam &param) {
    return Call::Later(std::make_unique<Call>(host_, keys, blobs), true,
                       [param](Call &call, Keys &failed) { return call.Store(param, nullptr, failed); });
}

std::shared_future<AsyncResult> HeteroClient::AsyncMGetH2D(const Keys &keys, const Blobs &blobs,
                                                           uint64_t subTimeoutMs) {
    const int64_t waitMs = std::min<uint64_t>(subTimeoutMs, INT32_MAX);
    return Call::Later(std::make_unique<Call>(host_, keys, blobs), true,
                       [waitMs](Call &call, Keys &failed) { return call.Load(false, waitMs, failed); });
}

Status HeteroClient::PreRegisterDeviceMemory(const std::vector<void *> &pointers, const std::vector<uint64_t> &sizes) {
    if (pointers.size() != sizes.size()) return {K_INVALID, "give as many sizes as addresses"};
    std::vector<uint64_t> addresses;
    for (void *pointer : pointers) addresses.push_back(reinterpret_cast<uintptr_t>(pointer));
    return StatusOf(yr_device_check(-1, addresses.data(), sizes.data(), sizes.size()));
}

Status HeteroClient::DevMSet(const Keys &keys, const Blobs &blobs, Keys &failedKeys) {
    return Call(host_, keys, blobs).Offer(failedKeys);
}

Status HeteroClient::DevMGet(const Keys &keys, Blobs &blobs, Keys &failedKeys, int32_t subTimeoutMs) {
    return Call(host_, keys, blobs).Get(subTimeoutMs, failedKeys);
}

Status HeteroClient::DevDelete(const Keys &keys, Keys &failedKeys) {
    return Call(host_, keys).Delete(false, failedKeys);
}

std::shared_future<AsyncResult> HeteroClient::AsyncDevDelete(const Keys &keys) {
    return Call::Later(std::make_unique<Call>(host_, keys), false,
                       [](Call &call, Keys &failed) { return call.Delete(false, failed); });
}

Status HeteroClient::DevLocalDelete(const Keys &keys, Keys &failedKeys) {
    return Call(host_, keys).Delete(true, failedKeys);
}

Status HeteroClient::DevPublish(const Keys &keys, const Blobs &blobs, std::vector<Future> &futures) {
    return Call(host_, keys, blobs).Begin(yr_devices_publish, futures);
}

Status HeteroClient::DevSubscribe(const Keys &keys, const Blobs &blobs, std::vector<Future> &futures) {
    return Call(host_, keys, blobs).Begin(yr_devices_subscribe, futures);
}

Status HeteroClient::GetMetaInfo(const Keys &keys, bool isDevKey, std::vector<MetaInfo> &infos, Keys &failedKeys) {
    return Call(host_, keys).Describe(!isDevKey, infos, failedKeys);
}

Status KVClient::MGetH2D(const Keys &keys, const std::vector<Blob> &devBlob, Keys &outFailedKeys, void *,
                         std::vector<Optional<ReadOnlyBuffer>> *readOnlyBuffers) {
    std::vector<DeviceBlobList> blobs;
    for (const Blob &blob : devBlob) blobs.push_back({{blob}});
    if (readOnlyBuffers) readOnlyBuffers->clear();
    return Call(*this, keys, blobs).Load(true, 0, outFailedKeys);
}

}  // namespace datasystem
