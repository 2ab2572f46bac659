// Package election decides who of several masters leads, by a lease in an etcd that
// belongs to somebody else.
//
// It is for clusters without records of their own, whose leader follows from those
// (pkg/durable). While that etcd does not answer nobody can be elected, so a leader
// whom every node of the cluster still follows goes on; see Overlap.
package election

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/cluster"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	// term is how long a leader leads without renewing its lease, the least that
	// etcd grants. A dead one is followed within half a second after it: nodes wait
	// for four seconds (master.LostAfter).
	term       = 2 * time.Second
	renewEvery = term / 4
	// A leader that etcd does not answer goes on by graceEvery as long as all nodes
	// have reported within followedFor.
	graceEvery  = 3 * renewEvery
	followedFor = 2500 * time.Millisecond
	// Overlap is how long a leader may go on after another has begun, if it does not
	// hear of that: the other is followed by one node at least, its own.
	Overlap = followedFor + graceEvery
	// rereadAfter bounds how long silence of the etcd is taken for peace.
	rereadAfter = 5 * time.Second
	// strangerAfter is how long a node that does not belong to the cluster yet leaves
	// leading to those who do.
	strangerAfter = 10 * time.Second
	// tryFor bounds one request. The two writes of an election fit into one term.
	tryFor = term / 2
)

// Options say who stands for election, and where. All are needed but Log.
type Options struct {
	KV      cluster.KV
	Prefix  string // before every key of the cluster
	Address string // where nodes reach this master

	// Member reports whether this node belongs to the cluster, or nobody does.
	Member func(ctx context.Context) (bool, error)
	// Followed reports whether this master leads, and every node of the cluster has
	// reported to it within that time.
	Followed func(within time.Duration) bool

	Log zerolog.Logger
}

// Election is one master's part in it. It implements server.Leadership.
type Election struct {
	options Options
	key     string
	stop    context.CancelFunc
	wg      sync.WaitGroup

	mu      sync.Mutex // protects what follows
	leader  string     // address, as last read
	term    uint64     // of this master; 0: it does not lead
	until   time.Time  // and until when
	changed chan struct{}
}

// ballot is what the leader writes.
type ballot struct {
	V       int    `json:"v"`
	Address string `json:"address"`
}

// New makes an Election that this master does not stand for yet.
func New(o Options) *Election {
	return &Election{options: o, key: o.Prefix + "/yr/!/election", changed: make(chan struct{})}
}

// Open begins to stand for election.
func (e *Election) Open(context.Context) error {
	life, stop := context.WithCancel(context.Background())
	e.stop = stop
	e.wg.Go(func() { e.run(life) })
	return nil
}

// Close resigns, so that another can lead at once.
func (e *Election) Close(context.Context) error {
	if e.stop != nil {
		e.stop()
	}
	e.wg.Wait()
	return nil
}

// Leading implements server.Leadership.
func (e *Election) Leading() (uint64, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.term, e.term != 0 && time.Now().Before(e.until)
}

// Leader implements server.Leadership.
func (e *Election) Leader() (string, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.leader, e.leader != ""
}

// Changes implements server.Leadership.
func (e *Election) Changes() <-chan struct{} {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.changed
}

// set notes who leads; term is 0 if it is not this master.
func (e *Election) set(leader string, term uint64, until time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	same := e.leader == leader && e.term == term
	e.leader, e.term, e.until = leader, term, until
	if !same {
		close(e.changed)
		e.changed = make(chan struct{})
	}
}

// run follows who leads, and stands whenever nobody does.
func (e *Election) run(life context.Context) {
	var vacant time.Time // since when nobody leads
	for life.Err() == nil {
		held, ok, err := e.read(life)
		switch {
		case err != nil: // the last leader known may go on
			retry.Sleep(life, renewEvery)
			continue
		case ok:
			vacant = time.Time{}
			e.follow(life, held)
			continue
		case vacant.IsZero():
			vacant = time.Now()
		}
		member, err := e.options.Member(life)
		if err != nil || !member && time.Since(vacant) < strangerAfter {
			retry.Sleep(life, renewEvery)
			continue
		}
		e.stand(life)
	}
}

func (e *Election) read(ctx context.Context) (cluster.Entry, bool, error) {
	ctx, cancel := context.WithTimeout(ctx, tryFor)
	defer cancel()
	return e.options.KV.Get(ctx, e.key)
}

// follow waits as long as another leads.
func (e *Election) follow(life context.Context, held cluster.Entry) {
	var b ballot
	if err := json.Unmarshal(held.Value, &b); err != nil || b.V != 1 {
		e.options.Log.Error().Str("key", e.key).Msg("this key does not say who leads; a newer yr may have written it")
	}
	e.set(b.Address, 0, time.Time{})
	ctx, cancel := context.WithTimeout(life, rereadAfter)
	defer cancel()
	for batch := range e.options.KV.Watch(ctx, e.key, held.Revision) {
		if len(batch.Events) > 0 || batch.Err != nil {
			break
		}
	}
	cancel()
	retry.Sleep(life, time.Duration(rand.Int64N(int64(renewEvery/10)))) //nolint:gosec // so that not all stand at once
}

// stand tries to become the leader, and leads if it does.
func (e *Election) stand(life context.Context) {
	asked := time.Now()
	try, cancel := context.WithTimeout(life, tryFor)
	lease, err := e.options.KV.Grant(try, term)
	cancel()
	if err != nil {
		retry.Sleep(life, renewEvery)
		return
	}
	value, _ := json.Marshal(ballot{1, e.options.Address}) // text and a number
	try, cancel = context.WithTimeout(life, tryFor)
	outcome, err := e.options.KV.Commit(try, []cluster.Condition{{Key: e.key}}, []cluster.Write{{Key: e.key, Value: value, Lease: lease}})
	cancel()
	if err == nil && outcome.OK {
		e.options.Log.Info().Msg("this master was elected")
		e.set(e.options.Address, uint64(outcome.Revision), asked.Add(term)) //nolint:gosec // revisions are positive
		e.lead(life, lease, uint64(outcome.Revision), asked)                //nolint:gosec // revisions are positive
	}
	// Whatever became of the key, it goes with the lease.
	last, cancel := context.WithTimeout(context.WithoutCancel(life), tryFor)
	defer cancel()
	_ = e.options.KV.Revoke(last, lease) // or it runs out
}

// lead renews the lease until it is over. The first renewal is timed from when the
// lease was requested, because slow writes may have used up most of it.
func (e *Election) lead(life context.Context, lease cluster.LeaseID, number uint64, requested time.Time) {
	defer func() { e.set("", 0, time.Time{}) }()
	for wait := renewEvery - time.Since(requested); retry.Sleep(life, wait); wait = renewEvery {
		asked := time.Now()
		try, cancel := context.WithTimeout(life, renewEvery)
		err := e.options.KV.Renew(try, lease)
		cancel()
		now := time.Now()
		e.mu.Lock()
		until := e.until
		e.mu.Unlock()
		switch {
		case err == nil:
			until = asked.Add(term)
		case errors.Is(err, cluster.ErrLeaseGone) || life.Err() != nil:
			return
		case !now.Before(until): // too late: another may lead
			e.options.Log.Warn().Err(err).Msg("etcd does not answer, and not all nodes follow this master: it leads no more")
			return
		case until.Sub(now) < graceEvery && e.options.Followed(followedFor):
			until = now.Add(graceEvery)
		}
		e.set(e.options.Address, number, until)
	}
}

// MemberOf is Options.Member by the registry: node belongs to it in the life of a
// data directory, or nobody does.
func MemberOf(nodes *cluster.Nodes, node yr.Node, identity string) func(context.Context) (bool, error) {
	return func(ctx context.Context) (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, tryFor)
		defer cancel()
		records, err := nodes.List(ctx)
		if err != nil {
			return false, err
		}
		anyone := false
		for _, r := range records {
			if r.Life().IsReachable() {
				if anyone = true; r.ID == node && r.Identity == identity {
					return true, nil
				}
			}
		}
		return !anyone, nil
	}
}
