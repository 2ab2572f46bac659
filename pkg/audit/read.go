package audit

import (
	"context"
	"encoding/json"
	"time"

	"yr/pkg/durable"
	"yr/pkg/listing"
	"yr/pkg/yr"
)

func newListByTenant(records durable.Store) *listing.Records[yr.Tenant] {
	return listing.NewRecords(listing.Kind[yr.Tenant]{
		Store: records, Prefix: prefix,
		Describe: func(r durable.Record) (yr.Tenant, time.Time) {
			var e Entry
			_ = json.Unmarshal(r.Value, &e) // a damaged entry has no tenant, and fails the administrators' page
			return e.Tenant, time.Time{}    // the keys have the order
		},
		Widen: func(tenant yr.Tenant) []yr.Tenant { return []yr.Tenant{tenant} },
	})
}

// Read returns up to limit entries of a tenant, the newest first. The empty tenant selects all entries.
func (l *Log) Read(ctx context.Context, tenant yr.Tenant, from string, limit int) (Page, error) {
	const op = "read the audit log"
	found := Page{Items: []Entry{}}
	records, err := l.records(ctx, tenant, prefix+from[:min(len(from), MaxText)], limit+1)
	if err != nil {
		return found, yr.Wrap(op, yr.Communication, err)
	}
	if len(records) > limit {
		records, found.Next = records[:limit], records[limit].Key[len(prefix):]
	}
	for _, r := range records {
		var e Entry
		if err := json.Unmarshal(r.Value, &e); err != nil {
			return found, yr.E(op, yr.Internal, "record %q is damaged: %v", r.Key, err)
		}
		found.Items = append(found.Items, e)
	}
	return found, nil
}

// records returns fewer than limit only at the end of the log.
func (l *Log) records(ctx context.Context, tenant yr.Tenant, from string, limit int) (all []durable.Record, err error) {
	for len(all) < limit {
		var page durable.Page
		if want := min(limit-len(all), durable.MaxPage); tenant == "" {
			page, err = l.opt.Records.Range(ctx, from, durable.PrefixEnd(prefix), want)
		} else {
			page.Records, _, err = l.byTenant.Page(ctx, listing.Query[yr.Tenant]{Filter: tenant, From: from, Limit: want})
		}
		if err != nil || len(page.Records) == 0 {
			break
		}
		all = append(all, page.Records...)
		from = all[len(all)-1].Key + "\x00"
	}
	return all, err
}
