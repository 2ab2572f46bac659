package ownership

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/workloads/internal/rpc"
)

const (
	unusedTime = 30 * time.Second // after which a key is given up, or its owner forgotten
	mostAsked  = 3                // nodes, to take one key
)

// TableOptions of a Table.
type TableOptions[K comparable] struct {
	Prefix  string         // of the records
	Name    func(K) string // of a key's record, behind Prefix
	Stays   func(K) bool   // a key of this node cannot be handed over now
	Unmoved yr.Remainder   // how a drain names such keys
	Taken   func()         // a key was handed to this node; it must not wait
	Network Network
}

// Table is what one node knows of the owners of many keys. A key belongs to the first node that is asked for it, for as
// long as that lives, is not drained, and the key is used. NewTable, Run.
type Table[K comparable] struct {
	m      *Member
	opt    TableOptions[K]
	peers  *rpc.Endpoint[handover[K], successor]
	asking singleflight.Group

	irreplaceable atomic.Bool // no other node takes the keys of this one

	mu    sync.Mutex
	known map[K]*entry
}

type entry struct {
	Owner
	used time.Time
}

// handover asks a node to take a key that is free, or still in Term.
type handover[K any] struct {
	Key  K
	Term durable.Revision
}

type successor struct {
	Owner Owner
	Lease durable.Lease
	Term  durable.Revision
}

// NewTable makes the table of a node.
func NewTable[K comparable](m *Member, o TableOptions[K]) *Table[K] {
	t := &Table[K]{m: m, opt: o, known: map[K]*entry{}}
	t.peers = rpc.New(o.Network, t.take)
	m.DelayLeaving(o.Unmoved, func() bool { return t.HasAny() && !t.irreplaceable.Load() })
	return t
}

func (t *Table[K]) key(k K) Key { return Key{Name: t.opt.Prefix + t.opt.Name(k)} }

// Of returns the owner of a key. While the records do not answer this node stands in, without a lease and a term.
//
// hot: once per request.
func (t *Table[K]) Of(k K, now time.Time) Owner {
	t.mu.Lock()
	if e := t.known[k]; e != nil {
		e.used = now
		t.mu.Unlock()
		return e.Owner
	}
	t.mu.Unlock()
	owner, _, _ := t.asking.Do(t.opt.Name(k), func() (any, error) {
		ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
		defer cancel()
		owner, err := t.find(ctx, k)
		if err != nil {
			owner = Owner{Node: t.m.Node, Address: t.m.Address}
		}
		return t.note(k, owner), nil
	})
	return owner.(Owner)
}

func (t *Table[K]) find(ctx context.Context, k K) (Owner, error) {
	if t.m.Leaving() {
		if owner, err := t.m.Owner(ctx, t.key(k)); err != nil || owner.Node != "" && owner.Node != t.m.Node {
			return owner, err
		}
		if owner, ok := t.handOver(ctx, k, 0); ok {
			return owner, nil
		}
	}
	return t.m.claim(ctx, t.key(k), 0)
}

// note returns the later one of an owner and what is known.
func (t *Table[K]) note(k K, owner Owner) Owner {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.known[k]; e != nil && e.Term > owner.Term {
		return e.Owner
	}
	t.known[k] = &entry{owner, time.Now()}
	return owner
}

// Known is the owner as far as this node knows without asking.
func (t *Table[K]) Known(k K) Owner {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.known[k]; e != nil {
		return e.Owner
	}
	return Owner{}
}

// Doubt has the next Of ask the records, unless this node is the owner.
func (t *Table[K]) Doubt(k K) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.known[k]; e != nil && e.Node != t.m.Node {
		delete(t.known, k)
	}
}

// handOver has another node become the owner, in one write: no request finds the key free.
func (t *Table[K]) handOver(ctx context.Context, k K, term durable.Revision) (Owner, bool) {
	nodes, err := t.m.successors(ctx, false)
	for _, n := range nodes[:min(len(nodes), mostAsked)] {
		if s, err := t.peers.Ask(ctx, n.Address, &handover[K]{k, term}); err == nil {
			s.Owner.Lease, s.Owner.Term = s.Lease, s.Term
			return s.Owner, true
		}
	}
	t.irreplaceable.Store(err == nil)
	return Owner{}, false
}

func (t *Table[K]) take(ctx context.Context, h *handover[K]) (successor, error) {
	if t.m.Leaving() {
		return successor{}, yr.E("node "+string(t.m.Node), yr.ResourceNotEnough, "it is being drained")
	}
	owner, err := t.m.claim(ctx, t.key(h.Key), h.Term)
	if err == nil {
		t.note(h.Key, owner)
		t.opt.Taken()
	}
	return successor{owner, owner.Lease, owner.Term}, err
}

// HasAny reports whether this node owns a key.
func (t *Table[K]) HasAny() bool { return len(t.own()) > 0 }

func (t *Table[K]) own() map[K]entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	own := map[K]entry{}
	for k, e := range t.known {
		if e.Node == t.m.Node && e.Lease != 0 {
			own[k] = *e
		}
	}
	return own
}

// Run keeps the table true until ctx ends, and gives everything up then.
func (t *Table[K]) Run(ctx context.Context) {
	var serving sync.WaitGroup
	defer serving.Wait()
	defer t.peers.Close()
	serving.Go(t.peers.Serve)
	for ctx.Err() == nil {
		changed := t.m.Changed()
		step, cancel := context.WithTimeout(ctx, askTimeout)
		t.giveUp(step)
		t.refresh(step)
		cancel()
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(t.m.LeaseTime / 5):
		}
	}
	for k, e := range t.own() {
		if t.m.release(ctx, t.key(k), e.Owner) != nil {
			return // the rest goes with the lease
		}
	}
}

// giveUp frees what nobody asks for, and hands over what a drained node has.
func (t *Table[K]) giveUp(ctx context.Context) {
	if !t.m.Leaving() {
		t.irreplaceable.Store(false)
	}
	for k, e := range t.own() {
		switch {
		case ctx.Err() != nil:
		case time.Since(e.used) >= unusedTime:
			if t.m.release(ctx, t.key(k), e.Owner) == nil {
				t.forget(k, e.Term)
			}
		case t.m.Leaving() && !t.opt.Stays(k):
			if owner, ok := t.handOver(ctx, k, e.Term); ok {
				t.note(k, owner)
			}
		}
	}
}

// HandOverAll gives this node's keys to other nodes before it stops. If one has moved, it returns when the other nodes
// have read the new owner: a request that they passed on while this node closes its connections would fail.
func (t *Table[K]) HandOverAll(ctx context.Context) {
	moved := false
	for k, e := range t.own() {
		if ctx.Err() != nil || t.opt.Stays(k) {
			continue
		}
		if owner, ok := t.handOver(ctx, k, e.Term); ok {
			t.note(k, owner)
			moved = true
		}
	}
	if moved {
		Pause(ctx, t.m.LeaseTime/5*3/2) // more than a round of Run
	}
}

func (t *Table[K]) forget(k K, term durable.Revision) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.known[k]; e != nil && e.Term == term {
		delete(t.known, k)
	}
}

// refresh forgets the owners that the records no longer name, and other nodes that nobody asks for.
func (t *Table[K]) refresh(ctx context.Context) {
	t.mu.Lock()
	maps.DeleteFunc(t.known, func(_ K, e *entry) bool { return e.Node != t.m.Node && time.Since(e.used) >= unusedTime })
	before := maps.Clone(t.known)
	t.mu.Unlock()
	if len(before) == 0 {
		return
	}
	terms := map[string]durable.Revision{}
	for r, err := range durable.All(ctx, t.m.Records, t.opt.Prefix) {
		if err != nil {
			return
		}
		terms[r.Key] = r.Revision
	}
	for k, e := range before {
		if e.Term == 0 || terms[t.key(k).Name] != e.Term {
			t.forget(k, e.Term)
		}
	}
}
