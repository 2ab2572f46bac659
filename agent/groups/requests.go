package groups

import (
	"errors"
	"math"
	"strconv"
	"time"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Requests about groups, and their views. A session sends a request to its own node, which forwards it to the group's owner.

// Requester is the sender of a request: a session, or a node that forwards the request.
type Requester interface {
	Answer(corr uint64, m *wirepb.GroupAnswer)
}

// reply identifies a request that waits for its response.
type reply struct {
	to    Requester
	corr  uint64
	since time.Time
}

func (r reply) respond(err error, groups ...*group) {
	m := &wirepb.GroupAnswer{Status: wire.StatusOf(err)}
	for _, g := range groups {
		m.Groups = append(m.Groups, g.message())
	}
	r.to.Answer(r.corr, m)
}

// Ask handles a GROUP_ASK frame. j is the session's job, or nil for a forwarded request.
func (t *Table) Ask(from Requester, j Job, corr uint64, m *wirepb.GroupAsk) {
	r, tenant := reply{from, corr, t.host.Now()}, yr.Tenant(m.GetTenant())
	if j != nil {
		tenant = j.Tenant()
	}
	switch ask := m.GetAsk().(type) {
	case *wirepb.GroupAsk_Create:
		timeout := time.Duration(min(m.GetTimeoutMs(), math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
		if err := t.create(r, j, ask.Create, timeout); err != nil {
			r.respond(err)
		}
	case *wirepb.GroupAsk_Remove:
		t.removeNamed(r, Key{tenant, ask.Remove}, j != nil)
	default:
		t.show(r, Key{tenant, m.GetList()}, j != nil)
	}
}

// removeNamed ends a group of any owner, and its work. Removing a missing group succeeds.
func (t *Table) removeNamed(from reply, k Key, further bool) {
	if err := checkName("remove resource group", k.Name); err != nil {
		from.respond(err)
		return
	}
	delete(t.sights, k)
	g := t.groups[k]
	again := func() { t.removeNamed(from, k, further) }
	deleted := func(err error) {
		switch {
		case errors.Is(err, ErrDisowned):
			t.disown(g)
			again()
		case err != nil:
			from.respond(yr.Wrap("remove resource group "+g.label(), yr.CodeOf(err), err))
		default:
			t.remove(g, "it was removed")
			t.host.Settled(k.Tenant, func() { from.respond(nil) }) // the caller can reuse the name at once
		}
	}
	switch {
	case g == nil:
		t.forwardToOwner(from, k, further, &wirepb.GroupAsk{Ask: &wirepb.GroupAsk_Remove{Remove: k.Name}}, again)
	case g.stored:
		t.host.Delete(g.job, g.id, deleted)
	case isDetached(g.job): // its first record is being written
		t.host.After(retryInterval, again)
	default:
		deleted(nil)
	}
}

// show responds with one group, or with all groups of the tenant that this node owns.
func (t *Table) show(from reply, k Key, further bool) {
	if k.Name == "" {
		var list []*group
		for _, g := range t.groups {
			if g.key.Tenant == k.Tenant {
				list = append(list, g)
			}
		}
		from.respond(nil, list...)
		return
	}
	if g := t.groups[k]; g != nil {
		from.respond(nil, g)
		return
	}
	again := func() { t.show(from, k, further) }
	t.forwardToOwner(from, k, further, &wirepb.GroupAsk{Ask: &wirepb.GroupAsk_List{List: k.Name}}, again)
}

// forwardToOwner forwards a request to the group's owner, if the group exists and the request may go further.
// again repeats the request while a detached group has no owner.
func (t *Table) forwardToOwner(from reply, k Key, further bool, m *wirepb.GroupAsk, again func()) {
	m.Tenant = string(k.Tenant)
	if t.opt.Alone {
		from.respond(nil)
		return
	}
	t.host.Find(k, func(at Registration, err error) {
		if yr.CodeOf(err) == yr.Unavailable && t.host.Now().Sub(from.since) < takeoverTimeout {
			t.host.After(retryInterval, again)
			return
		}
		if err != nil || !further || at.Node == "" || at.Node == t.opt.Node {
			from.respond(yr.Wrap("ask for resource group "+k.Name, yr.Internal, err))
			return
		}
		t.host.Ask(at.Node, m, func(m *wirepb.GroupAnswer, err error) {
			if err != nil {
				from.respond(err)
				return
			}
			from.to.Answer(from.corr, m)
		})
	})
}

// notifyWaiters responds to the requests that wait for the group's creation.
func (t *Table) notifyWaiters(g *group) {
	if g.state == pending && !g.stored {
		return
	}
	askers := g.waiters
	g.waiters = nil
	for _, a := range askers {
		a.respond(g.failure, g)
	}
}

// message returns the group's wire form.
func (g *group) message() *wirepb.ResourceGroup {
	m := &wirepb.ResourceGroup{
		Name: g.key.Name, Strategy: string(g.strategy), State: uint32(g.state), Job: string(g.job.ID()), Id: g.id[:],
		Status: &wirepb.Status{Message: g.reason}, Detached: isDetached(g.job), WaitForNode: g.waitForNode,
	}
	if g.failure != nil {
		m.Status = wire.StatusOf(g.failure)
	}
	for i := range g.bundles {
		b := &g.bundles[i]
		m.Bundles = append(m.Bundles, &wirepb.Bundle{Resources: b.need.Floats(), Node: string(b.node), NodeIp: b.ip})
	}
	return m
}

// View lists the groups that this node owns.
func (t *Table) View() []yr.GroupView {
	list := make([]yr.GroupView, 0, len(t.groups))
	for _, g := range t.groups {
		v := yr.GroupView{
			ID: g.id, Name: g.key.Name, Job: g.job.ID(), Tenant: g.key.Tenant, Node: t.opt.Node, Strategy: string(g.strategy),
			State: g.state.String(), Since: g.since, Reason: g.reason, Detached: isDetached(g.job),
		}
		for i := range g.bundles {
			v.Bundles = append(v.Bundles, yr.BundleView{Resources: g.bundles[i].need.Floats(), Node: g.bundles[i].node})
		}
		list = append(list, v)
	}
	return list
}

// Why explains the state of a group, by its name or id.
func (t *Table) Why(id string) (yr.Explanation, bool) {
	for _, g := range t.groups {
		if g.key.Name != id && g.id.String() != id {
			continue
		}
		e := yr.Explanation{ID: id, Kind: "resource group", State: g.state.String(), Reason: g.reason}
		if g.state == created {
			e.Reason = "all of its " + strconv.Itoa(len(g.bundles)) + " bundles are reserved"
		}
		for i := range g.bundles {
			if node := g.bundles[i].node; node != "" {
				e.Trail = append(e.Trail, "bundle "+strconv.Itoa(i)+" is on node "+string(node))
			}
		}
		return e, true
	}
	return yr.Explanation{}, false
}
