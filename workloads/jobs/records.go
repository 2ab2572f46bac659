package jobs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	core "yr/pkg/yr"
	"yr/workloads/ownership"
)

// The layout of the records. A job's state and log share a lease, which the owner renews until the job ends. The lease also distinguishes
// the job from earlier jobs with the same ID.
const (
	statesPrefix    = "jobs/states/" // TENANT/ID: a SubmissionView as JSON
	workItemsPrefix = "jobs/duties/" // NODE/LEASE, with the node that accepted the job: a workItem as JSON
	logsPrefix      = "jobs/logs/"   // LEASE/PAGE: bytes

	retention = 30 * 24 * time.Hour // after the job's end, counted only while the cluster runs
)

// job is a decoded state record.
type job struct {
	core.SubmissionView
	lease    durable.Lease
	revision durable.Revision
}

// workItem tells the next owner about a job that may have a driver. It survives the deletion of the job.
type workItem struct {
	Tenant core.Tenant   `json:"tenant"`
	ID     string        `json:"id"`
	Lease  durable.Lease `json:"lease"`
	Read   int64         `json:"read"`   // bytes of the driver's output that have been processed
	Logged int64         `json:"logged"` // total bytes appended to the log
	// Owned means that the item is claimed through package ownership. In older releases, the node in the key runs the job without a claim.
	Owned bool `json:"owned,omitempty"`

	key   string
	fence []durable.Condition // the condition of the owner's writes

	stopping bool // the job is being stopped, so its log must not wait for space
}

func (j job) workItem() workItem { return workItem{Tenant: j.Tenant, ID: j.ID, Lease: j.lease} }

func tenantOfItem(r durable.Record) core.Tenant {
	var item workItem
	_ = json.Unmarshal(r.Value, &item) // an unreadable item is not run
	return item.Tenant
}

func stateKey(tenant core.Tenant, id string) string {
	return statesPrefix + string(cmp.Or(tenant, core.DefaultTenant)) + "/" + id
}

func workItemsOf(node core.Node) string { return workItemsPrefix + url.PathEscape(string(node)) + "/" }

// encode marshals a value whose encoding cannot fail.
func encode(v any) []byte {
	text, _ := json.Marshal(v)
	return text
}

func decode(r durable.Record) (job, error) {
	j := job{lease: r.Lease, revision: r.Revision}
	err := json.Unmarshal(r.Value, &j.SubmissionView)
	return j, core.Wrap("read "+r.Key, core.VersionMismatch, err)
}

func (js *Jobs) create(ctx context.Context, v core.SubmissionView, item workItem) error {
	key := stateKey(v.Tenant, v.ID)
	result, err := js.opt.Records.Apply(ctx, durable.Txn{
		If: []durable.Condition{{Key: key}},
		Do: []durable.Write{{Key: key, Value: encode(v), Lease: item.Lease}, {Key: item.key, Value: encode(item)}},
	})
	if err == nil && !result.OK {
		return core.E(opSubmit, core.KeyExists, "there is a job %s already; choose another id, or delete that job", v.ID)
	}
	return core.Wrap("submit job "+v.ID, core.Communication, err)
}

func (js *Jobs) read(ctx context.Context, tenant core.Tenant, id string) (job, error) {
	if !validName.MatchString(id) {
		return job{}, notFound(id)
	}
	r, ok, err := js.opt.Records.Get(ctx, stateKey(tenant, id))
	switch {
	case err != nil:
		return job{}, core.Wrap("job "+id, core.Communication, err)
	case !ok:
		return job{}, notFound(id)
	}
	return decode(r)
}

func notFound(id string) error {
	return core.E(fmt.Sprintf("job %.140q", id), core.InstanceNotFound, "there is none; `yr list jobs` shows which there are")
}

// readItem reads a work item's job. A later job with the same ID counts as not found.
func (js *Jobs) readItem(ctx context.Context, item workItem) (job, error) {
	j, err := js.read(ctx, item.Tenant, item.ID)
	if err == nil && j.lease != item.Lease {
		return job{}, notFound(item.ID)
	}
	return j, err
}

// update edits a job unless it has ended, and returns the resulting job.
func (js *Jobs) update(ctx context.Context, item workItem, edit func(*core.SubmissionView)) (job, error) {
	key := stateKey(item.Tenant, item.ID)
	for {
		j, err := js.readItem(ctx, item)
		if err != nil || j.State.Ended() {
			return j, err
		}
		edit(&j.SubmissionView)
		result, err := js.opt.Records.Apply(ctx, durable.Txn{
			If: append([]durable.Condition{{Key: key, Revision: j.revision}}, item.fence...),
			Do: []durable.Write{{Key: key, Value: encode(j.SubmissionView), Lease: j.lease}},
		})
		if err == nil && !result.OK && len(item.fence) > 0 && result.Current[1].Revision != item.fence[0].Revision {
			err = ownership.ErrLeaseLost
		}
		if err != nil || result.OK {
			return j, core.Wrap("job "+item.ID, core.Communication, err)
		}
	}
}

// scan visits the records under a prefix, starting at a key.
func (js *Jobs) scan(ctx context.Context, prefix, from string, visit func(durable.Record) error) error {
	for {
		page, err := js.opt.Records.Range(ctx, from, durable.PrefixEnd(prefix), 0)
		if err != nil {
			return err
		}
		for _, r := range page.Records {
			if err := visit(r); err != nil {
				return err
			}
			from = r.Key + "\x00"
		}
		if !page.More {
			return nil
		}
	}
}

// retryStep repeats a step until it succeeds, its job or driver is gone, or ctx ends. Jobs thus survive an outage of the masters.
func (js *Jobs) retryStep(ctx context.Context, step func(context.Context) error) error {
	for logged := false; ; logged = true {
		attempt, cancel := context.WithTimeout(ctx, requestTimeout)
		err := step(attempt)
		cancel()
		if err == nil || errors.Is(err, core.InstanceNotFound) || errors.Is(err, durable.ErrLeaseGone) || !retry.Sleep(ctx, retryDelay) {
			return err
		}
		if !logged {
			js.opt.Log.Warn().Err(err).Msg("a step of a job has failed, and is tried until it succeeds")
		}
	}
}
