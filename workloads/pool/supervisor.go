package pool

import (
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

// The keeper makes the workers of its node, whoever wants them. So each is at home where it runs, and outlives its owner.

const (
	checkInterval = 100 * time.Millisecond
	pollTimeout   = time.Second // after which a holder is answered although there is no news
	// fenceGrace is how long a fenced worker outlives its node's lease: masters may be electing.
	fenceGrace = 3 * time.Second
	// HeartbeatTimeout is how long a fenced worker waits for a word of its daemon before it ends by itself. With the second by which
	// the last renewal may be older, and half of one between its questions, that is less than the lease and the slack.
	HeartbeatTimeout = 6 * time.Second
)

// request is what a keeper is asked. One of the fields after Holder is set.
type request struct {
	Holder string

	Start   *Spec
	Take    *adoptRequest
	Publish *publishRequest
	Sync    *syncRequest
	Release *releaseRequest
	Stop    string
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
		Number  uint64 // an overtaken one says nothing
		Workers map[string]heartbeat
	}
	releaseRequest struct {
		ID   string
		Term durable.Revision
		Idle bool
	}
)

type response struct {
	ID      string
	Lease   durable.Lease
	Notices map[string]Status
}

type supervisor struct {
	opt *Options
	ctx context.Context
	wg  sync.WaitGroup

	mu      sync.Mutex
	workers map[string]*localWorker
	jobs    map[string]*job
	changed chan struct{} // closed and replaced when there may be a notice
}

type localWorker struct {
	holderState
	id        core.ID
	lastSync  uint64
	offered   bool
	recordKey string // its key, if it has one
	cancel    context.CancelFunc
	exited    chan struct{}
}

// job is a session with this node. What its workers make in the cluster ends with it.
type job struct {
	client func() (*yr.Client, error)
	refs   int
}

func (sv *supervisor) handle(ctx context.Context, req *request) (resp response, err error) {
	switch {
	case req.Start != nil:
		resp.ID, err = sv.start(ctx, req.Holder, req.Start)
	case req.Take != nil:
		err = sv.adopt(req.Holder, req.Take)
	case req.Publish != nil:
		resp.Lease, err = sv.publish(ctx, req.Publish)
	case req.Sync != nil:
		resp.Notices = sv.sync(ctx, req.Holder, req.Sync)
	case req.Release != nil:
		sv.release(req.Holder, req.Release)
	default:
		err = sv.stop(ctx, req.Holder, req.Stop)
	}
	return resp, err
}

// acquireJob returns a job with one user more, and what takes that back.
func (sv *supervisor) acquireJob(s *Spec) (*job, func()) {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	j := sv.jobs[s.Job]
	if j == nil {
		j = &job{client: sync.OnceValues(func() (*yr.Client, error) {
			python, _ := exec.LookPath(s.Python) // work may outlive the environment of its program
			return yr.Open(sv.ctx, yr.Options{Node: sv.opt.Agent, Tenant: string(s.Tenant), Python: python, CodePaths: s.CodePaths, Package: s.Package, Env: s.Env})
		})}
	}
	if j.refs++; s.Job != "" {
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
		if releaseJob(); err != nil {
			return "", err
		}
		return in.ID(), nil
	}
	defer sv.mu.Unlock()
	life, end := context.WithCancel(sv.ctx)
	w := &localWorker{holderState: holderState{holder: holder, term: s.Term, lastHeartbeat: time.Now()}, cancel: end, exited: make(chan struct{})}
	w.id, _ = core.ParseID(in.ID())
	sv.workers[in.ID()] = w
	sv.wg.Go(func() {
		select {
		case <-life.Done():
		case <-in.Done():
		}
		last, cancel := context.WithTimeout(context.Background(), s.Options.Grace+time.Second)
		defer cancel()
		_ = in.Terminate(last) // or it ends with its job
		releaseJob()
		sv.reap(w)
	})
	return in.ID(), nil
}

func (sv *supervisor) reap(w *localWorker) {
	w.cancel()
	sv.mu.Lock()
	delete(sv.workers, w.id.String())
	w.idle = false
	sv.syncOffer(w)
	sv.notify()
	sv.mu.Unlock()
	if close(w.exited); w.recordKey != "" {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = durable.Delete(ctx, sv.opt.Member.Records, w.recordKey) // or whoever tries to adopt it does
	}
}

func (sv *supervisor) notify() {
	close(sv.changed)
	sv.changed = make(chan struct{})
}

// syncOffer tells the node whether a worker's room may be asked for. mu is held.
func (sv *supervisor) syncOffer(w *localWorker) {
	if w.offered == w.idle {
		return
	}
	var wanted func()
	if w.offered = w.idle; w.offered {
		wanted = func() {
			go func() { // the node's lock is held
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
	if m := sv.opt.Member; w.mustStop(time.Now(), m.ValidLease(fenceGrace), m.Draining()) {
		w.cancel()
	}
}

// run lets time pass, until the keeper's life ends.
func (sv *supervisor) run() {
	for wait, draining := pollTimeout, false; retry.Sleep(sv.ctx, wait); {
		sv.mu.Lock()
		wait = pollTimeout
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
)

func (sv *supervisor) adopt(holder string, t *adoptRequest) error {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	w := sv.workers[t.ID]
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

// publish writes the record by which a later owner finds a worker. That of a fenced one stays until it is known to have ended.
func (sv *supervisor) publish(ctx context.Context, p *publishRequest) (lease durable.Lease, err error) {
	if lease, err = sv.opt.Member.Lease(ctx); err != nil {
		return 0, err
	}
	p.Record.Lease = lease
	write := durable.Write{Key: p.Key, Lease: lease}
	sv.mu.Lock()
	w := sv.workers[p.Record.ID]
	if w != nil {
		if w.recordKey = p.Key; p.Record.Fenced {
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

// sync takes what a holder says of its workers, and returns when there is a notice that it has not seen.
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
				status = w.status(holder, sv.opt.Member.Draining())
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

// stop returns when a worker has ended, unless somebody else holds it.
func (sv *supervisor) stop(ctx context.Context, holder, id string) error {
	sv.mu.Lock()
	w := sv.workers[id]
	others := w != nil && w.holder != holder && w.holder != ""
	sv.mu.Unlock()
	switch {
	case w == nil:
		return errUnknown
	case others:
		return nil
	}
	w.cancel()
	select {
	case <-w.exited:
		return nil
	case <-ctx.Done():
		return core.Wrap("stop a worker", core.Communication, ctx.Err())
	}
}
