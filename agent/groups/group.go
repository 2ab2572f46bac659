package groups

import (
	"slices"
	"strconv"
	"time"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// group is one that is at home here.
type group struct {
	id       yr.ID // stands for the group in the names of its resources; its own name may be used again
	key      Key
	job      Job
	strategy scheduler.Strategy
	bundles  []part
	state    state
	reason   string // what a pending one waits for
	failure  error  // of a failed one
	since    time.Time
	expires  time.Time // all must be reserved by then; zero: any time
	askers   []reply   // are told when it is there, or cannot be
	record   []byte    // what the registry holds for its name; nil: it is being claimed
	asking   bool      // where its bundles may go
	askAt    time.Time // not before
	whole    bool      // all bundles were reserved at one time: what runs in them stays when one is lost
}

// part is a bundle as its group's home knows it.
type part struct {
	need yr.Resources
	node yr.Node // where it is, or is being reserved; "": nowhere yet
	ip   string
	held bool // the node has said that it is reserved

	askAt time.Time // not before: it refused a worker
}

type state uint32

const (
	pending state = iota
	created
	failed
)

func (s state) String() string { return [...]string{"pending", "created", "failed"}[s] }

func (g *group) label() string { return `"` + g.key.Name + `"` }

// create begins a group; the answer comes when all of its bundles are reserved.
func (t *Table) create(from reply, j Job, m *wirepb.ResourceGroup, timeout time.Duration) error {
	if j == nil {
		return yr.E("create resource group", yr.ParamInvalid, "a node makes no groups for another one")
	}
	g, err := read(j, m)
	if err != nil {
		return err
	}
	op := "create resource group " + g.label()
	if j.Ended() {
		return yr.E(op, yr.ScheduleCancelled, "its job has ended")
	}
	if old := t.groups[g.key]; old != nil && old.state != failed {
		if len(m.GetId()) == 0 || string(m.GetId()) != string(old.id[:]) {
			return yr.E(op, yr.InstanceDuplicated, "there is one of that name already; remove it, or choose another name")
		}
		old.askers = append(old.askers, from) // the connection broke, and the question is asked again
		t.tellAskers(old)
		return nil
	}
	made := slices.ContainsFunc(m.GetBundles(), func(b *wirepb.Bundle) bool { return b.GetNode() != "" })
	if made && !t.host.Recovering() {
		return yr.E(op, yr.ScheduleCancelled, "it has ended while the connection was broken")
	}
	g.since, g.askers = t.host.Now(), []reply{from}
	if timeout > 0 {
		g.expires = g.since.Add(timeout)
	}
	t.groups[g.key] = g
	if g.id.IsZero() {
		g.id = t.opt.Tag.NewID()
	}
	if made {
		t.regain(g, m)
	}
	t.claim(g)
	return nil
}

// read reads what a session asks for.
func read(j Job, m *wirepb.ResourceGroup) (*group, error) {
	name := m.GetName()
	if err := checkName("create resource group", name); err != nil {
		return nil, err
	}
	if n := len(m.GetBundles()); n == 0 || n > maxBundles {
		return nil, yr.E("create resource group "+name, yr.ParamInvalid, "it has %d bundles; there can be 1 to %d", n, maxBundles)
	}
	g := &group{key: Key{j.Tenant(), name}, job: j, strategy: scheduler.Strategy(m.GetStrategy())}
	for _, b := range m.GetBundles() {
		need := make(yr.Resources, len(b.GetResources()))
		for k, v := range b.GetResources() {
			if v != 0 {
				need[k] = yr.Amount(v)
			}
		}
		g.bundles = append(g.bundles, part{need: need})
	}
	if len(m.GetId()) > 0 {
		id, err := yr.ParseID(string(m.GetId()))
		if err != nil {
			return nil, yr.Wrap("create resource group "+name, yr.ParamInvalid, err)
		}
		g.id = id
	}
	return g, nil
}

// checkName refuses the two names that openYuanrong has for no group at all.
func checkName(op, name string) error {
	if name == "" || name == "primary" {
		return yr.E(op, yr.ParamInvalid, "invalid resource group name, name: %s, please set the name other than primary or empty.", name)
	}
	return nil
}

// regain has the bundles of a group of before a restart reserved where they were. Workers
// that run in them come back by themselves.
func (t *Table) regain(g *group, m *wirepb.ResourceGroup) {
	g.whole = true
	for i, b := range m.GetBundles() {
		g.bundles[i].node = yr.Node(b.GetNode())
	}
	for i := range g.bundles {
		if g.bundles[i].node != "" {
			t.reserveAt(g, i, yr.ID{})
		}
	}
}

// claim has the name of a group registered, so that there is one in the cluster.
func (t *Table) claim(g *group) {
	g.reason = "its name is being claimed"
	t.host.Claim(g.key, g.id, len(g.bundles), func(record []byte, holder yr.Node, err error) {
		op := "create resource group " + g.label()
		switch {
		case err == nil && holder != "":
			t.fail(g, yr.E(op, yr.InstanceDuplicated, "there is one of that name already, made on node %s; remove it, or choose another name", holder))
			delete(t.groups, g.key) // the name stands for the other one
		case err != nil:
			t.fail(g, yr.Wrap(op, yr.Internal, err))
		case t.groups[g.key] != g: // it was removed meanwhile
			t.host.Drop(g.key, record)
		default:
			g.record = record
			t.place(g)
		}
	})
}

// Place goes on with groups that wait for room, and gives up those whose time is over.
func (t *Table) Place() {
	if len(t.groups) == 0 || t.host.Recovering() {
		return
	}
	for _, g := range t.groups {
		if g.state != pending {
			continue
		}
		if !g.expires.IsZero() && t.host.Now().After(g.expires) {
			t.fail(g, yr.E("create resource group "+g.label(), yr.GroupFailed,
				"its bundles could not all be reserved within %s: %s", g.expires.Sub(g.since).Round(time.Millisecond), g.reason))
			continue
		}
		t.place(g)
	}
}

// place finds out where the bundles may go that are nowhere yet.
func (t *Table) place(g *group) {
	if g.record == nil || g.asking || t.host.Recovering() || t.host.Now().Before(g.askAt) || g.state != pending {
		return
	}
	missing := g.missing()
	if len(missing) == 0 {
		return // they are being reserved
	}
	question := t.question(g, missing)
	g.asking = true
	t.host.Plan(question, func(plan scheduler.GroupPlan, err error) {
		g.asking = false
		if err != nil {
			plan = scheduler.GroupPlan{Verdict: scheduler.Wait, Reason: "the leader could not be asked for room: " + yr.Reason(err)}
		}
		if t.groups[g.key] == g && g.state == pending {
			t.carryOut(g, missing, question, plan)
		}
	})
}

// missing are the bundles that have no node.
func (g *group) missing() (list []int) {
	for i := range g.bundles {
		if g.bundles[i].node == "" {
			list = append(list, i)
		}
	}
	return list
}

// question asks for room for some of the bundles. The others have their nodes already if
// one of those was lost; then STRICT_SPREAD keeps the new ones away from them.
func (t *Table) question(g *group, missing []int) scheduler.Group {
	q := scheduler.Group{Strategy: g.strategy}
	var rules []scheduler.Affinity
	if g.strategy == scheduler.StrictSpread && len(missing) < len(g.bundles) {
		var taken []string
		for i := range g.bundles {
			if n := g.bundles[i].node; n != "" {
				taken = append(taken, string(n))
			}
		}
		rules = []scheduler.Affinity{{Kind: scheduler.OfNode, Type: scheduler.Required, Conditions: []scheduler.Condition{
			{Label: "NODE_ID", Op: scheduler.NotIn, Values: taken},
		}}}
	}
	for _, i := range missing {
		q.Bundles = append(q.Bundles, scheduler.Request{ID: t.opt.Tag.NewID(), Need: g.bundles[i].need, Tenant: g.key.Tenant, Affinities: rules})
	}
	return q
}

// carryOut asks every node of a plan to reserve its part.
func (t *Table) carryOut(g *group, missing []int, question scheduler.Group, plan scheduler.GroupPlan) {
	switch plan.Verdict {
	case scheduler.Never:
		t.fail(g, yr.E("create resource group "+g.label(), plan.Code, "%s", plan.Reason))
		return
	case scheduler.Wait:
		g.reason, g.askAt = plan.Reason, t.host.Now().Add(askAgain)
		if t.host.EndIdle() { // what it holds comes back when its process is gone
			g.askAt = time.Time{}
		}
		return
	case scheduler.Placed:
	}
	g.reason = "its bundles are being reserved"
	for k, i := range missing {
		g.bundles[i].node = plan.Bundles[k].Node
	}
	for k, i := range missing {
		if t.groups[g.key] != g || g.bundles[i].node == "" {
			return // one of them was refused at once, and all are given back
		}
		t.reserveAt(g, i, question.Bundles[k].ID)
	}
}

// reserveAt asks a node for the room of one bundle.
func (t *Table) reserveAt(g *group, i int, request yr.ID) {
	b := &g.bundles[i]
	node := b.node
	if node == t.opt.Node {
		err := t.reserve(&reservation{key: Bundle{g.id, i}, name: g.key.Name, job: g.job}, b.need)
		t.host.Took(request)
		t.settled(g, i, node, t.opt.NodeIP, err)
		return
	}
	m := &wirepb.Reserve{Group: g.id[:], Name: g.key.Name, Bundle: uint32(i), Need: b.need.Thousandths(), Request: request[:]} //nolint:gosec // below maxBundles
	t.host.Reserve(node, g.job, m, func(answer *wirepb.Reserved, err error) {
		if code := yr.Code(answer.GetStatus().GetCode()); err == nil && code != yr.OK {
			err = yr.E("reserve", code, "%s", answer.GetStatus().GetMessage())
		}
		t.settled(g, i, node, answer.GetNodeIp(), err)
	})
}

// settled is told what became of a bundle.
func (t *Table) settled(g *group, i int, node yr.Node, ip string, err error) {
	b := &g.bundles[i]
	if t.groups[g.key] != g || b.node != node || b.held {
		return
	}
	if err != nil {
		g.askAt = t.host.Now().Add(askAgain)
		if g.whole { // what runs in the others stays
			t.unreserve(g, i, "its group looks for room elsewhere")
			t.lost(g, i, yr.Reason(err))
			return
		}
		t.withhold(g, yr.Reason(err))
		return
	}
	b.ip, b.held = ip, true
	if slices.ContainsFunc(g.bundles, func(b part) bool { return !b.held }) {
		return
	}
	g.state, g.whole, g.reason, g.expires = created, true, "", time.Time{}
	t.tellAskers(g)
	t.host.Changed() // for those who wait to run in it
}

// withhold gives back what a group has while it does not have all: others may be
// waiting for the same room with the other half.
func (t *Table) withhold(g *group, why string) {
	g.reason = why
	for i := range g.bundles {
		t.unreserve(g, i, "not all bundles of its group found room")
	}
}

// unreserve gives back the room of one bundle, or the question for it.
func (t *Table) unreserve(g *group, i int, why string) {
	b := &g.bundles[i]
	node := b.node
	b.node, b.ip, b.held = "", "", false
	switch node {
	case "":
	case t.opt.Node:
		if v := t.reserved[Bundle{g.id, i}]; v != nil {
			t.end(v, why)
		}
	default:
		t.host.Tell(node, wire.Unreserve, &wirepb.Unreserve{Group: g.id[:], Bundle: uint32(i), Reason: why}) //nolint:gosec // below maxBundles
	}
}

// lost is told that a bundle is not reserved any more: its node is gone, or is being
// emptied. It is reserved anew, on another node if need be.
func (t *Table) lost(g *group, i int, why string) {
	b := &g.bundles[i]
	b.node, b.ip, b.held = "", "", false
	if g.state == created {
		g.state, g.since = pending, t.host.Now()
	}
	g.reason = "bundle " + strconv.Itoa(i) + " is to be reserved anew: " + why
	t.host.Changed()
}

// fail gives up a group that cannot be made. Its reason stays, for those who want to run
// something in it, until its job ends or its name is used again.
func (t *Table) fail(g *group, cause error) {
	if g.state == failed {
		return
	}
	t.clear(g, yr.Reason(cause))
	g.state, g.failure, g.reason = failed, cause, yr.Reason(cause)
	t.tellAskers(g)
	t.host.Changed()
}

// remove ends a group and whatever runs in it.
func (t *Table) remove(g *group, why string) {
	if t.groups[g.key] != g {
		return
	}
	delete(t.groups, g.key)
	cause := yr.E("resource group "+g.label(), yr.ScheduleCancelled, "%s", why)
	if g.state != failed {
		g.state, g.failure = failed, cause
	}
	t.tellAskers(g)
	t.host.EndGroup(g.key, why)
	t.clear(g, why)
}

// clear gives back a group's bundles and its name.
func (t *Table) clear(g *group, why string) {
	for i := range g.bundles {
		t.unreserve(g, i, why)
	}
	if record := g.record; record != nil {
		g.record = nil
		t.host.Drop(g.key, record)
	}
}

// EndGroupsOf ends the groups of a job that is over.
func (t *Table) EndGroupsOf(j Job, why string) {
	for _, g := range t.groups {
		if g.job == j {
			t.remove(g, why)
		}
	}
}
