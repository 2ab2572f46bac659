package route

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/agent/groups"
	"yr/agent/jobs"
	"yr/agent/loop"
	"yr/agent/names"
	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler/fair"
)

// Package groups decides about resource groups. This file carries its decisions to the owners.

func (s *Session) groupRequest(corr uint64, m *wirepb.GroupAsk) {
	var j groups.Job
	if s.caller.Job != nil {
		j = groupJob{s.caller.Job}
	}
	// The ID names a record, which must not replace that of another instance or group.
	if g := m.GetCreate(); g.GetDetached() && !s.hasMade(g.GetId()) {
		g.Id = nil
	}
	s.r.capacity.Groups().Ask(groupClient{s.caller.Output}, j, corr, m)
}

func (s *Session) hasMade(id []byte) bool {
	return len(id) == yr.IDLen && yr.ID(id).Prefix() == s.ID().Prefix()
}

func (r *Router) reserveBundle(p *peers.Peer, corr uint64, m *wirepb.Reserve) error {
	j, creator := r.jobs.Placeholder(), groups.Job(detachedJob(m.GetJob()))
	if !m.GetDetached() {
		j = r.jobs.Mirror(p, m.GetJob())
		creator = groupJob{j}
	}
	refusal := yr.Wrap("reserve", yr.ScheduleCancelled, r.workers.MayHost(j, m.GetDetached()))
	response, err := r.capacity.Groups().Reserve(p.Node, creator, m, refusal)
	if err == nil {
		p.Send(wire.Reserved, corr, response)
	}
	j.TryFinish()
	return err
}

// groupJob implements groups.Job.
type groupJob struct{ *jobs.Job }

func (j groupJob) ID() yr.Job          { return j.Job.ID }
func (j groupJob) Tenant() yr.Tenant   { return j.Job.Tenant }
func (j groupJob) Account() fair.Owner { return j.Owner(nil, "") }

type groupClient struct{ out *loop.Output }

func (c groupClient) Answer(corr uint64, m *wirepb.GroupAnswer) {
	c.out.Send(wire.GroupAnswer, corr, m)
}

// groupHost implements groups.Host.
type groupHost struct {
	*owners
	opt *Options
}

func (h groupHost) Now() time.Time     { return h.loop.Now() }
func (h groupHost) Recovering() bool   { return h.loop.Recovering() }
func (h groupHost) Recovered(f func()) { h.loop.AfterRecovery(f) }

func (h groupHost) Settled(tenant yr.Tenant, f func()) {
	h.loop.Serial(tenant, func(context.Context) { h.loop.Do(f) })
}

func (h groupHost) Changed()                           { h.capacity.Changed() }
func (h groupHost) Occupied(b groups.Bundle) bool      { return len(h.workers.InBundle(b)) > 0 }
func (h groupHost) Drop(key groups.Key, record []byte) { h.names.Release(groupName(key), record) }

func (h groupHost) EndGroup(key groups.Key, reason string) {
	h.instances.EndGroup(key, reason)
	h.workers.FailGroup(key, yr.E(`resource group "`+key.Name+`"`, yr.ScheduleCancelled, "%s", reason))
}

func (h groupHost) Vacate(b groups.Bundle, reason string) {
	for _, w := range h.workers.InBundle(b) {
		if !h.instances.EndOn(w, reason) {
			w.Evict(yr.InstanceExited, reason)
		}
	}
}

func (h groupHost) Tell(node yr.Node, t wire.Type, m proto.Message) {
	h.peers.Connect(node).Send(t, 0, m)
}

func (h groupHost) Reserve(node yr.Node, job groups.Job, m *wirepb.Reserve, done func(*wirepb.Reserved, error)) {
	p, response := h.peers.Connect(node), &wirepb.Reserved{}
	if j, endsWithJob := job.(groupJob); endsWithJob {
		j.Involve(p)
		m.Job = j.Info()
	} else {
		m.Job, m.Detached = detachedJobInfo(job), true
	}
	p.Request(wire.Reserve, m, response, func(err error) { done(response, err) })
}

func (h groupHost) Ask(node yr.Node, m *wirepb.GroupAsk, done func(*wirepb.GroupAnswer, error)) {
	response := &wirepb.GroupAnswer{}
	h.peers.Connect(node).Request(wire.GroupAsk, m, response, func(err error) { done(response, err) })
}

func groupName(key groups.Key) names.Key {
	return names.Key{Tenant: key.Tenant, Namespace: groups.Namespace, Name: key.Name}
}

func (h groupHost) Claim(key groups.Key, group yr.ID, bundles int, done func(record []byte, holder yr.Node, err error)) {
	claimant := names.Record{Instance: group, Bundles: bundles}
	h.names.Claim(groupName(key), claimant, func(record []byte, holder names.Record, err error) { done(record, holder.Node, err) })
}

func (h groupHost) Renew(key groups.Key, group yr.ID, done func(record []byte)) {
	h.names.Renew(groupName(key), group, done)
}

func (h groupHost) Find(key groups.Key, done func(groups.Registration, error)) {
	h.names.Find(groupName(key), func(holder names.Record, err error) {
		if err == nil && (holder.Node == "" || holder.Node == h.loop.Node) {
			h.findOwnerless(holder, done)
			return
		}
		done(groups.Registration{Node: holder.Node, Group: holder.Instance, Bundles: holder.Bundles}, err)
	})
}
