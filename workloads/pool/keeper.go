package pool

import (
	"context"
	"encoding/json"
	"os/exec"
	"sync"
	"time"

	"yr/pkg/durable"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/ownership"
)

// The keeper makes the workers of its node, whoever wants them. So each is at home where it runs, and outlives its owner.

const (
	checkEvery = 100 * time.Millisecond
	pollTime   = time.Second // after which a holder is answered although there is no news
	// fenceSlack is how long a fenced worker outlives its node's lease: masters may be electing.
	fenceSlack = 3 * time.Second
	// Pulse is how long a fenced worker waits for a word of its daemon before it ends by itself. With the second by which
	// the last renewal may be older, and half of one between its questions, that is less than the lease and the slack.
	Pulse = 6 * time.Second
)

// question is what a keeper is asked. One of the fields after Holder is set.
type question struct {
	Holder string

	Start   *Spec
	Take    *taking
	Publish *publishing
	Sync    *syncing
	Release *release
	Stop    string
}

type (
	taking struct {
		ID   string
		Term durable.Revision
	}
	publishing struct {
		Key    string
		Record Record
	}
	syncing struct {
		Number  uint64 // an overtaken one says nothing
		Workers map[string]held
	}
	release struct {
		ID   string
		Term durable.Revision
		Idle bool
	}
)

type answer struct {
	ID      string
	Lease   durable.Lease
	Notices map[string]Notice
}

type keeper struct {
	opt     *Options
	life    context.Context
	working sync.WaitGroup

	mu      sync.Mutex
	kept    map[string]*kept
	jobs    map[string]*job
	changed chan struct{} // closed and replaced when there may be a notice
}

type kept struct {
	account
	id      core.ID
	synced  uint64
	offered bool
	record  string // its key, if it has one
	end     context.CancelFunc
	gone    chan struct{}
}

// job is a session with this node. What its workers make in the cluster ends with it.
type job struct {
	client func() (*yr.Client, error)
	users  int
}

func (k *keeper) answer(ctx context.Context, q *question) (a answer, err error) {
	switch {
	case q.Start != nil:
		a.ID, err = k.start(ctx, q.Holder, q.Start)
	case q.Take != nil:
		err = k.take(q.Holder, q.Take)
	case q.Publish != nil:
		a.Lease, err = k.publish(ctx, q.Publish)
	case q.Sync != nil:
		a.Notices = k.sync(ctx, q.Holder, q.Sync)
	case q.Release != nil:
		k.release(q.Holder, q.Release)
	default:
		err = k.stop(ctx, q.Holder, q.Stop)
	}
	return a, err
}

// enter returns a job with one user more, and what takes that back.
func (k *keeper) enter(s *Spec) (*job, func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	j := k.jobs[s.Job]
	if j == nil {
		j = &job{client: sync.OnceValues(func() (*yr.Client, error) {
			python, _ := exec.LookPath(s.Python) // work may outlive the environment of its program
			return yr.Open(k.life, yr.Options{Node: k.opt.Agent, Tenant: string(s.Tenant), Python: python, CodePaths: s.CodePaths, Package: s.Package, Env: s.Env})
		})}
	}
	if j.users++; s.Job != "" {
		k.jobs[s.Job] = j
	}
	return j, func() {
		k.mu.Lock()
		j.users--
		last := j.users == 0
		if last {
			delete(k.jobs, s.Job)
		}
		k.mu.Unlock()
		if client, err := j.client(); last && err == nil {
			_ = client.Close()
		}
	}
}

func (k *keeper) start(ctx context.Context, holder string, s *Spec) (string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(k.life, cancel)()
	j, leave := k.enter(s)
	client, err := j.client()
	var in *yr.Instance
	if err == nil {
		in, err = client.ClassIn(s.Language, s.Module, s.Class).With(s.Options).Create(ctx, s.Args...)
	}
	k.mu.Lock()
	if err == nil && k.life.Err() != nil {
		err = core.E("start a worker", core.Finalized, "node %s is shutting down", k.opt.Member.Node)
	}
	if err != nil || s.Options.Detached {
		k.mu.Unlock()
		if leave(); err != nil {
			return "", err
		}
		return in.ID(), nil
	}
	defer k.mu.Unlock()
	life, end := context.WithCancel(k.life)
	w := &kept{account: account{holder: holder, term: s.Term, heard: time.Now()}, end: end, gone: make(chan struct{})}
	w.id, _ = core.ParseID(in.ID())
	k.kept[in.ID()] = w
	k.working.Go(func() {
		select {
		case <-life.Done():
		case <-in.Done():
		}
		last, cancel := context.WithTimeout(context.Background(), s.Options.Grace+time.Second)
		defer cancel()
		_ = in.Terminate(last) // or it ends with its job
		leave()
		k.bury(w)
	})
	return in.ID(), nil
}

func (k *keeper) bury(w *kept) {
	w.end()
	k.mu.Lock()
	delete(k.kept, w.id.String())
	w.idle = false
	k.offer(w)
	k.announce()
	k.mu.Unlock()
	if close(w.gone); w.record != "" {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = durable.Delete(ctx, k.opt.Member.Records, w.record) // or whoever tries to adopt it does
	}
}

func (k *keeper) announce() {
	close(k.changed)
	k.changed = make(chan struct{})
}

// offer tells the node whether a worker's room may be asked for. mu is held.
func (k *keeper) offer(w *kept) {
	if w.offered == w.idle {
		return
	}
	var wanted func()
	if w.offered = w.idle; w.offered {
		wanted = func() {
			go func() { // the node's lock is held
				k.mu.Lock()
				defer k.mu.Unlock()
				w.wanted = w.idle
				k.check(w)
				k.announce()
			}()
		}
	}
	k.opt.Agent.Offer(w.id, wanted)
}

func (k *keeper) check(w *kept) {
	if m := k.opt.Member; w.mustEnd(time.Now(), m.Sure(fenceSlack), m.Leaving()) {
		w.end()
	}
}

// run lets time pass, until the keeper's life ends.
func (k *keeper) run() {
	for wait, leaving := pollTime, false; ownership.Pause(k.life, wait); {
		k.mu.Lock()
		wait = pollTime
		for _, w := range k.kept {
			w.age(time.Now())
			k.offer(w)
			k.check(w)
			wait = checkEvery
		}
		if now := k.opt.Member.Leaving(); now != leaving {
			leaving = now
			k.announce()
		}
		k.mu.Unlock()
	}
}

var (
	errHeld    = core.E("worker", core.InstanceDuplicated, "it has a holder")
	errUnknown = core.E("worker", core.InstanceNotFound, "it has ended, or the daemon of its node has")
)

func (k *keeper) take(holder string, t *taking) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	w := k.kept[t.ID]
	if w == nil {
		return errUnknown
	}
	if !w.take(time.Now(), holder, t.Term) {
		return errHeld
	}
	w.synced = 0
	k.offer(w)
	k.announce()
	return nil
}

func (k *keeper) release(holder string, r *release) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if w := k.kept[r.ID]; w != nil && w.holder == holder && w.term == r.Term {
		w.hear(time.Now(), holder, held{Idle: r.Idle})
		w.holder = ""
		k.offer(w)
	}
}

// publish writes the record by which a later owner finds a worker. That of a fenced one stays until it is known to have ended.
func (k *keeper) publish(ctx context.Context, p *publishing) (lease durable.Lease, err error) {
	if lease, err = k.opt.Member.Lease(ctx); err != nil {
		return 0, err
	}
	p.Record.Lease = lease
	write := durable.Write{Key: p.Key, Lease: lease}
	k.mu.Lock()
	w := k.kept[p.Record.ID]
	if w != nil {
		if w.record = p.Key; p.Record.Fenced {
			w.fence, write.Lease = lease, 0
		}
	}
	k.mu.Unlock()
	if w == nil {
		return 0, core.E("worker", core.InstanceExited, "it has ended")
	}
	write.Value, _ = json.Marshal(p.Record)
	_, err = k.opt.Member.Records.Apply(ctx, durable.Txn{Do: []durable.Write{write}})
	return lease, err
}

// sync takes what a holder says of its workers, and returns when there is a notice that it has not seen.
func (k *keeper) sync(ctx context.Context, holder string, s *syncing) map[string]Notice {
	k.mu.Lock()
	for id, h := range s.Workers {
		if w := k.kept[id]; w != nil && w.holder == holder && w.synced < s.Number {
			w.synced = s.Number
			w.hear(time.Now(), holder, h)
			k.offer(w)
		}
	}
	k.mu.Unlock()
	for timeout := time.After(pollTime); ; {
		news := map[string]Notice{}
		k.mu.Lock()
		changed := k.changed
		for id, h := range s.Workers {
			notice := Gone
			if w := k.kept[id]; w != nil {
				notice = w.notice(holder, k.opt.Member.Leaving())
			}
			if notice != h.Seen {
				news[id] = notice
			}
		}
		k.mu.Unlock()
		if len(news) > 0 {
			return news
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
func (k *keeper) stop(ctx context.Context, holder, id string) error {
	k.mu.Lock()
	w := k.kept[id]
	others := w != nil && w.holder != holder && w.holder != ""
	k.mu.Unlock()
	switch {
	case w == nil:
		return errUnknown
	case others:
		return nil
	}
	w.end()
	select {
	case <-w.gone:
		return nil
	case <-ctx.Done():
		return core.Wrap("stop a worker", core.Communication, ctx.Err())
	}
}
