package jobs

// The index of jobs is in the memory of each node that lists them, and follows the records through a watch. A stored
// index could not keep the totals of a list: jobs expire with their leases, and nodes of 0.4.0 write them too.

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"yr/pkg/durable"
	"yr/pkg/listing"
	core "yr/pkg/yr"
)

// firstWatchTimeout is how long catchUp waits before it tries another watch.
const firstWatchTimeout = 50 * time.Millisecond

// Filter selects jobs. An empty field selects all.
type Filter struct {
	Tenant core.Tenant
	State  core.SubmissionState
	Node   core.Node // where the job runs or ran
}

// entry is what the index knows of a job.
type entry struct {
	Filter
	key       string
	submitted time.Time
}

func entryOf(r durable.Record) *entry {
	var v struct {
		State     core.SubmissionState `json:"state"`
		Node      core.Node            `json:"node"`
		Submitted time.Time            `json:"submitted"`
	}
	_ = json.Unmarshal(r.Value, &v) // an unreadable job is listed last, and fails the page that has it
	tenant, _, _ := strings.Cut(strings.TrimPrefix(r.Key, statesPrefix), "/")
	return &entry{Filter{core.Tenant(tenant), v.State, v.Node}, r.Key, v.Submitted}
}

func (e *entry) filters() []Filter {
	all := make([]Filter, 0, 8)
	for _, tenant := range []core.Tenant{"", e.Tenant} {
		all = append(all, Filter{tenant, "", ""}, Filter{tenant, e.State, ""})
		if e.Node != "" {
			all = append(all, Filter{tenant, "", e.Node}, Filter{tenant, e.State, e.Node})
		}
	}
	return all
}

// oldestFirst is the reverse of a list's order, so that a new job is appended.
func oldestFirst(a, b *entry) int {
	return cmp.Or(a.submitted.Compare(b.submitted), strings.Compare(b.key, a.key))
}

// index is safe for concurrent use.
type index struct {
	records durable.Store

	mu       sync.Mutex
	revision durable.Revision // all changes up to it have been applied
	byKey    map[string]*entry
	lists    *listing.Index[Filter, *entry]
}

// loadIndex reads all jobs. Its pages have different revisions, so the index must catch up before it is used.
func loadIndex(ctx context.Context, records durable.Store) (*index, error) {
	x := &index{records: records, byKey: map[string]*entry{}, lists: listing.New(oldestFirst, (*entry).filters)}
	var err error
	if x.revision, err = x.latestRevision(ctx); err != nil {
		return nil, err
	}
	for r, err := range durable.All(ctx, records, statesPrefix) {
		if err != nil {
			return nil, err
		}
		x.byKey[r.Key] = entryOf(r)
	}
	for _, e := range slices.SortedFunc(maps.Values(x.byKey), oldestFirst) {
		x.lists.Add(e)
	}
	return x, nil
}

func (x *index) latestRevision(ctx context.Context) (durable.Revision, error) {
	empty, err := x.records.Range(ctx, statesPrefix, statesPrefix+"\x00", 1)
	return empty.Revision, err
}

// catchUp returns when the index has every change that was acknowledged before the call. It needs a watch of its own,
// because only a new watch reports at once that nothing has changed.
func (x *index) catchUp(ctx context.Context) error {
	latest, err := x.latestRevision(ctx)
	if err != nil {
		return err
	}
	// A read can see a revision just before the watches do. A watch that began in between reports nothing more.
	for patience := firstWatchTimeout; ; patience *= 2 {
		attempt, cancel := context.WithTimeout(ctx, patience)
		err := x.followUpTo(attempt, latest)
		timedOut := attempt.Err() != nil && ctx.Err() == nil
		cancel()
		if err == nil || !timedOut {
			return err
		}
	}
}

// followUpTo applies changes until the index has reached a revision. Several calls may run at once.
func (x *index) followUpTo(ctx context.Context, target durable.Revision) error {
	x.mu.Lock()
	after := x.revision
	x.mu.Unlock()
	if after >= target {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	changes, err := x.records.Watch(ctx, statesPrefix, after)
	if err != nil {
		return err
	}
	for step := range changes {
		if step.Err != nil {
			return step.Err
		}
		if err := x.apply(ctx, step); err != nil || step.Revision >= target {
			return err
		}
	}
	return cmp.Or[error](ctx.Err(), durable.ErrClosed)
}

func (x *index) apply(ctx context.Context, step durable.Changes) (err error) {
	entries := make([]*entry, len(step.Events)) // nil for a deleted job
	for i, event := range step.Events {
		r, exists := event.Record, !event.Deleted
		if r.Size > durable.MaxInline {
			if r, exists, err = x.records.Get(ctx, r.Key); err != nil {
				return err
			}
		}
		if exists {
			entries[i] = entryOf(r)
		}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for i, event := range step.Events {
		if event.Revision <= x.revision { // another watch was faster
			continue
		}
		if old := x.byKey[event.Key]; old != nil {
			delete(x.byKey, old.key)
			x.lists.Remove(old)
		}
		if e := entries[i]; e != nil {
			x.byKey[e.key] = e
			x.lists.Add(e)
		}
	}
	x.revision = max(x.revision, step.Revision)
	return nil
}

// page returns the keys of some jobs, newest first, and the number of all that the filter selects.
func (x *index) page(f Filter, offset, limit int) (keys []string, total int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	all := x.lists.Select(f)
	for i := len(all) - 1 - offset; i >= 0 && len(keys) < limit; i-- {
		keys = append(keys, all[i].key)
	}
	return keys, len(all)
}
