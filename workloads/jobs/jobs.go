// Package jobs runs commands that were submitted to the cluster, and remembers what became of them.
//
// A job is a record, and so is the end of what it printed: every node answers for every job. Its owner, the
// home, has a detached instance made, the driver, which runs the command on whichever node has room. It copies
// the driver's news to the records. The next home finds the driver by its name. No command is started twice.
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
	"yr/pkg/packages"
	"yr/pkg/retry"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/ownership"
	"yr/workloads/pool"
)

const (
	// MaxActive is how many jobs that have not ended a node is the home of.
	MaxActive = 1000

	requestTimeout = 10 * time.Second       // with the masters, and with a job that is to stop
	pollInterval   = 100 * time.Millisecond // at a job that somebody waits for
	retryDelay     = 500 * time.Millisecond // what failed and must be done
)

// Options of Jobs.
type Options struct {
	*ownership.Member
	Workers  *pool.Workers
	Packages *packages.Store
	Client   func(context.Context, core.Tenant) (*yr.Client, error) // a session with this node; it is not closed here
	Log      zerolog.Logger
}

// Jobs are those of the cluster, as one node has to do with them. It is safe for concurrent use.
type Jobs struct {
	opt     Options
	items   *ownership.WorkItems
	stop    context.CancelFunc
	opening sync.WaitGroup
	owned   atomic.Int32 // jobs that this node sees through
}

// New makes Jobs that are closed.
func New(o Options) *Jobs {
	js := &Jobs{opt: o}
	js.items = ownership.NewWorkItems(o.Member, workItemsPrefix, js.own)
	return js
}

// Open has a master take up the jobs that have no home.
func (js *Jobs) Open(context.Context) error {
	js.items.Open(func() bool { return js.opt.Master }, js.mayClaim)
	ctx, stop := context.WithCancel(context.Background())
	js.stop = stop
	js.opening.Go(func() { _ = js.retryStep(ctx, js.upgradeWorkItems) })
	return nil
}

// Close leaves the jobs of this node to their next home.
func (js *Jobs) Close(ctx context.Context) error {
	js.stop()
	js.opening.Wait()
	js.items.Close(ctx)
	return nil
}

// Submit returns when the job is in the records. The code is KeyExists if its id is taken.
func (js *Jobs) Submit(ctx context.Context, s core.Submission) (core.SubmissionView, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout) // a job that is written must be run
	defer cancel()
	setDefaults(&s)
	if err := js.admit(ctx, &s); err != nil {
		return core.SubmissionView{}, err
	}
	lease, err := js.opt.Records.Grant(ctx, retention)
	if err != nil {
		return core.SubmissionView{}, core.Wrap(opSubmit, core.Communication, err)
	}
	item := workItem{Tenant: s.Tenant, ID: s.ID, Lease: lease, Owned: true}
	item.key = fmt.Sprint(workItemsOf(js.opt.Node), lease)
	v := core.SubmissionView{
		Submission: s, State: core.SubmissionPending, Home: js.opt.Node, Submitted: time.Now().UTC(),
		Reason: "it waits for room or for its environment; `yr why " + item.driverName() + "` says which",
	}
	err = js.create(ctx, v, item)
	if err == nil || errors.Is(err, durable.ErrUnknown) {
		js.items.Claim(item.key)
	} else {
		_ = js.opt.Records.Revoke(ctx, lease) // else it runs out
	}
	return v, err
}

func (js *Jobs) admit(ctx context.Context, s *core.Submission) error {
	if err := check(s); err != nil {
		return err
	}
	if active := js.owned.Load(); active >= MaxActive {
		return core.E(opSubmit, core.RateLimited, "node %s has taken %d jobs that have not ended; wait, stop some, or submit to another node", js.opt.Node, active)
	}
	if !packages.IsStored(s.WorkingDir) {
		return nil
	}
	_, err := js.opt.Packages.Find(ctx, s.WorkingDir)
	if errors.Is(err, core.ObjectNotFound) {
		return invalid("%v", err)
	}
	return err
}

// Get shows a job. The code is InstanceNotFound if there is none.
func (js *Jobs) Get(ctx context.Context, tenant core.Tenant, id string) (core.SubmissionView, error) {
	j, err := js.current(ctx, tenant, id)
	return j.SubmissionView, err
}

func (js *Jobs) current(ctx context.Context, tenant core.Tenant, id string) (job, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return js.read(ctx, tenant, id)
}

// List shows the jobs of a tenant, or of all if it is empty, the newest first.
func (js *Jobs) List(ctx context.Context, tenant core.Tenant) (all []core.SubmissionView, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	prefix := statesPrefix
	if tenant != "" {
		prefix = stateKey(tenant, "")
	}
	err = js.scan(ctx, prefix, prefix, func(r durable.Record) error {
		j, err := decode(r)
		if err == nil {
			all = append(all, j.SubmissionView)
		}
		return err
	})
	slices.SortStableFunc(all, func(a, b core.SubmissionView) int { return b.Submitted.Compare(a.Submitted) })
	return all, core.Wrap("list jobs", core.Communication, err)
}

// Stop ends a job, and waits for that for some seconds. It reports false if the job had ended before.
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

// Delete forgets a job and its log. The code is AlreadyRunning if it has not ended.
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
