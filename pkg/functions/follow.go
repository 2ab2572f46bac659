package functions

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// follow keeps the cache in sync with the records until ctx ends.
func (r *Registry) follow(ctx context.Context) {
	defer close(r.done)
	first := true
	for ctx.Err() == nil {
		var err error
		var at durable.Revision
		if first { // repeating this write would undo later changes
			err = r.writeOwn(ctx)
		}
		if err == nil {
			at, err = r.load(ctx)
		}
		if err == nil {
			if first {
				close(r.loaded)
				first = false
			}
			err = r.watch(ctx, at)
		}
		if err != nil && ctx.Err() == nil {
			r.opt.Log.Debug().Err(err).Msg("the registered functions are read again")
		}
		retry.Sleep(ctx, again)
	}
}

func key(urn string) string {
	u, err := yr.ParseURN(urn)
	if err != nil {
		return prefix + urn
	}
	return prefix + string(u.Tenant) + "/" + u.Name + "/" + u.Version
}

// writeOwn makes the records agree with this node's services file. Versions, aliases and reservations stay.
func (r *Registry) writeOwn(ctx context.Context) error {
	if !r.opt.HasFile {
		return nil
	}
	there, _, err := r.read(ctx)
	if err != nil {
		return err
	}
	var writes []durable.Write
	for _, f := range r.opt.Own {
		f.From = r.opt.Node
		old := there[f.URN]
		delete(there, f.URN)
		if old != nil {
			f.History = old.History
			if old.Revision != "" && same(&f, old) {
				continue
			}
		}
		r.bumpRevision(&f)
		value, err := json.Marshal(f)
		if err != nil {
			return err
		}
		writes = append(writes, durable.Write{Key: key(f.URN), Value: value})
	}
	for urn, f := range there {
		if f.From == r.opt.Node {
			u, _ := yr.ParseURN(urn)
			writes = append(writes, deletionWrites(u, f)...)
		}
	}
	for part := range slices.Chunk(writes, durable.MaxTxn/2) {
		if _, err := r.opt.Records.Apply(ctx, durable.Txn{Do: part}); err != nil {
			return err
		}
	}
	return nil
}

func same(a, b *yr.Function) bool {
	first, _ := json.Marshal(a)
	second, _ := json.Marshal(b)
	return slices.Equal(first, second)
}

// read returns all functions of the records, as of a revision.
func (r *Registry) read(ctx context.Context) (all map[string]*yr.Function, at durable.Revision, err error) {
	all = map[string]*yr.Function{}
	for from, end := prefix, durable.PrefixEnd(prefix); ; {
		page, err := r.opt.Records.Range(ctx, from, end, 0)
		if err != nil {
			return nil, 0, err
		}
		if at == 0 {
			at = page.Revision // the watch repeats the changes made while later pages were read
		}
		for _, record := range page.Records {
			from = record.Key + "\x00"
			if f, ok := r.decode(&record); ok {
				all[f.URN] = f
			}
		}
		if !page.More {
			return all, at, nil
		}
	}
}

func (r *Registry) decode(record *durable.Record) (f *yr.Function, ok bool) {
	f = new(yr.Function)
	if err := unmarshal(record.Value, f); err != nil {
		r.opt.Log.Error().Err(err).Str("record", record.Key).Msg("the record of a function cannot be read")
		return f, false
	}
	return f, true
}

func (r *Registry) load(ctx context.Context) (durable.Revision, error) {
	all, at, err := r.read(ctx)
	if err != nil {
		return 0, err
	}
	r.mu.Lock()
	clear(r.known)
	r.sorted, r.listed = nil, nil
	clear(r.warm)
	clear(r.sites)
	for _, f := range all {
		r.cache(f)
	}
	r.advance(at)
	r.mu.Unlock()
	return at, nil
}

func (r *Registry) watch(ctx context.Context, after durable.Revision) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	changes, err := r.opt.Records.Watch(ctx, prefix, after)
	if err != nil {
		return err
	}
	for step := range changes {
		if step.Err != nil {
			return step.Err
		}
		r.mu.Lock()
		for i := range step.Events {
			r.applyEvent(&step.Events[i])
		}
		r.advance(step.Revision)
		r.mu.Unlock()
	}
	return context.Cause(ctx)
}

// applyEvent applies one change. r.mu is held.
func (r *Registry) applyEvent(e *durable.Event) {
	r.last = e.Revision
	if !e.Deleted {
		if f, ok := r.decode(&e.Record); ok {
			r.cache(f)
		}
		return
	}
	if parts := strings.Split(strings.TrimPrefix(e.Key, prefix), "/"); len(parts) == 3 {
		u := yr.URN{Tenant: yr.Tenant(parts[0]), Name: parts[1], Version: parts[2]}
		delete(r.known, u)
		r.sorted, r.listed = nil, nil
		delete(r.warm, u)
		delete(r.sites, u)
		delete(r.credits, u)
	}
}

// cache adds a function to the cache. r.mu is held.
func (r *Registry) cache(f *yr.Function) {
	u, _ := yr.ParseURN(f.URN)
	r.known[u] = f
	r.sorted, r.listed = nil, nil
	delete(r.credits, u)
	delete(r.warm, u)
	delete(r.sites, u)
	if f.Kind != yr.KindService {
		return
	}
	f.Service = f.Service.WithDefaults()
	if len(f.Hosts) > 0 && u == u.Draft() {
		r.sites[u] = f
	}
	if f.Service.Instances.Min > 0 || len(f.Reserved) > 0 {
		r.warm[u] = f
	}
}

// advance records that the cache has reached a revision, and wakes the waiters. r.mu is held.
func (r *Registry) advance(at durable.Revision) {
	r.at = max(r.at, at)
	close(r.changed)
	r.changed = make(chan struct{})
}

// Changed returns a channel that is closed at the next update of the cache.
func (r *Registry) Changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

// LastChange is the revision of the newest change that this node has seen happen.
func (r *Registry) LastChange() durable.Revision {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

// CatchUp waits until the cache has reached a revision. It gives up if the cache makes no progress for firstWait.
func (r *Registry) CatchUp(ctx context.Context, change durable.Revision) {
	for {
		r.mu.Lock()
		at, changed := r.at, r.changed
		r.mu.Unlock()
		if at >= change {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		case <-time.After(firstWait):
			return
		}
	}
}

// Current returns the latest state of a version, including changes made through other nodes.
func (r *Registry) Current(ctx context.Context, u yr.URN) (*yr.Function, error) {
	r.Refresh(ctx, u)
	if r.Get(u.Draft()) == nil {
		return nil, notFound(u.Draft())
	}
	if f := r.Get(u); f != nil {
		return f, nil
	}
	return nil, notFound(u)
}

// Refresh waits until the cache has the latest versions and aliases of a function.
func (r *Registry) Refresh(ctx context.Context, u yr.URN) {
	ctx, cancel := context.WithTimeout(ctx, firstWait)
	defer cancel()
	if _, at, err := r.readVersion(ctx, u.Draft()); err == nil {
		r.CatchUp(ctx, at)
	}
}
