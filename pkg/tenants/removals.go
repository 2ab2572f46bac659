package tenants

// The last removal of each name stays in the records, so that a node that was away learns of it. When a removal is
// forgotten, only its revision stays, by which a node can still tell that it has missed one.

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

const (
	removalsPrefix = "tenant-removals/"          // NAME: a removal as JSON
	forgottenKey   = "tenant-removals.forgotten" // a forgottenRemovals as JSON
)

// RemovalRetention is how long the records keep a removal.
const RemovalRetention = 90 * 24 * time.Hour

type forgottenRemovals struct {
	Version  int              `json:"v"`
	Revision durable.Revision `json:"revision"` // the highest that the record of a forgotten removal had
}

// Removals are the removals of a cluster.
type Removals struct {
	Times     map[yr.Tenant]time.Time // of the last removal of each name, unless it is forgotten
	Latest    durable.Revision        // of the last removal, even if it is forgotten
	Forgotten durable.Revision        // of the last forgotten removal
}

type removal struct {
	Version int `json:"v"`
	// Time is when the deletion of the files began. It identifies the removal, and is later than that of the one before.
	Time time.Time `json:"time"`
}

// RecordRemoval stores that a tenant's files are being deleted, and returns the time of that removal. All nodes that
// take part in one removal get the same time. It fails unless the tenant is being removed.
func (r *Registry) RecordRemoval(ctx context.Context, tenant yr.Tenant, now time.Time) (time.Time, error) {
	for key := removalsPrefix + string(tenant); ; {
		var record Record
		var last removal
		begun, err := r.read(ctx, prefix+string(tenant), &record)
		if err != nil {
			return now, err
		}
		if !record.Removing {
			return now, yr.E("delete a tenant's files", yr.KeyExists,
				"tenant %.140q is not being removed; use `yr tenants remove`", tenant)
		}
		stored, err := r.read(ctx, key, &last)
		if err != nil || stored.Revision > begun.Revision {
			return last.Time, err
		}
		next := removal{Version: formatVersion, Time: now.UTC()}
		if !next.Time.After(last.Time) { // the clocks of nodes differ
			next.Time = last.Time.Add(time.Nanosecond)
		}
		value, _ := json.Marshal(next)
		done, err := r.records.Apply(ctx, durable.Txn{
			If: []durable.Condition{{Key: key, Revision: stored.Revision}, {Key: begun.Key, Revision: begun.Revision}},
			Do: []durable.Write{{Key: key, Value: value}},
		})
		if err != nil || done.OK {
			return next.Time, err
		}
	}
}

// read leaves value unchanged if there is no such record.
func (r *Registry) read(ctx context.Context, key string, value any) (durable.Record, error) {
	stored, found, err := r.records.Get(ctx, key)
	if found {
		err = json.Unmarshal(stored.Value, value)
	}
	return stored, err
}

// Removals asks the masters for the removals. It may leave out one that is recorded meanwhile, but then Latest is
// before that one.
func (r *Registry) Removals(ctx context.Context) (Removals, error) {
	all := Removals{Times: map[yr.Tenant]time.Time{}}
	began, err := r.records.Range(ctx, removalsPrefix, durable.PrefixEnd(removalsPrefix), 1)
	if err != nil {
		return all, err
	}
	for stored, err := range durable.All(ctx, r.records, removalsPrefix) {
		var last removal
		if err == nil {
			err = json.Unmarshal(stored.Value, &last)
		}
		if err != nil {
			return all, err
		}
		all.Times[yr.Tenant(strings.TrimPrefix(stored.Key, removalsPrefix))] = last.Time
		all.Latest = max(all.Latest, min(stored.Revision, began.Revision))
	}
	var forgotten forgottenRemovals
	_, err = r.read(ctx, forgottenKey, &forgotten)
	all.Forgotten, all.Latest = forgotten.Revision, max(all.Latest, forgotten.Revision)
	return all, err
}

// ForgetOldRemovals deletes the removals that are older than RemovalRetention. One that changes meanwhile stays.
func (r *Registry) ForgetOldRemovals(ctx context.Context, now time.Time) error {
	for stored, err := range durable.All(ctx, r.records, removalsPrefix) {
		var last removal
		if err == nil {
			err = json.Unmarshal(stored.Value, &last)
		}
		if err == nil && now.Sub(last.Time) > RemovalRetention {
			err = r.forgetRemoval(ctx, stored)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *Registry) forgetRemoval(ctx context.Context, stored durable.Record) error {
	var forgotten forgottenRemovals
	before, err := r.read(ctx, forgottenKey, &forgotten)
	if err != nil {
		return err
	}
	forgotten = forgottenRemovals{Version: formatVersion, Revision: max(forgotten.Revision, stored.Revision)}
	value, _ := json.Marshal(forgotten)
	_, err = r.records.Apply(ctx, durable.Txn{
		If: []durable.Condition{
			{Key: stored.Key, Revision: stored.Revision}, {Key: forgottenKey, Revision: before.Revision},
		},
		Do: []durable.Write{{Key: stored.Key, Delete: true}, {Key: forgottenKey, Value: value}},
	})
	return err
}
