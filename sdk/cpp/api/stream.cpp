// Producers and consumers of the core, with exceptions.
#include "yr/api/stream.h"

#include "kv_store.h"
#include "yr/api/runtime_manager.h"
#include "yr/core/streams.h"

namespace YR {

using internal::AsBytes;
using internal::CheckStore;

namespace {

[[noreturn]] void RefuseStreamArgument(const std::string &text) {
    throw Exception(ERR_PARAM_INVALID, DATASYSTEM_, text);
}

class CoreProducer final : public Producer {
public:
    explicit CoreProducer(yr_producer *producer) : producer_(producer) {}
    ~CoreProducer() override { yr_producer_free(producer_); }

    void Send(const Element &element) override { Send(element, element.size >= YR_LARGE_ELEMENT ? kTimeoutMs : 0); }

    void Send(const Element &element, int64_t timeoutMs) override {
        if (timeoutMs < 0) RefuseStreamArgument("a timeout is at least 0 ms, not " + std::to_string(timeoutMs));
        CheckStore(yr_producer_send(producer_, {element.ptr, element.size}, timeoutMs));
    }

    void Flush() override { CheckStore(yr_producer_flush(producer_, kTimeoutMs)); }
    void Close() override { CheckStore(yr_producer_close(producer_)); }

private:
    static constexpr int64_t kTimeoutMs = 60'000;

    yr_producer *producer_;
};

class CoreConsumer final : public Consumer {
public:
    explicit CoreConsumer(yr_consumer *consumer) : consumer_(consumer) {}
    ~CoreConsumer() override { yr_consumer_free(consumer_); }

    void Receive(uint32_t expectNum, uint32_t timeoutMs, std::vector<Element> &outElements) override {
        if (expectNum == 0) RefuseStreamArgument("expectNum is at least 1");
        CheckStore(yr_consumer_receive(consumer_, expectNum, timeoutMs, Append, &outElements));
    }

    void Receive(uint32_t timeoutMs, std::vector<Element> &outElements) override {
        CheckStore(yr_consumer_receive(consumer_, 0, timeoutMs, Append, &outElements));
    }

    void Ack(uint64_t elementId) override { CheckStore(yr_consumer_ack(consumer_, elementId)); }
    void Close() override { CheckStore(yr_consumer_close(consumer_)); }

private:
    static void Append(void *context, const yr_element *elements, size_t count) {
        auto &out = *static_cast<std::vector<Element> *>(context);
        for (const yr_element *e = elements; e < elements + count; e++) {
            out.emplace_back(static_cast<uint8_t *>(const_cast<void *>(e->data)), e->size, e->id);
        }
    }

    yr_consumer *consumer_;
};

std::shared_ptr<yr_session> StreamSession(const std::string &operation) {
    if (internal::IsLocalMode())
        throw Exception::IncorrectFunctionUsageException("local mode does not support " + operation);
    return internal::GetSession();
}

uint8_t StreamModeOf(const std::string &name) {
    if (name.empty() || name == "MPMC") return YR_MPMC;
    if (name == "MPSC") return YR_MPSC;
    if (name == "SPSC") return YR_SPSC;
    RefuseStreamArgument("STREAM_MODE is MPMC, MPSC or SPSC, not " + name);
}

}  // namespace

std::shared_ptr<Producer> CreateProducer(const std::string &streamName, ProducerConf conf) {
    auto session = StreamSession("CreateProducer");
    internal::CheckTraceId(conf.traceId);
    yr_stream_options options{};
    options.page_size = conf.pageSize;
    options.max_size = conf.maxStreamSize;
    options.reserve = conf.reserveSize;
    options.retain = conf.retainForNumConsumers;
    options.mode = StreamModeOf(conf.extendConfig["STREAM_MODE"]);
    options.clean_up = conf.autoCleanup;
    options.encrypt = conf.encryptStream;
    options.durable = conf.extendConfig["durable"] == "true";
    if (conf.extendConfig["replicated"] == "true") options.durable = YR_STREAM_REPLICATED;
    yr_producer *producer;
    CheckStore(yr_producer_open(session.get(), AsBytes(streamName), &options, &producer));
    return std::make_shared<CoreProducer>(producer);
}

std::shared_ptr<Consumer> Subscribe(const std::string &streamName, const SubscriptionConfig &config, bool autoAck) {
    auto session = StreamSession("Subscribe");
    internal::CheckTraceId(config.traceId);
    if (config.subscriptionType != STREAM) RefuseStreamArgument("only the subscription type STREAM is supported");
    auto option = config.extendConfig.find("persistent");
    auto open = yr_consumer_open;
    if (option != config.extendConfig.end()) {
        open = option->second == "true" ? yr_consumer_open_persistent : yr_consumer_open_transient;
    }
    yr_consumer *consumer;
    CheckStore(open(session.get(), AsBytes(streamName), AsBytes(config.subscriptionName), autoAck, &consumer));
    return std::make_shared<CoreConsumer>(consumer);
}

void DeleteStream(const std::string &streamName) {
    CheckStore(yr_stream_delete(StreamSession("DeleteStream").get(), AsBytes(streamName)));
}

void DeleteSubscription(const std::string &streamName, const std::string &subscriptionName) {
    auto session = StreamSession("DeleteSubscription");
    CheckStore(yr_subscription_delete(session.get(), AsBytes(streamName), AsBytes(subscriptionName)));
}

}  // namespace YR
