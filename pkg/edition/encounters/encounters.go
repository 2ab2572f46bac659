// Package encounters keeps, in the records, which old defaults the programs of each tenant have met.
// It is only a diagnostic: the program has printed the same, so a report that cannot be stored is dropped.
package encounters

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/durable"
	"yr/pkg/edition"
	"yr/pkg/yr"
)

const (
	prefix = "old-rules/" // followed by a tenant; the value is a JSON array, the latest encounter first

	maxPerTenant = 200
	retention    = 30 * 24 * time.Hour
	// rewriteAfter keeps thousands of workers with the same report from causing thousands of writes.
	rewriteAfter = time.Hour
	maxQueued    = 256
	maxRecent    = 4096
	writeTimeout = 30 * time.Second
)

// Recorder stores reports in the background.
type Recorder struct {
	records durable.Store
	log     zerolog.Logger
	queue   chan edition.Encounter
	cancel  context.CancelFunc
	writer  sync.WaitGroup
}

// New returns a recorder, which stores nothing before Open.
func New(records durable.Store, log zerolog.Logger) *Recorder {
	return &Recorder{records: records, log: log, queue: make(chan edition.Encounter, maxQueued), cancel: func() {}}
}

// Open starts the writer.
func (r *Recorder) Open(ctx context.Context) error {
	ctx, r.cancel = context.WithCancel(context.WithoutCancel(ctx))
	r.writer.Go(func() { r.run(ctx) })
	return nil
}

// Close stops the writer.
func (r *Recorder) Close(context.Context) error {
	r.cancel()
	r.writer.Wait()
	return nil
}

// Report queues an encounter without a time, and never blocks. It ignores rules that this release does not know.
func (r *Recorder) Report(met edition.Encounter) {
	if _, known := met.Rule.Describe(); !known {
		return
	}
	met.Application, met.Program = fmt.Sprintf("%.100s", met.Application), fmt.Sprintf("%.100s", met.Program)
	select {
	case r.queue <- met:
	default:
	}
}

func (r *Recorder) run(ctx context.Context) {
	stored := map[edition.Encounter]time.Time{}
	for {
		select {
		case <-ctx.Done():
			return
		case met := <-r.queue:
			if time.Since(stored[met]) < rewriteAfter {
				continue
			}
			if err := r.store(ctx, met); err != nil {
				r.log.Info().Err(err).Str("rule", string(met.Rule)).Msg("the report of an old default was not stored")
				continue
			}
			if len(stored) >= maxRecent {
				clear(stored)
			}
			stored[met] = time.Now()
		}
	}
}

func (r *Recorder) store(ctx context.Context, met edition.Encounter) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	met.Last = time.Now().UTC()
	isSame := func(other edition.Encounter) bool {
		other.Last = met.Last
		return other == met
	}
	for {
		record, _, err := r.records.Get(ctx, keyOf(met.Tenant))
		if err != nil {
			return err
		}
		list, err := decode(record)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(list, isSame); i >= 0 && time.Since(list[i].Last) < rewriteAfter {
			return nil // another node has stored it
		}
		list = slices.Insert(slices.DeleteFunc(list, isSame), 0, met)
		value, err := json.Marshal(list[:min(len(list), maxPerTenant)])
		if err != nil {
			return err
		}
		if _, ok, err := durable.CompareAndSet(ctx, r.records, keyOf(met.Tenant), record.Revision, value); ok || err != nil {
			return err
		}
	}
}

// List returns the encounters of a tenant, or without a tenant those of all. Each tenant's latest comes first.
func List(ctx context.Context, records durable.Store, tenant yr.Tenant) (all []edition.Encounter, err error) {
	if tenant != "" {
		record, _, err := records.Get(ctx, keyOf(tenant))
		if err != nil {
			return nil, err
		}
		return decode(record)
	}
	for record, err := range durable.All(ctx, records, prefix) {
		if err != nil {
			return nil, err
		}
		list, err := decode(record)
		if err != nil {
			return nil, err
		}
		all = append(all, list...)
	}
	return all, nil
}

func keyOf(tenant yr.Tenant) string { return prefix + url.PathEscape(string(tenant)) }

// decode leaves out the encounters that have passed their retention.
func decode(record durable.Record) (list []edition.Encounter, err error) {
	if len(record.Value) > 0 {
		err = json.Unmarshal(record.Value, &list)
	}
	return slices.DeleteFunc(list, func(e edition.Encounter) bool { return time.Since(e.Last) > retention }), err
}
