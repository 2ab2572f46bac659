package route

import (
	"context"
	"encoding/json"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/agent/groups"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// Resource groups, as far as this node has to do with them: agent/groups decides, and
// this is what it stands on, and how workers find their place in them.

func (r *Router) initGroups() {
	r.groups = groups.New(groups.Options{
		Host: groupHost{r}, Node: r.opt.Node, NodeIP: r.opt.NodeIP, Tag: r.opt.Tag, Room: &r.node, Alone: r.alone(),
	})
}

// Groups shows the resource groups that are at home here.
func (r *Router) Groups() []yr.GroupView {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.groups.View()
}

// enter finds the bundle that a worker is to run in. An error with code ResourceNotEnough
// means that it may be there soon.
func (r *Router) enter(w *worker, o *wirepb.Options) (err error) {
	if o.GetResourceGroup() != "" {
		w.bundle, err = r.groups.Find(groupOf(w.job, o), int(o.GetBundle())-1)
	}
	return err
}

// groupOf is the group that options name.
func groupOf(j *job, o *wirepb.Options) groups.Key {
	return groups.Key{Tenant: j.tenant, Name: o.GetResourceGroup()}
}

// inBundle has a worker started where a bundle of a group that is at home here has room.
func (r *Router) inBundle(w *worker, need yr.Resources, o *wirepb.Options) error {
	node, b, err := r.groups.Offer(groupOf(w.job, o), w.bundle, need, r.usedThere)
	if err == nil {
		w.bundle = b
		r.requestWorker(node, w, need, o)
		return nil
	}
	if yr.CodeOf(err) == yr.ResourceNotEnough {
		r.endIdleRemote(w)
	}
	return err
}

// usedThere is what this node's own workers take of a bundle on another node.
func (r *Router) usedThere(b groups.Bundle) yr.Resources {
	used := yr.Resources{}
	for _, w := range r.workers {
		if w.host != nil && w.bundle == b {
			used.Add(w.need)
		}
	}
	return used
}

// endIdleRemote ends a worker of another pool that runs elsewhere in the same group and has
// nothing to do, unless one is ending already.
func (r *Router) endIdleRemote(w *worker) {
	var idle *worker
	for _, other := range r.workers {
		same := other.host != nil && other.bundle.Group == w.bundle.Group && (w.bundle.Index == scheduler.AnyBundle || w.bundle.Index == other.bundle.Index)
		switch {
		case !same || other.pool == nil || other.pool == w.pool:
		case other.ending != "":
			return
		case other.load.Len() == 0 && other.Open() && other.pool.queue.Len() == 0:
			idle = other
		}
	}
	if idle != nil {
		r.endWorker(idle, "others needed its room")
	}
}

// asks reports whether the leader is to be asked where work with these options may go. Of
// a group that is at home here this node knows more.
func (r *Router) asks(j *job, o *wirepb.Options) bool {
	return !r.alone() && o.GetPlacement() == "" && (o.GetResourceGroup() == "" || !r.groups.AtHome(groupOf(j, o)))
}

// led reports whether only the leader can say where work goes: it knows the labels of all
// nodes and of what runs there.
func (r *Router) led(o *wirepb.Options) bool {
	return !r.alone() && len(o.GetAffinities()) > 0 && o.GetResourceGroup() == ""
}

// reserve takes a RESERVE frame.
func (n *neighbour) reserve(corr uint64, m *wirepb.Reserve) error {
	r := n.r
	j := r.mirror(n, m.GetJob())
	answer, err := r.groups.Reserve(n.node, groupJob{j}, m, yr.Wrap("reserve", yr.ScheduleCancelled, r.mayHost(j)))
	if err == nil {
		n.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Reserved, corr, answer) })
	}
	r.jobMayEnd(j)
	return err
}

// groupJob is a job as groups see it.
type groupJob struct{ j *job }

func (g groupJob) ID() yr.Job        { return g.j.id }
func (g groupJob) Tenant() yr.Tenant { return g.j.tenant }
func (g groupJob) Ended() bool       { return g.j.ended }

// askGroups takes a GROUP_ASK frame.
func (s *Session) askGroups(corr uint64, m *wirepb.GroupAsk) {
	var j groups.Job
	if s.node == nil {
		j = groupJob{s.job}
	}
	s.r.groups.Ask(groupAsker{s}, j, corr, m)
}

type groupAsker struct{ s *Session }

func (a groupAsker) Answer(corr uint64, m *wirepb.GroupAnswer) {
	a.s.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.GroupAnswer, corr, m) })
}

func (a groupAsker) Pass(corr uint64, body []byte) {
	a.s.queue(func(dst []byte) []byte { return wire.AppendBytes(dst, wire.GroupAnswer, 0, corr, body) })
}

// groupHost is the router as its groups see it.
type groupHost struct{ r *Router }

func (h groupHost) Now() time.Time   { return h.r.now }
func (h groupHost) Recovering() bool { return h.r.recovery != nil }
func (h groupHost) Changed()         { h.r.hungry = true }
func (h groupHost) Freed()           { h.r.kick() }
func (h groupHost) Took(id yr.ID)    { h.r.took(id) }

func (h groupHost) Recovered(f func()) {
	if rec := h.r.recovery; rec != nil {
		rec.Afterwards(f)
		return
	}
	f()
}

func (h groupHost) Plan(q scheduler.Group, then func(scheduler.GroupPlan, error)) {
	r := h.r
	if r.alone() {
		then(scheduler.PlaceGroup(&scheduler.State{Nodes: []scheduler.Node{r.node}, Local: r.opt.Node}, q), nil)
		return
	}
	r.background(func(ctx context.Context) {
		plan, err := r.opt.Cluster.ScheduleGroup(ctx, q)
		r.turn(func() { then(plan, err) })
	})
}

func (h groupHost) EndGroup(k groups.Key, why string) {
	r := h.r
	for _, in := range r.instances {
		if in.options.GetResourceGroup() == k.Name && in.job.tenant == k.Tenant {
			r.endInstance(in, yr.StateExited, yr.E("instance "+in.label(), yr.InstanceExited, "resource group %q: %s", k.Name, why))
		}
	}
	for _, p := range r.pools {
		if p.options.GetResourceGroup() == k.Name && p.job.tenant == k.Tenant {
			r.failQueue(p, yr.E(`resource group "`+k.Name+`"`, yr.ScheduleCancelled, "%s", why))
		}
	}
}

func (h groupHost) Occupied(b groups.Bundle) bool {
	for _, w := range h.r.workers {
		if w.bundle == b && w.host == nil {
			return true
		}
	}
	return false
}

func (h groupHost) Vacate(b groups.Bundle, why string) {
	for _, w := range h.r.workers {
		if w.bundle != b || w.host != nil {
			continue
		}
		if in := w.in; in != nil && !in.state.Ended() { // it has a moment for its shutdown hook
			h.r.endInstance(in, yr.StateExited, yr.E("instance "+in.label(), yr.InstanceExited, "%s", why))
			continue
		}
		w.endCode = yr.InstanceExited
		h.r.endWorker(w, why)
	}
}

func (h groupHost) Tell(node yr.Node, t wire.Type, m proto.Message) {
	h.r.neighbour(node).queue(func(dst []byte) []byte { return wire.AppendMessage(dst, t, 0, m) })
}

func (h groupHost) Reserve(node yr.Node, j groups.Job, m *wirepb.Reserve, then func(*wirepb.Reserved, error)) {
	n, own := h.r.neighbour(node), j.(groupJob).j //nolint:forcetypeassert // jobs come from here
	own.nodes[n] = struct{}{}
	m.Job = h.r.info(own)
	n.request(
		func(dst []byte, corr uint64) []byte { return wire.AppendMessage(dst, wire.Reserve, corr, m) },
		func(head wire.Header, body []byte, err error) {
			answer := &wirepb.Reserved{}
			if err == nil {
				err = wire.DecodeMessage(head.Type, body, answer)
			}
			then(answer, err)
		})
}

func (h groupHost) Ask(node yr.Node, m *wirepb.GroupAsk, then func(body []byte, err error)) {
	h.r.neighbour(node).request(
		func(dst []byte, corr uint64) []byte { return wire.AppendMessage(dst, wire.GroupAsk, corr, m) },
		func(_ wire.Header, body []byte, err error) { then(body, err) })
}

func groupName(k groups.Key) nameKey { return nameKey{k.Tenant, groups.Namespace, k.Name} }

func (h groupHost) Claim(k groups.Key, group yr.ID, bundles int, then func(record []byte, holder yr.Node, err error)) {
	r := h.r
	record := r.recordOf(group, bundles)
	r.registry.add(func() {
		holder, err := r.claimRecord(groupName(k), group, record)
		r.turn(func() { then(record, holder.Node, err) })
	})
}

func (h groupHost) Renew(k groups.Key, group yr.ID, then func(record []byte)) {
	h.r.renew(groupName(k), group, then)
}

func (h groupHost) Drop(k groups.Key, record []byte) {
	r := h.r
	r.registry.add(func() {
		if err := r.opt.Registry.Drop(r.ctx, k.Tenant, groups.Namespace, k.Name, record); err != nil {
			r.opt.Log.Warn().Err(err).Str("group", k.Name).Msg("the name of a resource group that has ended could not be dropped; the next claim will replace it")
		}
	})
}

func (h groupHost) Find(k groups.Key, then func(groups.Sight, error)) {
	r := h.r
	r.registry.add(func() {
		raw, ok, err := r.opt.Registry.Find(r.ctx, k.Tenant, groups.Namespace, k.Name)
		var record nameRecord
		if err == nil && ok {
			err = json.Unmarshal(raw, &record)
		}
		if !ok || err != nil || r.nodeGone(r.ctx, record) {
			record = nameRecord{}
		}
		r.turn(func() { then(groups.Sight{Node: record.Node, Group: record.Instance, Bundles: record.Bundles}, err) })
	})
}

func (h groupHost) Settled(f func()) { h.r.registry.add(func() { h.r.turn(f) }) }

func (h groupHost) EndIdle() bool {
	ended := h.r.endIdle(nil, yr.ID{})
	if !ended {
		h.r.askForAny()
	}
	return ended
}
