// Producers and consumers of the core, with statuses. Java's wrap them too.
#pragma once

#include "datasystem/client.h"
#include "datasystem/stream/consumer.h"
#include "datasystem/stream/producer.h"
#include "yr/core/streams.h"

namespace datasystem::detail {

// Links an endpoint to its client. Empty for an endpoint on a borrowed session.
struct Origin {
    LinkPtr link;
    std::shared_ptr<std::atomic<bool>> workerLost;  // null: the loss of the daemon is reported as a closed endpoint

    Status Outcome(yr_code code, bool closed) const;
};

class StreamProducer final : public Producer, public Closable {
public:
    StreamProducer(yr_producer *producer, Origin origin) : producer_(producer), origin_(std::move(origin)) {}
    ~StreamProducer() override { yr_producer_free(producer_); }

    Status Send(const Element &element) override;
    Status Send(const Element &element, int64_t timeoutMs) override;
    Status Flush();
    Status Close() override;

private:
    yr_producer *producer_;
    Origin origin_;
    std::atomic<bool> closed_{false};
};

class StreamConsumer final : public Consumer, public Closable {
public:
    using Take = std::function<void(const yr_element *, size_t)>;

    StreamConsumer(yr_consumer *consumer, Origin origin) : consumer_(consumer), origin_(std::move(origin)) {}
    ~StreamConsumer() override { yr_consumer_free(consumer_); }

    Status Receive(uint32_t expectNum, uint32_t timeoutMs, std::vector<Element> &outElements) override;
    Status Receive(uint32_t timeoutMs, std::vector<Element> &outElements) override;
    Status Ack(uint64_t elementId) override;
    Status Close() override;
    void GetStatisticsMessage(uint64_t &totalElements, uint64_t &notProcessedElements) override;

    // As yr_consumer_receive.
    Status ReceiveWith(uint32_t count, uint32_t timeoutMs, Take take);
    yr_consumer *core() const { return consumer_; }

private:
    yr_consumer *consumer_;
    Origin origin_;
    std::atomic<bool> closed_{false}, received_{false};
};

}  // namespace datasystem::detail
