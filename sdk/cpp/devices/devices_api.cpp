// The C interface of yr/core/devices.h.
#include "core/config.h"
#include "devices/client.h"
#include "devices/stored.h"

using namespace yr::devices;

struct yr_transfers {
    std::shared_ptr<Outcomes> outcomes;
    pid_t pid = getpid();
};

namespace {

Error Inherited() { return Error(YR_CLOSED, "this belongs to the parent process; the child of a fork opens its own"); }

Client &ClientOf(yr_devices *devices) {
    Client &client = static_cast<Client &>(Required(devices, "devices"));
    if (client.inherited()) throw Inherited();
    return client;
}

// Runs a call of `count` keys and records its failures.
template <typename Call>
yr_code Each(size_t count, yr_code *codes, Call call) {
    if (codes) std::fill_n(codes, count, YR_OK);
    return Guard([&] {
        Outcomes outcomes(count);
        call(outcomes);
        return outcomes.Report(codes);
    });
}

size_t CountOf(const yr_device_batch *batch) { return batch ? batch->count : 0; }

template <typename Begin>
yr_code Transfers(const yr_device_batch *given, yr_transfers **transfers, Begin begin) {
    return Guard([&] {
        Batch batch(given, Batch::kCurrent);
        yr_transfers *&result = Required(transfers, "transfers");
        auto outcomes = std::make_shared<Outcomes>(batch.keys.size());
        begin(std::move(batch), outcomes);
        result = new yr_transfers{outcomes};
    });
}

}  // namespace

yr_code yr_device_driver(const char **name) {
    return Guard([&] { Required(name, "name") = TheDriver().name(); });
}

yr_code yr_device_current(int32_t *device) {
    return Guard([&] {
        const int current = TheDriver().IsHost() ? 0 : TheDriver().Current();
        if (current < 0)
            throw Error(YR_NO_DEVICE, "this thread has no current device; set one, or give the device's index");
        Required(device, "device") = current;
    });
}

yr_code yr_device_check(int32_t device, const uint64_t *addresses, const uint64_t *sizes, size_t count) {
    return Guard([&] { ReadRanges(device, addresses, sizes, count); });
}

yr_code yr_devices_open(yr_session *session, int64_t timeout_ms, yr_devices **devices) {
    return Guard([&] { Required(devices, "devices") = new Client(From(session), timeout_ms); });
}

void yr_devices_free(yr_devices *devices) {
    Client *client = static_cast<Client *>(devices);
    if (client && !client->inherited()) delete client;
}

yr_code yr_devices_store(yr_devices *devices, const yr_device_batch *given, const yr_key_options *options,
                         yr_code *codes) {
    return Each(CountOf(given), codes, [&](Outcomes &outcomes) {
        const Client &client = ClientOf(devices);
        Store(client.session(), Batch(given, Batch::kAny), options ? *options : yr_key_options{}, client.timeout_ms(),
              outcomes);
    });
}

yr_code yr_devices_load(yr_devices *devices, const yr_device_batch *given, int plain, int64_t wait_ms, yr_code *codes) {
    return Each(CountOf(given), codes, [&](Outcomes &outcomes) {
        Client &client = ClientOf(devices);
        const Batch batch(given, Batch::kAny);
        for (const std::vector<Range> &blobs : batch.blobs) client.Overwrite(blobs);
        Load(client.session(), batch, plain, wait_ms, outcomes);
    });
}

yr_code yr_devices_offer(yr_devices *devices, const yr_device_batch *given, yr_code *codes) {
    return Each(CountOf(given), codes,
                [&](Outcomes &outcomes) { ClientOf(devices).Offer(Batch(given, Batch::kCurrent), outcomes, nullptr); });
}

yr_code yr_devices_get(yr_devices *devices, const yr_device_batch *given, int64_t wait_ms, yr_code *codes) {
    return Each(CountOf(given), codes,
                [&](Outcomes &outcomes) { ClientOf(devices).Get(Batch(given, Batch::kCurrent), wait_ms, outcomes); });
}

yr_code yr_devices_delete(yr_devices *devices, const char *const *keys, size_t count, int own, yr_code *codes) {
    return Each(count, codes, [&](Outcomes &outcomes) {
        if (own) return ClientOf(devices).DeleteOwn(ReadKeys(keys, count), outcomes);
        ClientOf(devices).Delete(ReadKeys(keys, count));
    });
}

yr_code yr_devices_publish(yr_devices *devices, const yr_device_batch *given, yr_transfers **transfers) {
    return Transfers(given, transfers,
                     [&](Batch batch, const auto &outcomes) { ClientOf(devices).Offer(batch, *outcomes, outcomes); });
}

yr_code yr_devices_subscribe(yr_devices *devices, const yr_device_batch *given, yr_transfers **transfers) {
    return Transfers(given, transfers, [&](Batch batch, const auto &outcomes) {
        ClientOf(devices).Subscribe(std::move(batch), outcomes);
    });
}

yr_code yr_transfers_wait(yr_transfers *transfers, size_t index, int64_t timeout_ms) {
    return Guard([&] {
        if (Required(transfers, "transfers").pid != getpid()) throw Inherited();
        return transfers->outcomes->Wait(index, After(timeout_ms));
    });
}

void yr_transfers_free(yr_transfers *transfers) {
    if (transfers && transfers->pid == getpid()) delete transfers;
}

yr_code yr_devices_describe(yr_devices *devices, const char *const *keys, size_t count, int stored, yr_view *sizes,
                            yr_code *codes) {
    if (sizes) *sizes = {};
    return Each(count, codes, [&](Outcomes &outcomes) {
        Client &client = ClientOf(devices);
        const std::vector<std::string> names = ReadKeys(keys, count);
        std::vector<uint64_t> flat;
        for (const auto &one :
             stored ? StoredSizes(client.session(), names, outcomes) : client.Sizes(names, outcomes)) {
            flat.push_back(one.size());
            flat.insert(flat.end(), one.begin(), one.end());
        }
        Required(sizes, "sizes") =
            CopiedView({reinterpret_cast<const char *>(flat.data()), flat.size() * sizeof flat[0]});
    });
}

yr_code yr_devices_name(yr_devices *devices, const char *name) {
    return Guard([&] { ClientOf(devices).Name(std::string(Utf8(Of(name), "the name"))); });
}

yr_code yr_devices_register(yr_devices *devices, int32_t device, const uint64_t *addresses, const uint64_t *sizes,
                            size_t count) {
    return Guard([&] {
        const std::vector<Range> ranges = ReadRanges(device, addresses, sizes, count);
        ClientOf(devices).Register(device, ranges);
    });
}

yr_code yr_devices_unregister(yr_devices *devices, const uint64_t *addresses, size_t count) {
    return Guard([&] { ClientOf(devices).Unregister({&Required(addresses, "addresses"), addresses + count}); });
}

yr_code yr_devices_read(yr_devices *devices, const char *name, int32_t device, const uint64_t *to, const uint64_t *from,
                        const uint64_t *sizes, size_t count) {
    return Guard([&] {
        const std::vector<Range> ranges = ReadRanges(device, to, sizes, count);
        std::vector<Pull> pulls(count);
        for (size_t i = 0; i < count; i++) {
            pulls[i].address = (&Required(from, "from"))[i];
            pulls[i].blobs = {ranges[i]};
        }
        ClientOf(devices).ReadFrom(std::string(Utf8(Of(name), "the name")), device, std::move(pulls));
    });
}
