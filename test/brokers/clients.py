"""Producers for both brokers, with one interface. They use other libraries than yr does."""

import contextlib

import pika
from brokers import PASSWORD, USER
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic


def done(futures):
    return [future.result() for future in futures.values()]


class KafkaClient:
    secrets = ()

    def __init__(self, broker):
        self.broker = broker
        self.settings = {"bootstrap.servers": broker.address, "log_level": 0}
        self.admin = AdminClient(self.settings)

    def source(self, name):
        return {"kafka": self.broker.address, "topic": name}

    def create(self, name, partitions=1, replicas=1, **config):
        done(self.admin.create_topics([NewTopic(name, partitions, replicas, config=config)]))

    def send(self, name, messages, **options):
        """Sends pairs of a key and a body, and returns when the broker has them."""
        errors = []
        producer = Producer({**self.settings, "enable.idempotence": True, "message.max.bytes": 8 << 20})
        for key, body in messages:
            producer.produce(name, body, key, on_delivery=lambda error, _: errors.append(error), **options)
            if len(producer) > 50_000:
                producer.flush()
        assert producer.flush(180) == 0 and not any(errors), set(errors)


class RabbitClient:
    secrets = ("-e", f"PASSWORD={PASSWORD}")

    def __init__(self, broker):
        self.broker = broker

    def source(self, name):
        return {"rabbitmq": self.broker.url, "queue": name, "user": USER, "password": "$PASSWORD"}

    @contextlib.contextmanager
    def channel(self):
        credentials = pika.PlainCredentials(USER, PASSWORD)
        with pika.BlockingConnection(
            pika.ConnectionParameters(self.broker.host, credentials=credentials)
        ) as connection:
            yield connection.channel()

    def create(self, name, **arguments):
        with self.channel() as channel:
            channel.exchange_declare(name, "fanout", durable=True)
            channel.queue_declare(name, durable=True, arguments=arguments)
            channel.queue_bind(name, name)

    def send(self, name, messages, with_ids=True, **properties):
        """Sends pairs of a routing key and a body, and returns when the broker has them. The ID is the body's hash."""
        with self.channel() as channel:
            channel.tx_select()
            for key, body in messages:
                given = {"message_id": str(hash(body)) if with_ids else None, "delivery_mode": 2, **properties}
                channel.basic_publish(name, key or "", body, pika.BasicProperties(**given))
            channel.tx_commit()

    def waiting(self, name):
        with self.channel() as channel:
            return channel.queue_declare(name, passive=True).method.message_count
