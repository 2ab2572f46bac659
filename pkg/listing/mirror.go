package listing

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"yr/pkg/durable"
)

// firstWatchTimeout is how long catchUp waits before it tries another watch.
const firstWatchTimeout = 50 * time.Millisecond

// entry is what a mirror knows of a record. It never changes.
type entry[F comparable] struct {
	key      string
	revision durable.Revision
	filter   F // the narrowest
	time     time.Time
}

// oldestFirst is the reverse of a list's order, so that a new record is appended.
func oldestFirst[F comparable](a, b *entry[F]) int {
	return cmp.Or(a.time.Compare(b.time), strings.Compare(b.key, a.key))
}

// mirror is the index of one kind of records. It is safe for concurrent use.
type mirror[F comparable] struct {
	Kind[F]

	mu       sync.Mutex
	revision durable.Revision // all changes up to it have been applied
	byKey    map[string]*entry[F]
	lists    *Index[F, *entry[F]]
}

// load reads all records. Its pages have different revisions, so the mirror must catch up before it is used.
func load[F comparable](ctx context.Context, kind Kind[F]) (*mirror[F], error) {
	m := &mirror[F]{Kind: kind, byKey: map[string]*entry[F]{}}
	m.lists = New(oldestFirst[F], m.filtersOf)
	var err error
	if m.revision, err = m.latestRevision(ctx); err != nil {
		return nil, err
	}
	for r, err := range durable.All(ctx, m.Store, m.Prefix) {
		if err != nil {
			return nil, err
		}
		m.byKey[r.Key] = m.entryOf(r)
	}
	for _, e := range slices.SortedFunc(maps.Values(m.byKey), oldestFirst) {
		m.lists.Add(e)
	}
	return m, nil
}

func (m *mirror[F]) entryOf(r durable.Record) *entry[F] {
	filter, at := m.Describe(r)
	return &entry[F]{r.Key, r.Revision, filter, at}
}

func (m *mirror[F]) filtersOf(e *entry[F]) []F { return m.Widen(e.filter) }

func (m *mirror[F]) latestRevision(ctx context.Context) (durable.Revision, error) {
	empty, err := m.Store.Range(ctx, m.Prefix, m.Prefix+"\x00", 1)
	return empty.Revision, err
}

// catchUp returns when the mirror has every change that was acknowledged before the call. It needs a watch of its own,
// because only a new watch reports at once that nothing has changed.
func (m *mirror[F]) catchUp(ctx context.Context) error {
	latest, err := m.latestRevision(ctx)
	if err != nil {
		return err
	}
	// A read can see a revision just before the watches do. A watch that began in between reports nothing more.
	for patience := firstWatchTimeout; ; patience *= 2 {
		attempt, cancel := context.WithTimeout(ctx, patience)
		err := m.followUpTo(attempt, latest)
		timedOut := attempt.Err() != nil && ctx.Err() == nil
		cancel()
		if err == nil || !timedOut {
			return err
		}
	}
}

// followUpTo applies changes until the mirror has reached a revision. Several calls may run at once.
func (m *mirror[F]) followUpTo(ctx context.Context, target durable.Revision) error {
	m.mu.Lock()
	after := m.revision
	m.mu.Unlock()
	if after >= target {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	changes, err := m.Store.Watch(ctx, m.Prefix, after)
	if err != nil {
		return err
	}
	for step := range changes {
		if step.Err != nil {
			return step.Err
		}
		if err := m.apply(ctx, step); err != nil || step.Revision >= target {
			return err
		}
	}
	return cmp.Or[error](ctx.Err(), durable.ErrClosed)
}

func (m *mirror[F]) apply(ctx context.Context, step durable.Changes) (err error) {
	entries := make([]*entry[F], len(step.Events)) // nil for a deleted record
	for i, event := range step.Events {
		r, exists := event.Record, !event.Deleted
		if r.Size > durable.MaxInline {
			if r, exists, err = m.Store.Get(ctx, r.Key); err != nil {
				return err
			}
		}
		if exists {
			entries[i] = m.entryOf(r)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, event := range step.Events {
		if event.Revision <= m.revision { // another watch was faster
			continue
		}
		if old := m.byKey[event.Key]; old != nil {
			delete(m.byKey, old.key)
			m.lists.Remove(old)
		}
		if e := entries[i]; e != nil {
			m.byKey[e.key] = e
			m.lists.Add(e)
		}
	}
	m.revision = max(m.revision, step.Revision)
	return nil
}

// page returns the entries of a page, and the number of all that the filter selects.
func (m *mirror[F]) page(q Query[F]) (page []*entry[F], total int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := m.lists.Select(q.Filter)
	end := sort.Search(len(all), func(i int) bool { return all[i].key < q.From })
	for i := end - 1 - q.Offset; i >= 0 && len(page) < q.Limit; i-- {
		page = append(page, all[i])
	}
	return page, len(all)
}
