package sim

// Streams under faults of their home. Replicated streams lose nothing under any of them.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"sync"
	"testing"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	sdk "yr/sdk/go/yr"
)

var replicatedOptions = datasystem.StreamOptions{Replicated: true, PageSize: 4096, MaxSize: 1 << 20}

// newReplicatedStreamLoad returns a workload for the seeded runs. It is told of no lost disk, so it excuses no loss.
func newReplicatedStreamLoad(s *simulation) *streamLoad {
	return &streamLoad{simulation: s, replicated: true}
}

// streamClient returns the client of a node's long-lived program.
func streamClient(ctx context.Context, n *node) (client *datasystem.Client) {
	check(n.inProgram(ctx, func(_ context.Context, c *sdk.Client) error {
		client = c.Data()
		return nil
	}))
	return client
}

// numbered is a stream in which each element says what its ID must be.
type numbered struct {
	producer       *datasystem.Producer
	consumer       *datasystem.Consumer
	size           int // of each element
	sent, received uint64
}

// openNumbered creates a stream on home, and opens it on two nodes.
func openNumbered(ctx context.Context, name string, o datasystem.StreamOptions, home, from, to *node) *numbered {
	first, err := streamClient(ctx, home).Producer(ctx, name, o)
	check(err)
	check(first.Close())
	s := &numbered{size: 16}
	s.producer, err = streamClient(ctx, from).Producer(ctx, name, o)
	check(err)
	s.consumer, err = streamClient(ctx, to).PersistentConsumer(ctx, name, "reader")
	check(err)
	return s
}

func (s *numbered) element(id uint64) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%8d", id), s.size/8)
}

func (s *numbered) send(ctx context.Context, count int) error {
	ctx, cancel := context.WithTimeout(ctx, operationTimeout)
	defer cancel()
	for range count {
		if err := s.producer.Send(ctx, s.element(s.sent+1)); err != nil {
			return err
		}
		s.sent++
	}
	return s.producer.Flush(ctx)
}

// receive expects exactly count elements, and does not acknowledge them.
func (s *numbered) receive(ctx context.Context, count int) error {
	ctx, cancel := context.WithTimeout(ctx, operationTimeout)
	defer cancel()
	elements, err := s.consumer.Receive(ctx, count, count)
	if err == nil && len(elements) != count {
		return fmt.Errorf("%d elements follow element %d, not %d", len(elements), s.received, count)
	}
	for _, e := range elements {
		if s.received++; e.ID != s.received || !bytes.Equal(e.Data, s.element(e.ID)) {
			return fmt.Errorf("element %d has the ID %d and begins with %.8q", s.received, e.ID, e.Data)
		}
	}
	return err
}

func (s *numbered) consume(ctx context.Context, count int) {
	check(s.receive(ctx, count))
	check(s.consumer.Ack(s.received))
}

func (s *simulation) expectStreamError(err error, want yr.Code) {
	if !errors.Is(err, want) {
		s.violationf("expected the error %v, got %v", want, err)
	}
}

func losePowerAndDisk(_ *load, n *node, _ *random) func() {
	n.powerOffAndWait()
	check(os.RemoveAll(n.dataDir()))
	n.log = &logFiles{files: map[string]*logFile{}}
	return n.restart
}

func TestAReplicatedStreamOutlivesItsHome(t *testing.T) {
	scenario(t, 3, 0, func(t *testing.T, l *load) {
		ctx, background := t.Context(), newReplicatedStreamLoad(l.simulation)
		for number, f := range []fault{
			{name: "disk loss", begin: losePowerAndDisk},
			{name: "power loss", begin: losePower},
			{name: "partition", begin: partition(true, true)},
			{name: "daemon crash", begin: crashDaemon},
			{name: "drain and stop", begin: drainAndStop},
		} {
			home, err := l.leader()
			check(err)
			if number == 0 { // the founder cannot join again with an empty disk
				home = l.others(l.founder)[0]
			}
			from, to := l.others(home)[0], l.others(home)[1]
			s := openNumbered(ctx, f.name, replicatedOptions, home, from, to)
			l.confirm("a short-lived producer sends", func(ctx context.Context) error {
				return background.operate(ctx, int(l.numbers.Add(1)))
			})
			check(s.send(ctx, 10))
			s.consume(ctx, 4)

			var running sync.WaitGroup
			running.Go(func() {
				for range 10 {
					check(s.send(ctx, 3))
				}
			})
			s.consume(ctx, 9) // so the fault strikes while the producer is at work
			l.printf("%s of %s", f.name, home.name)
			repair := f.begin(l, home, l.random)
			s.consume(ctx, 20)
			running.Wait()
			check(s.send(ctx, 1))
			l.printf("  the stream works")

			check(s.consumer.Close())
			if repair != nil {
				repair()
			}
			l.awaitHealthy()
			s.consumer, err = streamClient(ctx, home).PersistentConsumer(ctx, f.name, "reader")
			check(err)
			check(s.send(ctx, 1))
			s.consume(ctx, 9)
			check(errors.Join(s.producer.Close(), s.consumer.Close()))
		}
		background.verify()
	})
}

func TestAReplicatedStreamHoldsMoreThanMemoryAndStopsAtAFullDisk(t *testing.T) {
	scenario(t, 1, 1, func(t *testing.T, l *load) {
		ctx, n := t.Context(), l.founder
		s := openNumbered(ctx, "backlog", replicatedOptions, n, n, n)
		s.size = 512 << 10
		check(s.send(ctx, 112)) // 56 MiB; the store has 48

		repair := nearlyFillDisk(l, n, nil)
		l.confirm("the full disk refuses elements", func(ctx context.Context) error {
			if err := s.send(ctx, 1); !errors.Is(err, yr.DiskFull) {
				return fmt.Errorf("the result of sending: %w", err)
			}
			return nil
		})
		var err error
		for err == nil { // a consumer that never acknowledges cannot fill the store
			err = s.receive(ctx, 1)
		}
		l.expectStreamError(err, yr.StoreFull)
		check(s.consumer.Ack(s.received))
		for s.received < s.sent-1 {
			s.consume(ctx, 1)
		}
		repair()
		s.consume(ctx, 1)
		check(s.send(ctx, 1))
		s.consume(ctx, 1)

		check(s.consumer.Close())
		const path = "/yr/v1/streams/subscriptions?name=backlog&subscription=reader"
		check(l.outside.request(ctx, n, http.MethodDelete, path, nil, nil))
		l.expectStreamError(streamClient(ctx, n).DeleteSubscription(ctx, "backlog", "reader"), yr.ObjectNotFound)
	})
}

func TestStreamsOfOneNodeWaitForItsReturn(t *testing.T) {
	scenario(t, 1, 1, func(t *testing.T, l *load) {
		ctx, user, home := t.Context(), l.all()[0], l.all()[1]
		for _, durable := range []bool{false, true} {
			name, o := fmt.Sprint("durable-", durable), datasystem.StreamOptions{Durable: durable, MaxSize: 2 << 20}
			s := openNumbered(ctx, name, o, home, user, user)
			check(s.send(ctx, 5))
			heal := partition(true, true)(l, home, nil)
			l.expectStreamError(s.receive(ctx, 1), yr.Unavailable)
			_, err := streamClient(ctx, user).Producer(ctx, name, o)
			l.expectStreamError(err, yr.Unavailable)
			s.sent++
			check(s.producer.Send(ctx, s.element(s.sent)))
			heal()
			l.awaitHealthy()
			check(s.send(ctx, 1))
			s.consume(ctx, 7)
		}
	})
}
