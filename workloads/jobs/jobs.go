// Package jobs runs commands that are submitted to the cluster, and stores their results.
//
// A job's state and the tail of its output are records, so any node can serve requests about any job. The job's owner creates a detached
// instance, the driver, which runs the command on a node with free capacity. The owner copies the driver's updates to the records, and a
// later owner finds the driver by name. No command is started twice, unless its job has retries.
package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/durable"
	"yr/pkg/edition"
	"yr/pkg/images"
	"yr/pkg/listing"
	"yr/pkg/packages"
	"yr/pkg/quota"
	"yr/pkg/retry"
	"yr/pkg/share"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/ownership"
	"yr/workloads/pool"
)

const (
	// MaxActive limits the unfinished jobs that one node owns.
	MaxActive = 1000

	requestTimeout = 10 * time.Second       // for the records, and for a job to stop
	pollInterval   = 100 * time.Millisecond // while waiting for a job
	retryDelay     = 500 * time.Millisecond // between attempts of a step that must succeed
)

// Options configure Jobs.
type Options struct {
	*ownership.Member
	Workers  *pool.Workers
	Packages *packages.Store
	Client   func(context.Context, core.Tenant) (*yr.Client, error) // returns a shared session with this node, which Jobs does not close
	Log      zerolog.Logger
}

// Jobs is one node's access to the cluster's jobs. It is safe for concurrent use.
type Jobs struct {
	opt     Options
	items   *ownership.WorkItems
	stop    context.CancelFunc
	opening sync.WaitGroup
	lines   pool.Lines   // of the jobs that wait for room
	owned   atomic.Int32 // jobs that this node owns
	list    *listing.Records[Filter]
}

// New returns a Jobs that must be opened before use.
func New(o Options) *Jobs {
	js := &Jobs{opt: o, list: newList(o.Records)}
	js.items = ownership.NewWorkItems(o.Member, workItemsPrefix, js.own)
	js.items.Meter, js.items.TenantOf = o.Shares.Meter(quota.Jobs, share.Fixed(MaxActive)), tenantOfItem
	return js
}

// Open starts taking over jobs without an owner, if this node is a master.
func (js *Jobs) Open(context.Context) error {
	js.items.Open(func() bool { return js.opt.Master }, js.mayClaim)
	ctx, stop := context.WithCancel(context.Background())
	js.stop = stop
	js.opening.Go(func() { _ = js.retryStep(ctx, js.upgradeWorkItems) })
	js.opening.Go(func() { js.list.Run(ctx) })
	if js.opt.Master {
		js.list.Preload()
	}
	return nil
}

// Close leaves this node's jobs running for their next owner.
func (js *Jobs) Close(ctx context.Context) error {
	js.stop()
	js.opening.Wait()
	js.items.Close(ctx)
	return nil
}

// Submit stores a new job and starts it in the background. It fails with KeyExists if the ID is taken.
func (js *Jobs) Submit(ctx context.Context, s core.Submission) (core.SubmissionView, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout) // a stored job must run even if the caller has gone
	defer cancel()
	setDefaults(&s)
	if err := js.admit(ctx, &s); err != nil {
		return core.SubmissionView{}, err
	}
	if err := js.items.Meter.Take(s.Tenant); err != nil {
		return core.SubmissionView{}, core.Wrap(opSubmit, core.RateLimited, err)
	}
	defer js.items.Meter.Add(s.Tenant, -1) // by then its work item counts
	lease, err := js.opt.Records.Grant(ctx, retention)
	if err != nil {
		return core.SubmissionView{}, core.Wrap(opSubmit, core.Communication, err)
	}
	item := workItem{Tenant: s.Tenant, ID: s.ID, Lease: lease, Owned: true}
	item.key = fmt.Sprint(workItemsOf(js.opt.Node), lease)
	v := core.SubmissionView{
		Submission: s, State: core.SubmissionPending, Home: js.opt.Node, Submitted: time.Now().UTC(),
		Reason: item.reasonStarting(),
	}
	err = js.create(ctx, v, item)
	if err == nil || errors.Is(err, durable.ErrUnknown) {
		js.items.Claim(item.key, s.Tenant)
	} else {
		_ = js.opt.Records.Revoke(ctx, lease) // on failure, the lease expires
	}
	return v, err
}

func (js *Jobs) admit(ctx context.Context, s *core.Submission) error {
	if err := check(s); err != nil {
		return err
	}
	if err := js.opt.CheckEdition(s.Env[edition.Variable]); err != nil {
		return err
	}
	if active := js.owned.Load(); active >= MaxActive {
		return core.E(opSubmit, core.RateLimited, "node %s has taken %d jobs that have not ended; wait, stop some, or submit to another node", js.opt.Node, active)
	}
	if len(s.Mounts) > 0 && s.Image == "" {
		return core.E(opSubmit, core.ParamInvalid, "mounts need an image; a job without one sees the node's directories")
	}
	pinned, err := images.Pin(ctx, s.Image)
	if err != nil {
		return err
	}
	s.Image, s.Pip = pinned, core.WithImageGuard(s.Pip, pinned)
	return js.ResolvePackage(ctx, "", s)
}

// ResolvePackage replaces a job's working_dir with the stored URI. It fails if the tenant has not uploaded the package.
func (js *Jobs) ResolvePackage(ctx context.Context, uploader core.Tenant, s *core.Submission) error {
	if !packages.IsStored(s.WorkingDir) {
		return nil
	}
	p, err := js.opt.Packages.FindFor(ctx, uploader, s.WorkingDir)
	if errors.Is(err, core.ObjectNotFound) {
		return invalid("%v", err)
	}
	s.WorkingDir = p.URI
	return err
}

// Get returns a job, or fails with InstanceNotFound.
func (js *Jobs) Get(ctx context.Context, tenant core.Tenant, id string) (core.SubmissionView, error) {
	j, err := js.current(ctx, tenant, id)
	return j.SubmissionView, err
}

func (js *Jobs) current(ctx context.Context, tenant core.Tenant, id string) (job, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return js.read(ctx, tenant, id)
}

// List returns all jobs of a tenant, newest first, for the APIs that have no pages.
func (js *Jobs) List(ctx context.Context, tenant core.Tenant) (all []core.SubmissionView, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	prefix := stateKey(tenant, "")
	err = js.scan(ctx, prefix, prefix, func(r durable.Record) error {
		j, err := decode(r)
		if err == nil {
			all = append(all, j.SubmissionView)
		}
		return err
	})
	slices.SortStableFunc(all, func(a, b core.SubmissionView) int { return b.Submitted.Compare(a.Submitted) })
	return all, core.Wrap(opList, core.Communication, err)
}

// Stop requests a job to stop, and waits up to requestTimeout for its end. stopped is false if the job had already ended.
func (js *Jobs) Stop(ctx context.Context, tenant core.Tenant, id string) (v core.SubmissionView, stopped bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	j, err := js.current(ctx, tenant, id)
	if err == nil {
		j, err = js.update(ctx, j.workItem(), func(v *core.SubmissionView) { v.Stopping = true })
	}
	if err != nil || j.State.Ended() {
		return j.SubmissionView, false, err
	}
	for !j.State.Ended() && retry.Sleep(ctx, pollInterval) {
		now, err := js.current(ctx, tenant, id)
		if err != nil || now.lease != j.lease {
			break
		}
		j = now
	}
	return j.SubmissionView, true, nil
}

// Delete deletes a job and its log. It fails with AlreadyRunning if the job has not ended.
func (js *Jobs) Delete(ctx context.Context, tenant core.Tenant, id string) (core.SubmissionView, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	j, err := js.current(ctx, tenant, id)
	switch {
	case err != nil:
	case !j.State.Ended():
		err = core.E("delete job "+id, core.AlreadyRunning, "it is %s; stop it first", j.State)
	default:
		err = core.Wrap("delete job "+id, core.Communication, js.opt.Records.Revoke(ctx, j.lease))
	}
	return j.SubmissionView, err
}
