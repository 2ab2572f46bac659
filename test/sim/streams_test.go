package sim

// Durable streams: short-lived programs on random nodes produce and consume, and every stream is replaced after a while.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"yr/pkg/datadir"
	"yr/sdk/go/datasystem"
	sdk "yr/sdk/go/yr"
)

const elementsPerStream = 25

type streamLoad struct {
	*simulation
	replicated bool

	mu      sync.Mutex
	streams []*stream
}

type stream struct {
	name      string
	lost      bool // with the disk that it was on
	sent      int
	consuming bool
	pending   map[string]bool   // acknowledged and not received
	elements  map[uint64]string // received, by ID
	ids       map[string]uint64
}

func (l *streamLoad) operate(ctx context.Context, number int) error {
	l.mu.Lock()
	if n := len(l.streams); n == 0 || l.streams[n-1].sent >= elementsPerStream || l.streams[n-1].lost {
		l.streams = append(l.streams, &stream{
			name:    fmt.Sprintf("stream-%06d", number),
			pending: map[string]bool{}, elements: map[uint64]string{}, ids: map[string]uint64{},
		})
	}
	s := l.streams[len(l.streams)-1]
	s.sent++
	l.mu.Unlock()
	if err := l.produce(ctx, s, fmt.Sprint(number)); err != nil || number%3 > 0 {
		return err
	}
	return l.consume(ctx, s)
}

// loseDisk gives up the streams whose journals are on the disk of a node without power.
func (l *streamLoad) loseDisk(n *node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	journals := os.DirFS(filepath.Join(n.dataDir(), datadir.StreamsDir))
	files, err := fs.Glob(journals, "*/*")
	check(err)
	for _, file := range files {
		content, err := fs.ReadFile(journals, file)
		check(err)
		for _, s := range l.streams {
			s.lost = s.lost || bytes.Contains(content, []byte(s.name))
		}
	}
}

func (l *streamLoad) produce(ctx context.Context, s *stream, element string) error {
	n := l.anyNode()
	return n.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
		l.tracef("%s: element %s is sent on %s", s.name, element, n.name)
		p, err := c.Data().Producer(ctx, s.name, datasystem.StreamOptions{Durable: true, Replicated: l.replicated, PageSize: 4096, MaxSize: 1 << 20})
		if err != nil {
			return err
		}
		defer p.Close()
		if err := errors.Join(p.Send(ctx, []byte(element)), p.Flush(ctx)); err != nil {
			return err
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if _, received := s.ids[element]; !received {
			s.pending[element] = true
		}
		return nil
	})
}

// consume reads what is there. It closes only a persistent consumer, because closing another ends the subscription.
func (l *streamLoad) consume(ctx context.Context, s *stream) error {
	n := l.anyNode()
	l.mu.Lock()
	busy := s.consuming || n == nil
	s.consuming = s.consuming || !busy
	l.mu.Unlock()
	if busy {
		return nil
	}
	p := n.startProgram(n.current().parent)
	defer func() {
		p.end()
		time.Sleep(20 * time.Millisecond) // until the stream's node knows that the consumer is gone
		l.mu.Lock()
		defer l.mu.Unlock()
		s.consuming = false
	}()
	return p.use(ctx, func(ctx context.Context, c *sdk.Client) error {
		subscribe := c.Data().Consumer
		if l.chosen.recommended {
			subscribe = c.Data().PersistentConsumer
		}
		consumer, err := subscribe(ctx, s.name, "reader")
		if err != nil {
			return err
		}
		if l.chosen.recommended {
			defer consumer.Close()
		}
		ctx, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		defer cancel()
		elements, err := consumer.Receive(ctx, 1, 100)
		if err != nil || len(elements) == 0 {
			return err
		}
		for _, e := range elements {
			l.tracef("%s: element %s is received on %s as %d", s.name, e.Data, n.name, e.ID)
			l.receive(s, e.ID, string(e.Data))
		}
		return consumer.Ack(elements[len(elements)-1].ID)
	})
}

func (l *streamLoad) receive(s *stream, id uint64, element string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if other, known := s.elements[id]; known && other != element && !s.lost {
		l.violationf("element %d of %s was %q, and is now %q", id, s.name, other, element)
	}
	if other, known := s.ids[element]; known && other != id {
		l.violationf("%q is in %s twice: as element %d and %d", element, s.name, other, id)
	}
	s.elements[id], s.ids[element] = element, id
	delete(s.pending, element)
}

func (l *streamLoad) verify() {
	for _, s := range slices.DeleteFunc(l.streams, func(s *stream) bool { return s.lost }) {
		l.confirm("all acknowledged elements of "+s.name+" are received", func(ctx context.Context) error {
			if len(s.pending) == 0 {
				return nil
			}
			if err := l.consume(ctx, s); err != nil || len(s.pending) > 0 {
				return fmt.Errorf("missing %v: %w", s.pending, err)
			}
			return nil
		})
	}
}
