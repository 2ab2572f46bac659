package route

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Named instances: one for each (tenant, namespace, name) in the cluster. The
// registry decides; this node remembers what it decided.

type nameKey struct {
	tenant    yr.Tenant
	namespace string
	name      string
}

func (in *instance) nameKey() nameKey {
	return nameKey{in.job.tenant, in.options.GetNamespace(), in.options.GetName()}
}

// nameRecord is what the registry holds for a name.
type nameRecord struct {
	V        int     `json:"v"`
	Instance yr.ID   `json:"instance"`
	Node     yr.Node `json:"node"`
	Bundles  int     `json:"bundles,omitempty"` // of a resource group, which Instance stands for
	Claim    yr.ID   `json:"claim,omitzero"`    // no other claim has it
}

// claim finds out whether the instance may have its name. Whoever asks second
// gets the first one's instance.
func (r *Router) claim(in *instance) {
	key := in.nameKey()
	if first := r.named[key]; first != nil {
		if err := in.differs(first.id, first.class, r.opt.Node); err != nil {
			r.failInstance(in, yr.StateFatal, errorValue(err))
			return
		}
		r.bindTo(in, first)
		return
	}
	if err := r.infeasible(in.need, in.options, in.job); err != nil { // do not take a name for something that can never run
		r.failInstance(in, yr.StateScheduleFailed, errorValue(err))
		return
	}
	r.named[key] = in
	in.set(yr.StateNew, "its name is being claimed")
	record := r.recordOf(in.id, 0)
	unpin := r.pinArguments(in.ctor)
	r.registry.add(func() {
		holder, err := r.claimRecord(key, in.id, record)
		r.turn(func() {
			defer unpin()
			switch {
			case err == nil && holder.Node != "":
				delete(r.named, key)
				if in.state == yr.StateNew {
					r.bindElsewhere(in, key, holder)
				}
			case in.state != yr.StateNew: // it was killed meanwhile
				in.record = record
				r.forgetName(in)
			case err != nil:
				r.failInstance(in, yr.StateFatal, errorValue(yr.Wrap("create "+in.label(), yr.Internal, err)))
			default:
				in.record = record
				r.hold(in.ctor)
			}
		})
	})
}

// pinArguments keeps the dependencies of a call that cannot be submitted yet: its caller may release them at once.
func (r *Router) pinArguments(c *call) (unpin func()) {
	pin := &call{}
	for i := range c.deps.Len() {
		id := c.deps.At(i)
		if n := r.names.Get(id); n != nil {
			r.names.Hold(n)
			pin.held = append(pin.held, id[:]...)
		}
	}
	return func() { r.letGo(pin) }
}

// differs refuses to make the instance a second handle of one whose class has
// another name: its methods are not those that the caller means. Modules may
// differ, since each program may define the class for itself.
func (in *instance) differs(id yr.ID, class string, node yr.Node) error {
	if class == "" || lastName(class) == lastName(in.class) {
		return nil
	}
	name := in.options.GetName()
	return yr.E("create "+in.class, yr.InstanceDuplicated,
		"the name %q is taken by instance %s of class %s on node %s; yr.get_instance(%q) gives that one; for one of class %s take another name, or end it first",
		name, id, class, node, name, in.class)
}

func lastName(class string) string {
	return class[strings.LastIndexByte(class, '.')+1:]
}

// claimRecord takes the name in the registry. A record of this node for an
// instance that it does not have is left over from a crash and is replaced; so is
// one for this instance on a node that it has outlived.
func (r *Router) claimRecord(key nameKey, own yr.ID, record []byte) (elsewhere nameRecord, err error) {
	for range 3 {
		old, claimed, err := r.opt.Registry.Claim(r.ctx, key.tenant, key.namespace, key.name, record)
		if err != nil || claimed {
			return nameRecord{}, err
		}
		var holder nameRecord
		if err := json.Unmarshal(old, &holder); err == nil && holder.Node != r.opt.Node && holder.Instance != own && !r.nodeGone(r.ctx, holder) {
			if r.opt.Cluster == nil {
				return nameRecord{}, yr.E("claim", yr.InstanceDuplicated, "the name is taken by instance %s on node %s", holder.Instance, holder.Node)
			}
			return holder, nil
		}
		if err := r.opt.Registry.Drop(r.ctx, key.tenant, key.namespace, key.name, old); err != nil {
			return nameRecord{}, err
		}
	}
	return nameRecord{}, yr.E("claim", yr.InstanceDuplicated, "others keep taking the name; try again")
}

// maxClaims bounds how often a name is taken from instances that are gone.
const maxClaims = 3

// bindElsewhere makes in a handle of the instance on another node that has its name.
func (r *Router) bindElsewhere(in *instance, key nameKey, holder nameRecord) {
	in.set(yr.StateNew, "the instance that has its name is asked for, on node "+string(holder.Node))
	record, err := json.Marshal(holder)
	if err != nil {
		panic("route: " + err.Error()) // a struct of strings
	}
	unpin := r.pinArguments(in.ctor)
	r.findAt(holder.Node, key, func(id yr.ID, f *wirepb.Found, err error) {
		defer unpin()
		switch {
		case in.state != yr.StateNew:
		case id.IsZero() && err == nil && in.claims < maxClaims: // that node does not know it: its name is free
			in.claims++
			r.registry.add(func() { _ = r.opt.Registry.Drop(r.ctx, key.tenant, key.namespace, key.name, record) })
			r.claim(in)
		case id.IsZero():
			r.failInstance(in, yr.StateFatal, errorValue(yr.E("create "+in.label(), yr.InstanceDuplicated,
				"the name is taken by instance %s on node %s, which does not answer for it; try again", holder.Instance, holder.Node)))
		default:
			if err := in.differs(id, f.GetClass(), holder.Node); err != nil {
				r.failInstance(in, yr.StateFatal, errorValue(err))
				return
			}
			first := r.remoteInstance(id, in.job)
			first.descriptor = f.GetDescriptor_()
			r.bindTo(in, first)
		}
	})
}

// bindTo makes in a second handle of the instance that has its name. Calls that
// were sent meanwhile go there, in the order in which they were sent.
func (r *Router) bindTo(in, first *instance) {
	in.boundTo = first
	delete(in.job.instances, in)
	delete(r.instances, in.id)
	var moved []*call
	for c := range r.calls.Values() {
		if c.in == in {
			moved = append(moved, c)
		}
	}
	slices.SortFunc(moved, func(a, b *call) int { return slices.Compare(a.id[:], b.id[:]) })
	for _, c := range moved {
		c.in = first
		if first.remote != nil {
			c.waiting = 0
			r.forward(c, c.resent)
			continue
		}
		first.enter(c)
		if c.waiting == 0 {
			r.callReady(c)
		}
	}
	for s := range in.watchers {
		first.watch(s)
		e := &wirepb.InstanceEvent{InstanceId: in.id[:], State: uint32(first.state), BoundTo: first.id[:], Descriptor_: first.descriptor} //nolint:gosec // 0 to 13
		s.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Instance, 0, e) })
	}
	in.watchers = nil
}

// forgetName frees the name for others at once; the registry follows.
func (r *Router) forgetName(in *instance) {
	if in.options.GetName() == "" {
		return
	}
	key := in.nameKey()
	if r.named[key] == in {
		delete(r.named, key)
	}
	if record := in.record; record != nil {
		in.record = nil
		r.dropName(key, record)
	}
}

func (r *Router) dropName(key nameKey, record []byte) {
	r.registry.add(func() {
		if err := r.opt.Registry.Drop(r.ctx, key.tenant, key.namespace, key.name, record); err != nil {
			r.opt.Log.Warn().Err(err).Str("name", key.name).Msg("the name of an ended instance could not be dropped; the next claim will replace it")
		}
	})
}

// lookup takes a LOOKUP frame. An instance whose constructor still runs is named
// but not found yet; the SDK asks again.
func (s *Session) lookup(corr uint64, m *wirepb.Lookup) {
	namespace := m.GetNamespace()
	if namespace == "" && s.node == nil {
		namespace = s.job.namespace
	}
	key := nameKey{yr.Tenant(m.GetTenant()), m.GetNamespace(), m.GetName()}
	if s.node == nil {
		key = nameKey{s.job.tenant, namespace, m.GetName()}
	}
	answer := func(f *wirepb.Found) {
		s.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Found, corr, f) })
	}
	f := &wirepb.Found{}
	in := s.r.named[key]
	if in != nil && !in.state.Ended() {
		f = &wirepb.Found{
			Found: in.state == yr.StateRunning, InstanceId: in.id[:], Descriptor_: in.descriptor, Language: in.job.languageOf(in.options),
			State: uint32(in.state), Ordered: in.ordered, Class: in.class, //nolint:gosec // 0 to 13
		}
	}
	if rec := s.r.recovery; in == nil && rec != nil { // it may be on its way back
		rec.Afterwards(func() { s.lookup(corr, m) })
		return
	}
	if in != nil && s.node == nil && s.r.doubts(in) {
		s.r.stillNamed(in, func(has bool) {
			if has {
				answer(f)
				return
			}
			s.r.findElsewhere(key, answer)
		})
		return
	}
	if in != nil || s.node != nil || s.r.alone() {
		answer(f)
		return
	}
	s.r.findElsewhere(key, answer)
}

// registryQueue runs registry work in order, one piece at a time: a name that was
// dropped before it was claimed again must reach the registry in that order.
type registryQueue struct {
	mu     sync.Mutex
	more   sync.Cond
	work   []func()
	closed bool
	done   chan struct{} // closed when the queue has stopped
}

func (q *registryQueue) open() {
	q.more.L = &q.mu
	q.done = make(chan struct{})
}

func (q *registryQueue) add(f func()) {
	q.mu.Lock()
	q.work = append(q.work, f)
	q.mu.Unlock()
	q.more.Signal()
}

// close stops the queue when all of it is done, or ctx ends.
func (q *registryQueue) close(ctx context.Context) {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.more.Broadcast()
	select {
	case <-q.done:
	case <-ctx.Done():
	}
}

func (r *Router) runRegistry() {
	defer r.wg.Done()
	q := &r.registry
	defer close(q.done)
	for {
		q.mu.Lock()
		for len(q.work) == 0 && !q.closed {
			q.more.Wait()
		}
		if len(q.work) == 0 {
			q.mu.Unlock()
			return
		}
		f := q.work[0]
		q.work = q.work[1:]
		q.mu.Unlock()
		f()
	}
}

// graveyard remembers why things ended, the last maxGraves of them.
type graveyard struct {
	byID  map[string]grave
	order []string
}

type grave struct {
	yr.Explanation
	retried bool // a worker for which a pool or a job found no room; it looks again, so nothing has failed
}

const (
	maxGraves = 4096
	maxReason = 1024 // bytes of a remembered reason
)

func (g *graveyard) add(e grave) {
	e.Reason = e.Reason[:min(len(e.Reason), maxReason)]
	if g.byID == nil {
		g.byID = make(map[string]grave)
	}
	if _, again := g.byID[e.ID]; !again {
		g.order = append(g.order, e.ID)
	}
	g.byID[e.ID] = e
	if len(g.order) > maxGraves {
		delete(g.byID, g.order[0])
		g.order = g.order[1:]
	}
}

func (g *graveyard) find(id string) (yr.Explanation, bool) {
	e, ok := g.byID[id]
	return e.Explanation, ok
}

func (g *graveyard) call(c *call, v wire.Value) {
	e := yr.Explanation{ID: c.id.String(), Kind: "call", State: "failed", Reason: c.name() + ": " + errorText(&v)}
	if c.worker != nil {
		e.Worker = c.worker.id.String()
	}
	g.add(grave{Explanation: e})
}

func (g *graveyard) instance(in *instance) {
	e := yr.Explanation{
		ID: in.id.String(), Kind: "instance", State: in.state.String(),
		Reason: in.reason, Trail: []string{"class " + in.class, "since " + in.since.Format(time.RFC3339)},
	}
	if !in.lastWorker.IsZero() {
		e.Worker = in.lastWorker.String()
	}
	g.add(grave{e, in.state == yr.StateScheduleFailed && in.options.GetPlacement() != ""})
}
