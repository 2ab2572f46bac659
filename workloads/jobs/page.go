package jobs

// Pages of the list of jobs.

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/listing"
	core "yr/pkg/yr"
)

const opList = "list jobs"

// Filter selects jobs. An empty field selects all.
type Filter struct {
	Tenant core.Tenant
	State  core.SubmissionState
	Node   core.Node // where the job runs or ran
}

func newList(records durable.Store) *listing.Records[Filter] {
	return listing.NewRecords(listing.Kind[Filter]{Store: records, Prefix: statesPrefix, Describe: describe, Widen: widen})
}

func describe(r durable.Record) (Filter, time.Time) {
	var v struct {
		State     core.SubmissionState `json:"state"`
		Node      core.Node            `json:"node"`
		Submitted time.Time            `json:"submitted"`
	}
	_ = json.Unmarshal(r.Value, &v) // an unreadable job is listed last, and fails the page that has it
	tenant, _, _ := strings.Cut(strings.TrimPrefix(r.Key, statesPrefix), "/")
	return Filter{core.Tenant(tenant), v.State, v.Node}, v.Submitted
}

func widen(f Filter) []Filter {
	all := make([]Filter, 0, 8)
	for _, tenant := range []core.Tenant{"", f.Tenant} {
		all = append(all, Filter{tenant, "", ""}, Filter{tenant, f.State, ""})
		if f.Node != "" {
			all = append(all, Filter{tenant, "", f.Node}, Filter{tenant, f.State, f.Node})
		}
	}
	return all
}

// Page returns some of the jobs that a filter selects, newest first, and the number of all of them.
func (js *Jobs) Page(ctx context.Context, f Filter, offset, limit int) ([]core.SubmissionView, int, error) {
	records, total, err := js.list.Page(ctx, listing.Query[Filter]{Filter: f, Offset: offset, Limit: limit})
	views := make([]core.SubmissionView, len(records))
	for i, r := range records {
		j, err := decode(r)
		if err != nil {
			return nil, 0, err
		}
		views[i] = j.SubmissionView
	}
	return views, total, core.Wrap(opList, core.Communication, err)
}
