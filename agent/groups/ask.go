package groups

import (
	"math"
	"strconv"
	"time"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Questions about groups, and what people see of them. A session asks its own node, and
// that asks the group's home if need be.

// Asker is a session, or another node that asks for one of its own.
type Asker interface {
	Answer(corr uint64, m *wirepb.GroupAnswer)
}

// reply is who waits for an answer, and its number.
type reply struct {
	to   Asker
	corr uint64
}

func (r reply) answer(err error, groups ...*group) {
	m := &wirepb.GroupAnswer{Status: wire.StatusOf(err)}
	for _, g := range groups {
		m.Groups = append(m.Groups, g.message())
	}
	r.to.Answer(r.corr, m)
}

// Ask takes a GROUP_ASK frame. j is the session's job; nil: another node asks.
func (t *Table) Ask(from Asker, j Job, corr uint64, m *wirepb.GroupAsk) {
	r, tenant := reply{from, corr}, yr.Tenant(m.GetTenant())
	if j != nil {
		tenant = j.Tenant()
	}
	switch ask := m.GetAsk().(type) {
	case *wirepb.GroupAsk_Create:
		timeout := time.Duration(min(m.GetTimeoutMs(), math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
		if err := t.create(r, j, ask.Create, timeout); err != nil {
			r.answer(err)
		}
	case *wirepb.GroupAsk_Remove:
		t.removeNamed(r, Key{tenant, ask.Remove}, j != nil)
	default:
		t.show(r, Key{tenant, m.GetList()}, j != nil)
	}
}

// removeNamed ends a group and what runs in it, wherever it is at home. That it has ended
// already is what was asked for.
func (t *Table) removeNamed(from reply, k Key, further bool) {
	if err := checkName("remove resource group", k.Name); err != nil {
		from.answer(err)
		return
	}
	delete(t.sights, k)
	if g := t.groups[k]; g != nil {
		t.remove(g, "it was removed")
		t.host.Settled(func() { from.answer(nil) }) // whoever hears of it can use the name again
		return
	}
	t.askHome(from, k, further, &wirepb.GroupAsk{Tenant: string(k.Tenant), Ask: &wirepb.GroupAsk_Remove{Remove: k.Name}})
}

// show tells about one group, or about all of the tenant that are at home here.
func (t *Table) show(from reply, k Key, further bool) {
	if k.Name == "" {
		var list []*group
		for _, g := range t.groups {
			if g.key.Tenant == k.Tenant {
				list = append(list, g)
			}
		}
		from.answer(nil, list...)
		return
	}
	if g := t.groups[k]; g != nil {
		from.answer(nil, g)
		return
	}
	t.askHome(from, k, further, &wirepb.GroupAsk{Tenant: string(k.Tenant), Ask: &wirepb.GroupAsk_List{List: k.Name}})
}

// askHome passes a question on to the home of a group, if there is one.
func (t *Table) askHome(from reply, k Key, further bool, m *wirepb.GroupAsk) {
	if !further || t.opt.Alone {
		from.answer(nil)
		return
	}
	t.host.Find(k, func(at Sight, err error) {
		if err != nil || at.Node == "" || at.Node == t.opt.Node {
			from.answer(yr.Wrap("ask for resource group "+k.Name, yr.Internal, err))
			return
		}
		t.host.Ask(at.Node, m, func(m *wirepb.GroupAnswer, err error) {
			if err != nil {
				from.answer(err)
				return
			}
			from.to.Answer(from.corr, m)
		})
	})
}

// tellAskers answers those who wait for a group that is settled.
func (t *Table) tellAskers(g *group) {
	if g.state == pending {
		return
	}
	askers := g.askers
	g.askers = nil
	for _, a := range askers {
		a.answer(g.failure, g)
	}
}

// message is what others are told of a group.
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

// View shows the groups that are at home here.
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
