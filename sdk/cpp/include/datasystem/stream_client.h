// Streams: named queues in shared memory, of which every subscription gets every element.
#pragma once

#include <memory>
#include <string>

#include "datasystem/context/context.h"
#include "datasystem/stream/consumer.h"
#include "datasystem/stream/producer.h"
#include "datasystem/stream/stream_config.h"
#include "datasystem/utils/connection.h"

namespace datasystem {

/// Any number of threads may share a client. A stream begins with its first producer or consumer.
class StreamClient {
public:
    explicit StreamClient(ConnectOptions connectOptions = {});

    /// Connects. Producers and consumers end with their daemon: they give K_SC_ALREADY_CLOSED from then on, or with
    /// reportWorkerLost K_SC_WORKER_WAS_LOST.
    Status Init(bool reportWorkerLost = false);
    /// Also closes this client's producers and consumers.
    Status ShutDown();

    Status CreateProducer(const std::string &streamName, std::shared_ptr<Producer> &outProducer,
                          ProducerConf producerConf = {});
    Status CreateProducer(const std::string &streamName, std::shared_ptr<Producer> &outProducer,
                          ProducerConf producerConf, StreamStorage storage);
    /// With autoAck each Receive acknowledges the elements of the previous Receive.
    /// From edition 0.5 on, a subscription of a durable stream is persistent.
    Status Subscribe(const std::string &streamName, const SubscriptionConfig &config,
                     std::shared_ptr<Consumer> &outConsumer, bool autoAck = false);
    /// The same for a subscription that keeps its elements after Close, until DeleteSubscription.
    Status SubscribePersistent(const std::string &streamName, const SubscriptionConfig &config,
                               std::shared_ptr<Consumer> &outConsumer, bool autoAck = false);
    /// The same for a subscription that ends with Close, unless it is persistent already.
    Status SubscribeTransient(const std::string &streamName, const SubscriptionConfig &config,
                              std::shared_ptr<Consumer> &outConsumer, bool autoAck = false);
    /// Deletes a subscription that has no consumer.
    Status DeleteSubscription(const std::string &streamName, const std::string &subscriptionName);
    /// Deletes a stream that nobody has open.
    Status DeleteStream(const std::string &streamName);
    /// On how many nodes the stream has producers.
    Status QueryGlobalProducersNum(const std::string &streamName, uint64_t &count);
    Status QueryGlobalConsumersNum(const std::string &streamName, uint64_t &count);

    Status UpdateToken(SensitiveValue token);
    Status UpdateAkSk(const std::string accessKey, SensitiveValue secretKey);

private:
    template <typename Open>
    Status OpenConsumer(const std::string &streamName, const SubscriptionConfig &config,
                        std::shared_ptr<Consumer> &outConsumer, bool autoAck, Open open);

    std::shared_ptr<detail::Client> client_;
    bool reportWorkerLost_ = false;
};

}  // namespace datasystem
