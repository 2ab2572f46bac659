package groups

import (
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
	to   Requester
	corr uint64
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
	r, tenant := reply{from, corr}, yr.Tenant(m.GetTenant())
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
	if g := t.groups[k]; g != nil {
		t.remove(g, "it was removed")
		t.host.Settled(k.Tenant, func() { from.respond(nil) }) // the caller can reuse the name at once
		return
	}
	t.forwardToOwner(from, k, further, &wirepb.GroupAsk{Tenant: string(k.Tenant), Ask: &wirepb.GroupAsk_Remove{Remove: k.Name}})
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
	t.forwardToOwner(from, k, further, &wirepb.GroupAsk{Tenant: string(k.Tenant), Ask: &wirepb.GroupAsk_List{List: k.Name}})
}

// forwardToOwner forwards a request to the group's owner, if the group exists.
func (t *Table) forwardToOwner(from reply, k Key, further bool, m *wirepb.GroupAsk) {
	if !further || t.opt.Alone {
		from.respond(nil)
		return
	}
	t.host.Find(k, func(at Registration, err error) {
		if err != nil || at.Node == "" || at.Node == t.opt.Node {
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
	if g.state == pending {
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
		Status: &wirepb.Status{Message: g.reason},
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
			State: g.state.String(), Since: g.since, Reason: g.reason,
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
