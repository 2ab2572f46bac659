#include "datasystem/stream_client.h"

#include "datasystem/endpoints.h"

namespace datasystem {

using namespace detail;

namespace {

constexpr int64_t kTimeoutMs = 60'000;

StreamConsumer::Take Replace(std::vector<Element> &out) {
    out.clear();
    return [&out](const yr_element *elements, size_t count) {
        out.reserve(count);
        for (const yr_element *e = elements; e < elements + count; e++) {
            out.emplace_back(static_cast<uint8_t *>(const_cast<void *>(e->data)), e->size, e->id);
        }
    };
}

Status FindOrigin(Client &client, bool reportWorkerLost, Origin &origin) {
    if (*client.workerLost) return {K_SC_WORKER_WAS_LOST, "this client has lost its worker; make a new StreamClient"};
    if (reportWorkerLost) origin.workerLost = client.workerLost;
    return client.Connect(origin.link);
}

}  // namespace

Status Origin::Outcome(yr_code code, bool closed) const {
    if (closed || (code != YR_STREAM_CLOSED && code != YR_STREAM_NODE_LOST && code != YR_LOST)) return StatusOf(code);
    if (workerLost) *workerLost = true;
    return {workerLost ? K_SC_WORKER_WAS_LOST : K_SC_ALREADY_CLOSED, yr_error()};
}

Status StreamProducer::Send(const Element &element) {
    return Send(element, element.size >= YR_LARGE_ELEMENT ? kTimeoutMs : 0);
}

Status StreamProducer::Send(const Element &element, int64_t timeoutMs) {
    if (timeoutMs < 0) return {K_INVALID, "a timeout is at least 0 ms, not " + std::to_string(timeoutMs)};
    yr_code code = yr_producer_send(producer_, {element.ptr, element.size}, timeoutMs);
    return origin_.Outcome(code, closed_);
}

Status StreamProducer::Flush() {
    yr_code code = yr_producer_flush(producer_, kTimeoutMs);
    return origin_.Outcome(code, closed_);
}

Status StreamProducer::Close() {
    closed_ = true;
    return StatusOf(yr_producer_close(producer_));
}

Status StreamConsumer::Receive(uint32_t expectNum, uint32_t timeoutMs, std::vector<Element> &outElements) {
    if (expectNum == 0) return {K_INVALID, "expectNum is at least 1"};
    return ReceiveWith(expectNum, timeoutMs, Replace(outElements));
}

Status StreamConsumer::Receive(uint32_t timeoutMs, std::vector<Element> &outElements) {
    return ReceiveWith(0, timeoutMs, Replace(outElements));
}

Status StreamConsumer::ReceiveWith(uint32_t count, uint32_t timeoutMs, Take take) {
    received_ = true;
    auto call = [](void *context, const yr_element *elements, size_t n) {
        (*static_cast<Take *>(context))(elements, n);
    };
    yr_code code = yr_consumer_receive(consumer_, count, timeoutMs, call, &take);
    return origin_.Outcome(code, closed_);
}

Status StreamConsumer::Ack(uint64_t elementId) {
    yr_code code = yr_consumer_ack(consumer_, elementId);
    return origin_.Outcome(code, closed_);
}

Status StreamConsumer::Close() {
    closed_ = true;
    return StatusOf(yr_consumer_close(consumer_));
}

void StreamConsumer::GetStatisticsMessage(uint64_t &totalElements, uint64_t &notProcessedElements) {
    uint64_t newest = 0, acked = 0;
    if (received_) yr_consumer_progress(consumer_, &newest, &acked);
    totalElements = newest;
    notProcessedElements = newest - acked;
}

StreamClient::StreamClient(ConnectOptions connectOptions)
    : client_(std::make_shared<Client>(std::move(connectOptions))) {}

Status StreamClient::Init(bool reportWorkerLost) {
    reportWorkerLost_ = reportWorkerLost;
    return client_->Init();
}

Status StreamClient::ShutDown() { return client_->ShutDown(); }

Status StreamClient::CreateProducer(const std::string &streamName, std::shared_ptr<Producer> &outProducer,
                                    ProducerConf conf) {
    return CreateProducer(streamName, outProducer, conf, StreamStorage::MEMORY);
}

Status StreamClient::CreateProducer(const std::string &streamName, std::shared_ptr<Producer> &outProducer,
                                    ProducerConf conf, StreamStorage storage) {
    Origin origin;
    DS_TRY(FindOrigin(*client_, reportWorkerLost_, origin));
    yr_stream_options options{};
    options.page_size = conf.pageSize;
    options.max_size = conf.maxStreamSize;
    options.reserve = conf.reserveSize;
    options.retain = conf.retainForNumConsumers;
    options.mode = conf.streamMode;
    options.clean_up = conf.autoCleanup;
    options.encrypt = conf.encryptStream;
    options.durable = static_cast<uint8_t>(storage);
    yr_producer *opened;
    DS_TRY(StatusOf(yr_producer_open(origin.link->session, Borrow(streamName), &options, &opened)));
    auto producer = std::make_shared<StreamProducer>(opened, origin);
    client_->Adopt(producer);
    outProducer = producer;
    return Status::OK();
}

Status StreamClient::Subscribe(const std::string &streamName, const SubscriptionConfig &config,
                               std::shared_ptr<Consumer> &outConsumer, bool autoAck) {
    return OpenConsumer(streamName, config, outConsumer, autoAck, yr_consumer_open);
}

Status StreamClient::SubscribePersistent(const std::string &streamName, const SubscriptionConfig &config,
                                         std::shared_ptr<Consumer> &outConsumer, bool autoAck) {
    return OpenConsumer(streamName, config, outConsumer, autoAck, yr_consumer_open_persistent);
}

Status StreamClient::SubscribeTransient(const std::string &streamName, const SubscriptionConfig &config,
                                        std::shared_ptr<Consumer> &outConsumer, bool autoAck) {
    return OpenConsumer(streamName, config, outConsumer, autoAck, yr_consumer_open_transient);
}

template <typename Open>
Status StreamClient::OpenConsumer(const std::string &streamName, const SubscriptionConfig &config,
                                  std::shared_ptr<Consumer> &outConsumer, bool autoAck, Open open) {
    Origin origin;
    DS_TRY(FindOrigin(*client_, reportWorkerLost_, origin));
    if (config.subscriptionType != STREAM) return {K_INVALID, "only the subscription type STREAM is supported"};
    if (config.cacheCapacity < 64 || config.cacheCapacity > 1 << 20 || config.cachePrefetchLWM > 100) {
        return {K_INVALID, "cacheCapacity is 64 to 1048576 elements, and cachePrefetchLWM 0 to 100 percent"};
    }
    yr_consumer *opened;
    DS_TRY(StatusOf(open(origin.link->session, Borrow(streamName), Borrow(config.subscriptionName), autoAck, &opened)));
    auto consumer = std::make_shared<StreamConsumer>(opened, origin);
    client_->Adopt(consumer);
    outConsumer = consumer;
    return Status::OK();
}

Status StreamClient::DeleteSubscription(const std::string &streamName, const std::string &subscriptionName) {
    Origin origin;
    DS_TRY(FindOrigin(*client_, reportWorkerLost_, origin));
    return StatusOf(yr_subscription_delete(origin.link->session, Borrow(streamName), Borrow(subscriptionName)));
}

Status StreamClient::DeleteStream(const std::string &streamName) {
    Origin origin;
    DS_TRY(FindOrigin(*client_, reportWorkerLost_, origin));
    return StatusOf(yr_stream_delete(origin.link->session, Borrow(streamName)));
}

Status StreamClient::QueryGlobalProducersNum(const std::string &streamName, uint64_t &count) {
    Origin origin;
    DS_TRY(FindOrigin(*client_, reportWorkerLost_, origin));
    return StatusOf(yr_stream_producers(origin.link->session, Borrow(streamName), &count));
}

Status StreamClient::QueryGlobalConsumersNum(const std::string &streamName, uint64_t &count) {
    Origin origin;
    DS_TRY(FindOrigin(*client_, reportWorkerLost_, origin));
    return StatusOf(yr_stream_consumers(origin.link->session, Borrow(streamName), &count));
}

Status StreamClient::UpdateToken(SensitiveValue token) { return client_->UpdateToken(std::move(token)); }

Status StreamClient::UpdateAkSk(const std::string accessKey, SensitiveValue secretKey) {
    return client_->UpdateAkSk(accessKey, secretKey);
}

}  // namespace datasystem
