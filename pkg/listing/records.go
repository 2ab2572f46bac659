package listing

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	// parallelReads is how many records of a page are read at once. Concurrent reads share the leader's round trips.
	parallelReads = 32
	// loadPollInterval is how often a request looks whether the index has been loaded.
	loadPollInterval = 5 * time.Millisecond
	// retryDelay separates attempts to reach the records.
	retryDelay = 200 * time.Millisecond
	// pageTimeout bounds Page. Loading goes on after it.
	pageTimeout = 10 * time.Second
)

// Kind describes the records of a list. Their order is the newest first, and by key among equal times.
type Kind[F comparable] struct {
	Store  durable.Store
	Prefix string
	// Describe returns the narrowest filter that selects a record, and the record's time, which may be zero.
	Describe func(durable.Record) (F, time.Time)
	// Widen returns all filters that select a record with this narrowest one.
	Widen func(F) []F
}

// Query names a page.
type Query[F comparable] struct {
	Filter        F
	From          string // in a list without times, smaller keys are skipped
	Offset, Limit int
}

// Records lists records through an index in this node's memory, which follows them with a watch. A stored index could
// not keep totals, because records expire, and older releases would not maintain it. It is safe for concurrent use.
type Records[F comparable] struct {
	kind   Kind[F]
	mirror atomic.Pointer[mirror[F]] // nil until it is loaded
	wanted chan struct{}
}

// NewRecords returns a list that works while Run does.
func NewRecords[F comparable](kind Kind[F]) *Records[F] {
	return &Records[F]{kind: kind, wanted: make(chan struct{}, 1)}
}

// Preload makes Run load the index without waiting for the first page.
func (l *Records[F]) Preload() {
	select {
	case l.wanted <- struct{}{}:
	default:
	}
}

// Run loads the index when it is first needed, and keeps it current until ctx ends.
func (l *Records[F]) Run(ctx context.Context) {
	select {
	case <-l.wanted:
	case <-ctx.Done():
		return
	}
	for ok := true; ok; ok = retry.Sleep(ctx, retryDelay) {
		m, err := load(ctx, l.kind)
		if err != nil {
			continue
		}
		l.mirror.Store(m)
		for !errors.Is(m.followUpTo(ctx, math.MaxUint64), durable.ErrCompacted) && retry.Sleep(ctx, retryDelay) {
			continue
		}
		l.mirror.Store(nil)
	}
}

// Page returns some records, and the number of all that the filter selects. It sees every change that was acknowledged
// before the call. A record that leaves the list during the call may be left out.
func (l *Records[F]) Page(ctx context.Context, q Query[F]) (page []durable.Record, total int, err error) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	m, err := l.current(ctx)
	if err != nil {
		return nil, 0, err
	}
	entries, total := m.page(q)
	page = make([]durable.Record, len(entries))
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(parallelReads)
	for i, e := range entries {
		reads.Go(func() error {
			r, found, err := l.kind.Store.Get(ctx, e.key)
			if found && (r.Revision == e.revision || slices.Contains(m.filtersOf(m.entryOf(r)), q.Filter)) {
				page[i] = r
			}
			return err
		})
	}
	if err := reads.Wait(); err != nil {
		return nil, 0, err
	}
	page = slices.DeleteFunc(page, func(r durable.Record) bool { return r.Key == "" })
	return page, total - (len(entries) - len(page)), nil
}

func (l *Records[F]) current(ctx context.Context) (*mirror[F], error) {
	l.Preload()
	for ok := true; ok; ok = retry.Sleep(ctx, loadPollInterval) {
		if m := l.mirror.Load(); m != nil {
			if err := m.catchUp(ctx); !errors.Is(err, durable.ErrCompacted) {
				return m, err
			}
		}
	}
	return nil, yr.E("load the list", yr.Communication, "this node has not read it all yet, because it is long "+
		"or no majority of the masters responds; try again, and see `yr status`")
}
