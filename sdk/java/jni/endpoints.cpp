// The native methods of org.yuanrong.jni.Endpoints.
#include <array>

#include "datasystem/endpoints.h"

#include "data.h"

namespace yr::jni {
namespace {

using datasystem::detail::Borrow;
using datasystem::detail::Origin;
using datasystem::detail::StatusOf;
using datasystem::detail::StreamConsumer;
using datasystem::detail::StreamProducer;

auto ProducerOf(JNIEnv *env, jobject owner) {
    return Owned<StreamProducer>(env, owner, "producer", datasystem::K_SC_ALREADY_CLOSED);
}

auto ConsumerOf(JNIEnv *env, jobject owner) {
    return Owned<StreamConsumer>(env, owner, "consumer", datasystem::K_SC_ALREADY_CLOSED);
}

datasystem::Element ElementOf(Source &&source) {
    return {reinterpret_cast<uint8_t *>(const_cast<char *>(source.data())), source.size()};
}

// The buffer also keeps its consumer, which the collector would otherwise close while the element is being read.
jobject ViewOfElement(JNIEnv *env, const std::shared_ptr<StreamConsumer> &consumer, const yr_element &element) {
    yr_view pin;
    Check(env, StatusOf(yr_consumer_pin(consumer->core(), element.id, &pin)));
    std::shared_ptr<void> keep(pin.hold, [pin, consumer](void *) mutable { yr_view_release(&pin); });
    return NewView(env, element.data, element.size, std::move(keep), Access::kReadElement);
}

}  // namespace

YR_JNI(jlong, Endpoints, openProducer)
(JNIEnv *env, jclass, jlong session, jstring stream, jlong pageSize, jlong maxSize, jlong reserve, jlong retain,
 jint mode, jboolean cleanUp, jboolean encrypt, jint storage) {
    return GuardStatus(env, [&] {
        yr_stream_options options{uint64_t(pageSize), uint64_t(maxSize), uint64_t(reserve), uint64_t(retain),
                                  uint8_t(mode),      cleanUp,           encrypt,           uint8_t(storage)};
        yr_producer *producer;
        Check(env, StatusOf(yr_producer_open(Session(session), Borrow(Text(env, stream)), &options, &producer)));
        return Own(std::make_shared<StreamProducer>(producer, Origin()));
    });
}

YR_JNI(jlong, Endpoints, openConsumer)
(JNIEnv *env, jclass, jlong session, jstring stream, jstring subscription, jboolean autoAck, jint persistence) {
    return GuardStatus(env, [&] {
        const auto open =
            std::array{yr_consumer_open, yr_consumer_open_persistent, yr_consumer_open_transient}.at(persistence);
        yr_consumer *consumer;
        Check(env, StatusOf(open(Session(session), Borrow(Text(env, stream)), Borrow(Text(env, subscription)), autoAck,
                                 &consumer)));
        return Own(std::make_shared<StreamConsumer>(consumer, Origin()));
    });
}

YR_JNI(jlong, Endpoints, count)(JNIEnv *env, jclass, jlong session, jstring stream, jboolean producers) {
    return GuardStatus(env, [&] {
        uint64_t count;
        auto ask = producers ? yr_stream_producers : yr_stream_consumers;
        Check(env, StatusOf(ask(Session(session), Borrow(Text(env, stream)), &count)));
        return count;
    });
}

YR_JNI(void, Endpoints, delete)(JNIEnv *env, jclass, jlong session, jstring stream) {
    GuardStatus(env, [&] { Check(env, StatusOf(yr_stream_delete(Session(session), Borrow(Text(env, stream))))); });
}

YR_JNI(void, Endpoints, deleteSubscription)(JNIEnv *env, jclass, jlong session, jstring stream, jstring name) {
    GuardStatus(env, [&] {
        Check(env,
              StatusOf(yr_subscription_delete(Session(session), Borrow(Text(env, stream)), Borrow(Text(env, name)))));
    });
}

YR_JNI(void, Endpoints, send)(JNIEnv *env, jclass, jobject producer, jobject bytes, jint size) {
    GuardStatus(env, [&] { Check(env, ProducerOf(env, producer)->Send(ElementOf(Source(env, bytes, size)))); });
}

YR_JNI(void, Endpoints, sendWithin)(JNIEnv *env, jclass, jobject producer, jobject bytes, jint size, jint timeoutMs) {
    GuardStatus(env,
                [&] { Check(env, ProducerOf(env, producer)->Send(ElementOf(Source(env, bytes, size)), timeoutMs)); });
}

YR_JNI(void, Endpoints, flush)(JNIEnv *env, jclass, jobject producer) {
    GuardStatus(env, [&] { Check(env, ProducerOf(env, producer)->Flush()); });
}

YR_JNI(void, Endpoints, closeProducer)(JNIEnv *env, jclass, jobject producer) {
    GuardStatus(env, [&] { Check(env, ProducerOf(env, producer)->Close()); });
}

YR_JNI(jobjectArray, Endpoints, take)
(JNIEnv *env, jclass, jobject owner, jint count, jint timeoutMs, jboolean direct, jlongArray firstId) {
    return GuardStatus(env, [&] {
        auto consumer = ConsumerOf(env, owner);
        jobjectArray taken = nullptr;
        auto take = [&](const yr_element *elements, size_t n) {
            taken = GuardStatus(env, [&] {  // nothing may be thrown through the core
                jlong first = n ? elements[0].id : 0;
                env->SetLongArrayRegion(firstId, 0, 1, &first);
                return NewArray(env, "java/lang/Object", n, [&](size_t i) {
                    const yr_element &e = elements[i];
                    return direct && e.size >= kDirectFrom ? ViewOfElement(env, consumer, e)
                                                           : NewBytes(env, e.data, e.size);
                });
            });
        };
        datasystem::Status status = consumer->ReceiveWith(count, timeoutMs, take);
        if (!env->ExceptionCheck()) Check(env, status);
        return taken;
    });
}

YR_JNI(void, Endpoints, ack)(JNIEnv *env, jclass, jobject consumer, jlong id) {
    GuardStatus(env, [&] { Check(env, ConsumerOf(env, consumer)->Ack(id)); });
}

YR_JNI(jlongArray, Endpoints, statistics)(JNIEnv *env, jclass, jobject consumer) {
    return GuardStatus(env, [&] {
        uint64_t total, unacknowledged;
        ConsumerOf(env, consumer)->GetStatisticsMessage(total, unacknowledged);
        return NewLongs(env, {jlong(total), jlong(unacknowledged)});
    });
}

YR_JNI(void, Endpoints, closeConsumer)(JNIEnv *env, jclass, jobject consumer) {
    GuardStatus(env, [&] { Check(env, ConsumerOf(env, consumer)->Close()); });
}

}  // namespace yr::jni
