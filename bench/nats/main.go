//go:build ignore

// Command nats sends 128-byte elements through a stream of yr, NATS and Kafka, in
// turns, and prints how many arrive a second and how long one takes.
//
//	nats SOCKET PEERS [ROUNDS [ELEMENTS]]
//
// bench/streams.sh starts the servers and runs it. A stream of yr keeps elements
// until its consumer has acknowledged them; so does NATS JetStream, here in memory,
// and core NATS keeps nothing. With YR_BENCH_REPLICATED=1, each system keeps them on three disks.
package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"yr/sdk/go/datasystem"
)

const (
	elementSize = 128
	window      = 1000 // elements that are on their way to JetStream at a time
	fetch       = 1000 // elements that a consumer takes and acknowledges at a time
	singles     = 500  // elements that are sent one by one, for their latency
	warmUps     = 3    // rounds that do not count; Kafka's JVMs need them to compile their code
	subject     = "bench"
	natsURL     = "nats://127.0.0.1:4222"
	kafkaBroker = "127.0.0.1:9092"
)

var replicated = os.Getenv("YR_BENCH_REPLICATED") != ""

// side is one system: send and receive are used at the same time.
type side struct {
	name    string
	send    func(ctx context.Context, n int) error // returns when all are accepted
	receive func(ctx context.Context, n int) error // at least n elements, and lets go of them
}

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: nats SOCKET PEERS [ROUNDS [ELEMENTS]]")
		os.Exit(2)
	}
	rounds, elements := 5, 1_000_000
	for i, into := range []*int{&rounds, &elements} {
		if len(os.Args) > 3+i {
			*into, _ = strconv.Atoi(os.Args[3+i])
		}
	}
	if err := run(context.Background(), os.Args[1], os.Args[2], rounds, elements); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, socket, peers string, rounds, elements int) error {
	connect := map[string]func() (side, error){
		"yr":        func() (side, error) { return streams(ctx, socket) },
		"jetstream": func() (side, error) { return jetStream(ctx, natsURL) },
		"nats":      func() (side, error) { return coreNATS(natsURL) },
		"kafka":     func() (side, error) { return kafka(ctx, kafkaBroker) },
	}
	var sides []side
	for _, name := range strings.Fields("yr " + peers) {
		if connect[name] == nil {
			return fmt.Errorf("there is no peer %s; choose from jetstream, nats and kafka", name)
		}
		s, err := connect[name]()
		if err != nil {
			return err
		}
		sides = append(sides, s)
	}
	rates, p50s, p99s := make([][]float64, len(sides)), make([][]float64, len(sides)), make([][]float64, len(sides))
	for round := 1 - warmUps; round <= rounds; round++ {
		for i, s := range sides {
			rate, p50, p99, err := measure(ctx, s, elements)
			if err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
			fmt.Fprintf(os.Stderr, "round %d: %s carries %.0f a second\n", round, s.name, rate)
			if round > 0 {
				rates[i], p50s[i], p99s[i] = append(rates[i], rate), append(p50s[i], p50), append(p99s[i], p99)
			}
		}
	}
	fmt.Printf("%-16s %14s %12s %10s %10s\n", "128 B elements", "elements/s", "times", "p50 us", "p99 us")
	for i, s := range sides {
		fmt.Printf("%-16s %14.0f %12.2f %10.0f %10.0f\n", s.name, median(rates[i]), median(rates[0])/median(rates[i]), median(p50s[i]), median(p99s[i]))
	}
	return nil
}

func median(of []float64) float64 {
	slices.Sort(of)
	return of[len(of)/2]
}

// measure sends many at once, then one after the other.
func measure(ctx context.Context, s side, elements int) (rate, p50, p99 float64, err error) {
	began, ended := time.Now(), make(chan error, 2)
	go func() { ended <- s.send(ctx, elements) }()
	go func() { ended <- s.receive(ctx, elements) }()
	for range 2 {
		if err := <-ended; err != nil {
			return 0, 0, 0, err
		}
	}
	rate = float64(elements) / time.Since(began).Seconds()
	took := make([]float64, singles)
	for i := range took {
		at := time.Now()
		if err := s.send(ctx, 1); err != nil {
			return 0, 0, 0, err
		}
		if err := s.receive(ctx, 1); err != nil {
			return 0, 0, 0, err
		}
		took[i] = float64(time.Since(at).Nanoseconds()) / 1000
	}
	slices.Sort(took)
	return rate, took[len(took)/2], took[len(took)*99/100], nil
}

func streams(ctx context.Context, socket string) (s side, err error) {
	from, err := datasystem.Dial(ctx, datasystem.Options{Socket: socket})
	if err != nil {
		return s, err
	}
	to, err := datasystem.Dial(ctx, datasystem.Options{Socket: socket})
	if err != nil {
		return s, err
	}
	consumer, err := to.Consumer(ctx, subject, "reader")
	if err != nil {
		return s, err
	}
	producer, err := from.Producer(ctx, subject, datasystem.StreamOptions{CleanUp: true, Replicated: replicated})
	if err != nil {
		return s, err
	}
	element := make([]byte, elementSize)
	return side{
		name: "yr",
		send: func(ctx context.Context, n int) error {
			for range n {
				if err := producer.Send(ctx, element); err != nil {
					return err
				}
			}
			return producer.Flush(ctx)
		},
		receive: func(ctx context.Context, n int) error {
			for n > 0 {
				got, err := consumer.Receive(ctx, 1, min(n, fetch))
				if err != nil {
					return err
				}
				n -= len(got)
				if err := consumer.Ack(got[len(got)-1].ID); err != nil {
					return err
				}
			}
			return nil
		},
	}, nil
}

func jetStream(ctx context.Context, url string) (s side, err error) {
	from, err := nats.Connect(url)
	if err != nil {
		return s, err
	}
	to, err := nats.Connect(url)
	if err != nil {
		return s, err
	}
	out, err := jetstream.New(from, jetstream.WithPublishAsyncMaxPending(window))
	if err != nil {
		return s, err
	}
	in, err := jetstream.New(to)
	if err != nil {
		return s, err
	}
	config := jetstream.StreamConfig{
		Name: subject, Subjects: []string{subject + ".kept"}, Storage: jetstream.MemoryStorage,
		MaxBytes: 1 << 30, Discard: jetstream.DiscardOld, // what was acknowledged stays until then: its fastest way
	}
	if replicated {
		config.Storage, config.Replicas = jetstream.FileStorage, 3
	}
	stream, err := in.CreateStream(ctx, config)
	for tries := 0; err != nil && tries < 20; tries++ { // a new cluster has no leader yet
		time.Sleep(time.Second)
		stream, err = in.CreateStream(ctx, config)
	}
	if err != nil {
		return s, err
	}
	// AckAll acknowledges everything up to an element, as a stream of yr does.
	consumer, err := stream.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "reader", AckPolicy: jetstream.AckAllPolicy, MaxAckPending: -1})
	if err != nil {
		return s, err
	}
	element := make([]byte, elementSize)
	return side{
		name: "NATS JetStream",
		send: func(ctx context.Context, n int) error {
			if n == 1 {
				_, err := out.Publish(ctx, subject+".kept", element)
				return err
			}
			for range n {
				if _, err := out.PublishAsync(subject+".kept", element, jetstream.WithStallWait(time.Minute)); err != nil {
					return err
				}
			}
			<-out.PublishAsyncComplete()
			return nil
		},
		receive: func(_ context.Context, n int) error {
			for n > 0 {
				batch, err := consumer.Fetch(min(n, fetch), jetstream.FetchMaxWait(time.Second))
				if err != nil {
					return err
				}
				var last jetstream.Msg
				for last = range batch.Messages() {
					n--
				}
				if last != nil {
					if err := last.Ack(); err != nil {
						return err
					}
				}
			}
			return nil
		},
	}, nil
}

func coreNATS(url string) (s side, err error) {
	from, err := nats.Connect(url)
	if err != nil {
		return s, err
	}
	to, err := nats.Connect(url)
	if err != nil {
		return s, err
	}
	messages, err := to.SubscribeSync(subject + ".core")
	if err != nil {
		return s, err
	}
	if err := messages.SetPendingLimits(-1, -1); err != nil {
		return s, err
	}
	if err := to.Flush(); err != nil {
		return s, err
	}
	element := make([]byte, elementSize)
	return side{
		name: "core NATS",
		send: func(_ context.Context, n int) error {
			for range n {
				if err := from.Publish(subject+".core", element); err != nil {
					return err
				}
			}
			return from.Flush()
		},
		receive: func(_ context.Context, n int) error {
			for range n {
				if _, err := messages.NextMsg(time.Minute); err != nil {
					return err
				}
			}
			return nil
		},
	}, nil
}
