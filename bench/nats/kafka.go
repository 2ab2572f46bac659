//go:build ignore

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// kafka uses a topic with one partition, because a stream has one order. As in yr, an element is confirmed only when
// it is synced on several disks, a repeated one is dropped, and the consumer stores its position without waiting.
func kafka(ctx context.Context, broker string) (s side, err error) {
	from, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.DefaultProduceTopic(subject),
		kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), // the elements are zeros, and yr does not compress
		kgo.MaxBufferedRecords(64<<10),                    // the 8 MiB that a stream of yr buffers
	)
	if err != nil {
		return s, err
	}
	config := map[string]*string{"min.insync.replicas": new("2"), "flush.messages": new("1")}
	_, err = kadm.NewClient(from).CreateTopic(ctx, 1, 3, config, subject)
	for tries := 0; err != nil && tries < 60; tries++ { // the brokers are still starting
		time.Sleep(time.Second)
		_, err = kadm.NewClient(from).CreateTopic(ctx, 1, 3, config, subject)
	}
	if err != nil {
		return s, fmt.Errorf("create a topic of Kafka: %w", err)
	}
	to, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.ConsumeTopics(subject), kgo.ConsumerGroup("reader"))
	if err != nil {
		return s, err
	}
	element := make([]byte, elementSize)
	return side{
		name: "Kafka",
		send: func(ctx context.Context, n int) error {
			first := kgo.AbortingFirstErrPromise(from)
			for range n {
				from.Produce(ctx, kgo.SliceRecord(element), first.Promise())
			}
			if err := from.Flush(ctx); err != nil {
				return err
			}
			return first.Err()
		},
		receive: func(ctx context.Context, n int) error {
			for n > 0 {
				fetches := to.PollFetches(ctx)
				if err := fetches.Err(); err != nil {
					return err
				}
				n -= fetches.NumRecords()
			}
			return nil
		},
	}, nil
}
