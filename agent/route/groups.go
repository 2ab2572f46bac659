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
	s.r.capacity.Groups().Ask(groupClient{s.caller.Output}, j, corr, m)
}

func (r *Router) reserveBundle(p *peers.Peer, corr uint64, m *wirepb.Reserve) error {
	j := r.jobs.Mirror(p, m.GetJob())
	response, err := r.capacity.Groups().Reserve(p.Node, groupJob{j}, m, yr.Wrap("reserve", yr.ScheduleCancelled, r.workers.MayHost(j)))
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
type groupHost struct{ *owners }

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
	p, j, response := h.peers.Connect(node), job.(groupJob), &wirepb.Reserved{}
	j.Involve(p)
	m.Job = j.Info()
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
	h.names.Claim(groupName(key), group, bundles, func(record []byte, holder names.Record, err error) { done(record, holder.Node, err) })
}

func (h groupHost) Renew(key groups.Key, group yr.ID, done func(record []byte)) {
	h.names.Renew(groupName(key), group, done)
}

func (h groupHost) Find(key groups.Key, done func(groups.Registration, error)) {
	h.names.Find(groupName(key), func(holder names.Record, err error) {
		done(groups.Registration{Node: holder.Node, Group: holder.Instance, Bundles: holder.Bundles}, err)
	})
}
