package pool

import (
	"cmp"
	"context"
	"encoding/json"
	"os/exec"
	"sync"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
)

// The supervisor creates all workers of its node on behalf of any daemon. A worker therefore belongs to the node where it runs, and
// survives the loss of its holder.

const (
	checkInterval = 100 * time.Millisecond
	pollTimeout   = time.Second // a sync request returns after this time even without updates
	// fenceGrace is how long a fenced worker outlives its node's lease, to allow for a leader election.
	fenceGrace = 3 * time.Second
	// HeartbeatTimeout is how long a fenced worker runs without a response from its daemon before it exits. The last lease renewal may be 1
	// s older, and heartbeats are 0.5 s apart. The sum must stay below the lease's TTL plus fenceGrace.
	HeartbeatTimeout = 6 * time.Second
)

// request is a request to a supervisor. Exactly one field after Holder is set. The field names of requests and responses are sent between
// nodes.
type request struct {
	Holder string

	Start       *Spec
	Take        *adoptRequest
	Publish     *publishRequest
	Lock        *lockRequest
	Displace    string
	Sync        *syncRequest
	Release     *releaseRequest
	Stop        string
	AskDraining bool
	AskProgress string // a Spec.Job
}

type (
	adoptRequest struct {
		ID   string
		Term durable.Revision
	}
	publishRequest struct {
		Key    string
		Record Record
	}
	syncRequest struct {
		Number  uint64 // increases with each request, so that reordered ones are ignored
		Workers map[string]heartbeat
	}
	releaseRequest struct {
		ID   string
		Term durable.Revision
		Idle bool
	}
)

type response struct {
	ID       string
	Lease    durable.Lease
	Notices  map[string]Status
	Draining bool
	Progress string
}

type supervisor struct {
	opt *Options
	ctx context.Context
	wg  sync.WaitGroup

	starting sync.Map // the context.CancelFunc of each start in progress, by its *Spec

	mu      sync.Mutex
	workers map[string]*localWorker
	jobs    map[string]*job
	changed chan struct{} // closed and replaced when a worker's status may have changed
}

type localWorker struct {
	holderState
	id        core.ID
	tenant    core.Tenant
	env       map[string]string // of its Spec
	lastSync  uint64
	offered   bool
	recordKey string           // empty until published
	locks     chan *workerLock // see runUntilStopped
	cancel    context.CancelFunc
	stopping  bool
	exited    chan struct{}
}

// beginStop terminates the worker, and prevents its adoption. The caller holds the supervisor's mu.
func (w *localWorker) beginStop() {
	w.stopping = true
	w.cancel()
}

func (w *localWorker) awaitExit(ctx context.Context) error {
	select {
	case <-w.exited:
		return nil
	case <-ctx.Done():
		return core.Wrap("stop a worker", core.Communication, ctx.Err())
	}
}

// job is a client session with this node. Everything that its workers create in the cluster ends with the session.
type job struct {
	client func() (*yr.Client, error)
	refs   int
}

func (sv *supervisor) handle(ctx context.Context, req *request) (resp response, err error) {
	switch {
	case req.Start != nil:
		resp.ID, err = sv.start(ctx, req.Holder, req.Start)
	case req.Take != nil:
		err = sv.adopt(ctx, req.Holder, req.Take)
	case req.Publish != nil:
		resp.Lease, err = sv.publish(ctx, req.Publish)
	case req.Lock != nil:
		err = sv.lock(ctx, req.Lock)
	case req.Displace != "":
		err = sv.displace(ctx, req.Displace)
	case req.Sync != nil:
		resp.Notices = sv.sync(ctx, req.Holder, req.Sync)
	case req.Release != nil:
		sv.release(req.Holder, req.Release)
	case req.AskProgress != "":
		resp.Progress = sv.progress(req.AskProgress)
	case req.AskDraining:
		resp.Draining = sv.opt.Member.Draining()
	default:
		err = sv.stop(ctx, req.Holder, req.Stop)
	}
	return resp, err
}

// acquireJob takes a reference to a spec's job, and returns a function that releases the reference.
func (sv *supervisor) acquireJob(s *Spec) (*job, func()) {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	j := sv.jobs[s.Job]
	if j == nil {
		j = &job{client: sync.OnceValues(func() (*yr.Client, error) {
			python, _ := exec.LookPath(s.Python) // the declaring program's environment may be gone by now
			return yr.Open(sv.ctx, yr.Options{Node: sv.opt.Agent, Tenant: string(s.Tenant), Python: python, CodePaths: s.CodePaths, Package: s.Package, Env: s.Env})
		})}
	}
	j.refs++
	if s.Job != "" {
		sv.jobs[s.Job] = j
	}
	return j, func() {
		sv.mu.Lock()
		j.refs--
		last := j.refs == 0
		if last {
			delete(sv.jobs, s.Job)
		}
		sv.mu.Unlock()
		if client, err := j.client(); last && err == nil {
			_ = client.Close()
		}
	}
}

func (sv *supervisor) start(ctx context.Context, holder string, s *Spec) (string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(sv.ctx, cancel)()
	defer sv.starting.Delete(s)
	if err := sv.admit(ctx, s, cancel); err != nil {
		return "", err
	}
	if err := s.Loan.check(s.Options.Memory, sv.opt.FreeMemory); err != nil {
		return "", err
	}
	j, releaseJob := sv.acquireJob(s)
	client, err := j.client()
	var in *yr.Instance
	if err == nil {
		in, err = client.ClassIn(s.Language, s.Module, s.Class).With(s.Options).Create(ctx, s.Args...)
	}
	sv.mu.Lock()
	if err == nil && sv.ctx.Err() != nil {
		err = core.E("start a worker", core.Finalized, "node %s is shutting down", sv.opt.Member.Node)
	}
	if err != nil || s.Options.Detached {
		sv.mu.Unlock()
		releaseJob()
		if err != nil {
			return "", err
		}
		return in.ID(), nil
	}
	defer sv.mu.Unlock()
	running, stop := context.WithCancel(sv.ctx)
	w := &localWorker{holderState: holderState{holder: holder, term: s.Term, lastHeartbeat: time.Now()}, cancel: stop, exited: make(chan struct{})}
	w.id, _ = core.ParseID(in.ID())
	w.tenant, w.env = s.Tenant, s.Env
	sv.workers[in.ID()] = w
	w.locks = make(chan *workerLock)
	sv.opt.Agent.SetYielder(w.id, func() {
		go func() { // the agent calls this with its lock held
			sv.mu.Lock()
			defer sv.mu.Unlock()
			w.overShareAt = time.Now()
			sv.notify()
		}()
	})
	sv.wg.Go(func() {
		w.runUntilStopped(running, in, s.Options.Grace)
		releaseJob()
		sv.reap(w)
	})
	return in.ID(), nil
}

func (sv *supervisor) reap(w *localWorker) {
	w.cancel()
	sv.opt.Agent.SetYielder(w.id, nil)
	sv.mu.Lock()
	delete(sv.workers, w.id.String())
	w.idle = false
	sv.syncOffer(w)
	sv.notify()
	sv.mu.Unlock()
	close(w.exited)
	if w.recordKey != "" {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = durable.Delete(ctx, sv.opt.Member.Records, w.recordKey) // on failure, the next adopter deletes it
	}
}

func (sv *supervisor) notify() {
	close(sv.changed)
	sv.changed = make(chan struct{})
}

// syncOffer tells the agent whether it may reclaim a worker's resources. The caller holds mu.
func (sv *supervisor) syncOffer(w *localWorker) {
	if w.offered == w.idle {
		return
	}
	var wanted func()
	w.offered = w.idle
	if w.offered {
		wanted = func() {
			go func() { // the agent calls this with its lock held
				sv.mu.Lock()
				defer sv.mu.Unlock()
				w.reclaiming = w.idle
				sv.stopIfDue(w)
				sv.notify()
			}()
		}
	}
	sv.opt.Agent.Offer(w.id, wanted)
}

func (sv *supervisor) stopIfDue(w *localWorker) {
	if w.mustStop(time.Now(), sv.opt.Member.ValidLease(fenceGrace), sv.drains(w)) {
		w.beginStop()
	}
}

// drains reports whether a worker is to leave this node. A worker with lasting folders could run nowhere else.
func (sv *supervisor) drains(w *localWorker) bool {
	return sv.opt.Member.Draining() && w.env[core.LastingVariable] == ""
}

// run checks the workers' timeouts until the supervisor closes.
func (sv *supervisor) run() {
	for wait, draining := pollTimeout, false; retry.Sleep(sv.ctx, wait); {
		sv.mu.Lock()
		wait = pollTimeout
		sv.noteLenders()
		for _, w := range sv.workers {
			w.markOrphanIdle(time.Now())
			sv.syncOffer(w)
			sv.stopIfDue(w)
			wait = checkInterval
		}
		if now := sv.opt.Member.Draining(); now != draining {
			draining = now
			sv.notify()
		}
		sv.mu.Unlock()
	}
}

var (
	errHeld    = core.E("worker", core.InstanceDuplicated, "it has a holder")
	errUnknown = core.E("worker", core.InstanceNotFound, "it has ended, or the daemon of its node has")
	errStopped = core.E("worker", core.InstanceExited, "it was stopped")
)

func (sv *supervisor) adopt(ctx context.Context, holder string, t *adoptRequest) error {
	sv.mu.Lock()
	w := sv.workers[t.ID]
	if w != nil && w.stopping {
		fenced := w.fence != 0
		sv.mu.Unlock()
		if fenced { // the caller reassigns its work
			return cmp.Or[error](w.awaitExit(ctx), errStopped)
		}
		return errStopped
	}
	defer sv.mu.Unlock()
	if w == nil {
		return errUnknown
	}
	if !w.adopt(time.Now(), holder, t.Term) {
		return errHeld
	}
	w.lastSync = 0
	sv.syncOffer(w)
	sv.notify()
	return nil
}

func (sv *supervisor) release(holder string, r *releaseRequest) {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	if w := sv.workers[r.ID]; w != nil && w.holder == holder && w.term == r.Term {
		w.recordHeartbeat(time.Now(), holder, heartbeat{Idle: r.Idle})
		w.holder = ""
		sv.syncOffer(w)
	}
}

// publish writes the record through which a later owner finds a worker. A fenced worker's record has no lease, and stays until the worker
// is known to have exited.
func (sv *supervisor) publish(ctx context.Context, p *publishRequest) (lease durable.Lease, err error) {
	if lease, err = sv.opt.Member.Lease(ctx); err != nil {
		return 0, err
	}
	p.Record.Lease = lease
	write := durable.Write{Key: p.Key, Lease: lease}
	sv.mu.Lock()
	w := sv.workers[p.Record.ID]
	if w != nil {
		w.recordKey = p.Key
		if p.Record.Fenced {
			w.fence, write.Lease = lease, 0
		}
	}
	sv.mu.Unlock()
	if w == nil {
		return 0, core.E("worker", core.InstanceExited, "it has ended")
	}
	write.Value, _ = json.Marshal(p.Record)
	_, err = sv.opt.Member.Records.Apply(ctx, durable.Txn{Do: []durable.Write{write}})
	return lease, err
}

// sync records a holder's heartbeats, and then waits up to pollTimeout for a status that the holder has not seen.
func (sv *supervisor) sync(ctx context.Context, holder string, s *syncRequest) map[string]Status {
	sv.mu.Lock()
	for id, h := range s.Workers {
		if w := sv.workers[id]; w != nil && w.holder == holder && w.lastSync < s.Number {
			w.lastSync = s.Number
			w.recordHeartbeat(time.Now(), holder, h)
			sv.syncOffer(w)
		}
	}
	sv.mu.Unlock()
	for timeout := time.After(pollTimeout); ; {
		updates := map[string]Status{}
		sv.mu.Lock()
		changed := sv.changed
		for id, h := range s.Workers {
			status := Exited
			if w := sv.workers[id]; w != nil {
				status = w.status(holder, sv.drains(w))
			}
			if status != h.Seen {
				updates[id] = status
			}
		}
		sv.mu.Unlock()
		if len(updates) > 0 {
			return updates
		}
		select {
		case <-changed:
		case <-timeout:
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}

// stop terminates a worker and waits for its exit. It does nothing if another daemon holds the worker.
func (sv *supervisor) stop(ctx context.Context, holder, id string) error {
	sv.mu.Lock()
	w := sv.workers[id]
	others := w != nil && w.holder != holder && w.holder != ""
	if w != nil && !others {
		w.beginStop()
	}
	sv.mu.Unlock()
	switch {
	case w == nil:
		return errUnknown
	case others:
		return nil
	}
	return w.awaitExit(ctx)
}
