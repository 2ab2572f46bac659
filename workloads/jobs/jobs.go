// Package jobs runs commands that were submitted to the cluster, and remembers what became of them.
//
// A job is a record, and so is the end of what it printed: every node answers for every job. The node
// that took a job is its home. It makes a detached instance, the driver, which runs the command on
// whichever node has room, and copies the driver's news to the records. A daemon that crashed finds its
// drivers again by their names. An instance ends with its home, so whoever reads a job whose home is
// lost writes down that it has failed. No command is started twice.
package jobs

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/durable"
	"yr/pkg/packages"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
)

const (
	// MaxActive is how many jobs that have not ended a node is the home of.
	MaxActive = 1000

	patience  = 10 * time.Second       // with the masters, and with a job that is to stop
	lookAgain = 100 * time.Millisecond // at a job that somebody waits for
	tryAgain  = 500 * time.Millisecond // what failed and must be done
)

// Options of Jobs.
type Options struct {
	Node     core.Node
	Records  durable.Store
	Packages *packages.Store
	Client   func(context.Context, core.Tenant) (*yr.Client, error) // a session with this node; it is not closed here
	Nodes    func(context.Context) ([]core.NodeView, error)         // of the cluster
	Log      zerolog.Logger
}

// Jobs are those of the cluster, as one node has to do with them. It is safe for concurrent use.
type Jobs struct {
	opt     Options
	life    context.Context // ends with Close
	stop    context.CancelFunc
	running sync.WaitGroup

	mu    sync.Mutex
	homed map[durable.Lease]bool  // jobs that a goroutine here sees through
	alive map[core.Node]time.Time // when the leader last said so
}

// New makes Jobs that are closed.
func New(o Options) *Jobs { return &Jobs{opt: o, homed: map[durable.Lease]bool{}} }

// Open takes up the jobs that an earlier daemon of this node has left, without waiting for the masters.
func (js *Jobs) Open(context.Context) error {
	js.life, js.stop = context.WithCancel(context.Background())
	js.running.Go(func() { _ = js.insist(js.life, js.resume) })
	return nil
}

// Close leaves the jobs of this node to its next daemon.
func (js *Jobs) Close(context.Context) error {
	js.mu.Lock()
	if js.stop != nil {
		js.stop()
	}
	js.mu.Unlock()
	js.running.Wait()
	return nil
}

// Submit returns when the job is in the records. The code is KeyExists if its id is taken.
func (js *Jobs) Submit(ctx context.Context, s core.Submission) (core.SubmissionView, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience) // a job that is written must be run
	defer cancel()
	complete(&s)
	if err := js.admit(ctx, &s); err != nil {
		return core.SubmissionView{}, err
	}
	lease, err := js.opt.Records.Grant(ctx, keep)
	if err != nil {
		return core.SubmissionView{}, core.Wrap(submitting, core.Communication, err)
	}
	d := duty{Tenant: s.Tenant, ID: s.ID, Lease: lease}
	v := core.SubmissionView{
		Submission: s, State: core.SubmissionPending, Home: js.opt.Node, Submitted: time.Now().UTC(),
		Reason: "it waits for room or for its environment; `yr why " + d.driverName() + "` says which",
	}
	err = js.create(ctx, v, d)
	if err == nil || errors.Is(err, durable.ErrUnknown) {
		js.takeUp(d)
	} else {
		_ = js.opt.Records.Revoke(ctx, lease) // else it runs out
	}
	return v, err
}

func (js *Jobs) admit(ctx context.Context, s *core.Submission) error {
	if err := check(s); err != nil {
		return err
	}
	js.mu.Lock()
	active := len(js.homed)
	js.mu.Unlock()
	if active >= MaxActive {
		return core.E(submitting, core.RateLimited, "node %s has taken %d jobs that have not ended; wait, stop some, or submit to another node", js.opt.Node, active)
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
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	j, err := js.read(ctx, tenant, id)
	if err != nil {
		return j, err
	}
	return js.failIfHomeless(ctx, j), nil
}

// List shows the jobs of a tenant, or of all if it is empty, the newest first.
func (js *Jobs) List(ctx context.Context, tenant core.Tenant) (all []core.SubmissionView, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	prefix := statesPrefix
	if tenant != "" {
		prefix = stateKey(tenant, "")
	}
	err = js.scan(ctx, prefix, prefix, func(r durable.Record) error {
		j, err := decode(r)
		if err == nil {
			all = append(all, js.failIfHomeless(ctx, j).SubmissionView)
		}
		return err
	})
	slices.SortStableFunc(all, func(a, b core.SubmissionView) int { return b.Submitted.Compare(a.Submitted) })
	return all, core.Wrap("list jobs", core.Communication, err)
}

// Stop ends a job, and waits for that for some seconds. It reports false if the job had ended before.
func (js *Jobs) Stop(ctx context.Context, tenant core.Tenant, id string) (v core.SubmissionView, stopped bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	j, err := js.current(ctx, tenant, id)
	if err == nil {
		j, err = js.change(ctx, j.duty(), func(v *core.SubmissionView) { v.Stopping = true })
	}
	if err != nil || j.State.Ended() {
		return j.SubmissionView, false, err
	}
	for !j.State.Ended() && pause(ctx, lookAgain) {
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
	ctx, cancel := context.WithTimeout(ctx, patience)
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

// pause reports whether the time has passed before ctx ended.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
