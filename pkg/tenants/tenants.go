// Package tenants stores what an administrator has decided about each tenant, and keeps it at hand on every node.
// A tenant needs no record: it exists as soon as a token or a program names it.
package tenants

import (
	"context"
	"encoding/json"
	"maps"
	"strings"
	"sync"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	prefix        = "tenants/" // NAME: a Record as JSON
	formatVersion = 1
)

// Record is what is stored about a tenant. The zero Record is not stored.
type Record struct {
	Version   int                `json:"v"`
	Suspended bool               `json:"suspended,omitempty"`
	Removing  bool               `json:"removing,omitempty"` // a removal has begun; it is suspended too
	Quota     map[string]float64 `json:"quota,omitempty"`    // by the names of the quota file, whose values it replaces
}

// Registry follows the tenants' records. It is safe for concurrent use, and a nil Registry suspends nobody.
type Registry struct {
	records  durable.Store
	onChange func(map[yr.Tenant]Record)
	loaded   chan struct{} // closed after the first read
	stop     context.CancelFunc
	running  sync.WaitGroup

	applying      sync.Mutex           // orders the changes of all, and guards the next two fields
	stored        map[yr.Tenant]Record // as the masters have them; nil before the first read
	suspendedHere yr.Tenant

	mu    sync.Mutex
	all   map[yr.Tenant]Record // replaced, never changed
	lives map[yr.Tenant]life
}

// life lasts until its tenant is suspended.
type life struct {
	ctx context.Context //nolint:containedctx // the tenant's lifetime, not a request's
	end context.CancelCauseFunc
}

// New makes a closed Registry. onChange gets all records after each change, and must not modify them.
func New(records durable.Store, onChange func(map[yr.Tenant]Record)) *Registry {
	return &Registry{records: records, onChange: onChange, loaded: make(chan struct{}), lives: map[yr.Tenant]life{}}
}

// Open starts following the records. It does not wait for them.
func (r *Registry) Open(context.Context) error {
	ctx, stop := context.WithCancel(context.Background())
	r.stop = stop
	r.running.Go(func() { durable.Follow(ctx, r.records, prefix, r.apply) })
	return nil
}

// Close stops following the records.
func (r *Registry) Close(context.Context) error {
	r.stop()
	r.running.Wait()
	return nil
}

func (r *Registry) apply(events []durable.Event, replaceAll bool) {
	r.applying.Lock()
	defer r.applying.Unlock()
	if r.stored == nil {
		defer close(r.loaded)
	}
	if r.stored == nil || replaceAll {
		r.stored = map[yr.Tenant]Record{}
	}
	for _, e := range events {
		var record Record
		if tenant := yr.Tenant(strings.TrimPrefix(e.Key, prefix)); e.Deleted {
			delete(r.stored, tenant)
		} else if json.Unmarshal(e.Value, &record) == nil {
			r.stored[tenant] = record
		}
	}
	r.publish()
}

// SuspendHere suspends one tenant on this node only, and ends that for the tenant of the call before. "" names none.
func (r *Registry) SuspendHere(tenant yr.Tenant) {
	r.applying.Lock()
	defer r.applying.Unlock()
	r.suspendedHere = tenant
	r.publish()
}

// publish needs applying.
func (r *Registry) publish() {
	all := map[yr.Tenant]Record{}
	maps.Copy(all, r.stored)
	if r.suspendedHere != "" {
		all[r.suspendedHere] = Record{Suspended: true}
	}
	r.onChange(all)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = all
	for tenant, l := range r.lives {
		if all[tenant].Suspended {
			l.end(ErrSuspended(tenant))
			delete(r.lives, tenant)
		}
	}
}

// ErrSuspended is the error for the work of a suspended tenant.
func ErrSuspended(tenant yr.Tenant) error {
	return yr.E("authorize", yr.Unauthorized, "tenant %s is suspended; an administrator can run `yr tenants resume %[1]s`", tenant)
}

// All returns the records that this node knows. The caller must not modify them.
func (r *Registry) All() map[yr.Tenant]Record {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.all
}

// AwaitLoaded waits until this node has read the records once.
func (r *Registry) AwaitLoaded(ctx context.Context) error {
	if r == nil {
		return nil
	}
	select {
	case <-r.loaded:
		return nil
	case <-ctx.Done():
		return yr.E("authorize", yr.Communication, "this node has not read the tenants from the masters yet; try again")
	}
}

// Admit fails for a suspended tenant. For another, it returns a context that a suspension ends, with that error as its cause.
func (r *Registry) Admit(tenant yr.Tenant) (context.Context, error) {
	if r == nil {
		return context.Background(), nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.all[tenant].Suspended {
		return nil, ErrSuspended(tenant)
	}
	l, ok := r.lives[tenant]
	if !ok {
		l.ctx, l.end = context.WithCancelCause(context.Background())
		r.lives[tenant] = l
	}
	return l.ctx, nil
}

// Change stores a change of a tenant's record, and gives this node a moment to apply it. change may be called again.
func (r *Registry) Change(ctx context.Context, tenant yr.Tenant, change func(*Record) error) error {
	for key := prefix + string(tenant); ; {
		record := Record{Version: formatVersion, Quota: map[string]float64{}}
		stored, err := r.read(ctx, key, &record)
		if err == nil && record.Version > formatVersion {
			err = yr.E("change tenant "+string(tenant), yr.ParamInvalid, "a later release has written its record; ask an upgraded node")
		}
		if err == nil {
			err = change(&record)
		}
		if err != nil {
			return err
		}
		write := durable.Write{Key: key, Delete: record.equal(Record{})}
		if !write.Delete {
			write.Value, _ = json.Marshal(record)
		}
		done, err := r.records.Apply(ctx, durable.Txn{If: []durable.Condition{{Key: key, Revision: stored.Revision}}, Do: []durable.Write{write}})
		if err != nil {
			return err
		}
		if done.OK {
			r.await(ctx, tenant, record)
			return nil
		}
	}
}

// await gives up after a second, because another change may have followed.
func (r *Registry) await(ctx context.Context, tenant yr.Tenant, want Record) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for waiting := true; waiting && !r.All()[tenant].equal(want); {
		waiting = retry.Sleep(ctx, time.Millisecond)
	}
}

func (r Record) equal(other Record) bool {
	return r.Suspended == other.Suspended && r.Removing == other.Removing && maps.Equal(r.Quota, other.Quota)
}
