package tenants

// The last removal of each name stays in the records, so that a node that was away learns of it, however late it returns.

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

const removalsPrefix = "tenant-removals/" // NAME: a removal as JSON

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

// Removals asks the masters for the time of the last removal of each name.
func (r *Registry) Removals(ctx context.Context) (map[yr.Tenant]time.Time, error) {
	all := map[yr.Tenant]time.Time{}
	for stored, err := range durable.All(ctx, r.records, removalsPrefix) {
		var last removal
		if err == nil {
			err = json.Unmarshal(stored.Value, &last)
		}
		if err != nil {
			return nil, err
		}
		all[yr.Tenant(strings.TrimPrefix(stored.Key, removalsPrefix))] = last.Time
	}
	return all, nil
}
