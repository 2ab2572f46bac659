package capacity

// Finding nodes for a resource group that this node owns.
//
// If the leader finds too few free resources, the group contends for busy ones. This node asks the leader's candidates
// what each could hand over, and places the bundles on those estimates. Only when all bundles fit does it ask the chosen
// nodes to collect them, so a group that cannot be completed stops no worker. When all nodes have granted their part,
// package groups reserves the bundles as usual.

import (
	"context"
	"maps"
	"slices"
	"time"

	"yr/agent/groups"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

const (
	// renewInterval is the time between a group's demands. It is well below demandTTL.
	renewInterval = 250 * time.Millisecond
	// maxContenders bounds the groups of one account that contend at a time. A group that does not fit for
	// turnTimeout lets the next one try.
	maxContenders, turnTimeout = 4, 2 * renewInterval
)

// contender is a group that waits for workers to give way.
type contender struct {
	groups.Request
	candidates []yr.Node
	estimates  map[yr.Node]estimate
	plans      []scheduler.Plan // the chosen node of each bundle; nil while not all of them fit
	feasibleAt time.Time        // when it last had plans, or its turn began
	sentAt     time.Time        // of the last demands; zero before its turn
	awaited    map[yr.Node]bool // the nodes that have not responded to those
	updated    bool             // there are responses that advance has not seen
}

// estimate is a node's last response to a group's demand.
type estimate struct {
	*wirepb.Demand
	at time.Time
}

// PlaceGroup implements groups.Capacity.
func (l *Ledger) PlaceGroup(g groups.Request, done func(scheduler.GroupPlan, error)) {
	if err := l.checkQuota(bundleClaim(g.Owner, g.Bundles...)); err != nil {
		refusal := scheduler.GroupPlan{Verdict: scheduler.Never, Code: yr.CodeOf(err), Reason: yr.Reason(err)}
		if refusal.Code == yr.ResourceNotEnough {
			refusal.Verdict = scheduler.Wait
		}
		l.withdraw(g.ID)
		done(refusal, nil)
		return
	}
	if w := l.contenders[g.ID]; w != nil && w.granted() && slices.Equal(w.Indexes, g.Indexes) {
		l.forget(w)
		done(scheduler.GroupPlan{Bundles: w.plans}, nil)
		return
	}
	finish := func(plan scheduler.GroupPlan, err error) {
		if plan.Verdict == scheduler.Wait {
			l.contend(g, plan.Candidates)
			plan.Reason += l.describeHolders(g.Owner.Tenant) + l.contenders[g.ID].remoteHolders(l.node.ID)
		} else if err == nil {
			l.withdraw(g.ID)
		}
		done(plan, err)
	}
	if l.peers.Standalone() {
		finish(scheduler.PlaceGroup(l.state(l.snapshot()), g.Group), nil)
		return
	}
	l.loop.Go(func(ctx context.Context) {
		plan, err := l.opt.Cluster.ScheduleGroup(ctx, g.Group)
		l.reportIfGrowing(plan.Growth)
		l.loop.Do(func() { finish(plan, err) })
	})
}

// contend lets a group compete for busy workers. A leader of an older version names no candidates.
func (l *Ledger) contend(g groups.Request, candidates []yr.Node) {
	w := l.contenders[g.ID]
	if w == nil || !slices.Equal(w.Indexes, g.Indexes) {
		l.withdraw(g.ID)
		w = &contender{Request: g, estimates: make(map[yr.Node]estimate)}
		l.contenders[g.ID], l.turns[g.Owner] = w, append(l.turns[g.Owner], w)
	}
	w.candidates = append(slices.Clone(candidates), l.node.ID)
	w.updated = w.updated || w.granted() // the grant came while the leader was asked
	l.RequestPass()
}

// withdraw ends a group's handovers, if it has any.
func (l *Ledger) withdraw(group yr.ID) {
	if w := l.contenders[group]; w != nil {
		l.forget(w)
		w.candidates = nil
		l.sendGroupDemands(w, nil)
	}
}

func (l *Ledger) forget(w *contender) {
	delete(l.contenders, w.ID)
	l.turns[w.Owner] = without(l.turns[w.Owner], w)
	if len(l.turns[w.Owner]) == 0 {
		delete(l.turns, w.Owner)
	}
	l.RequestPass() // for the next in turn
}

// sendGroupDemands adopts new plans, and sends a demand to the candidates and to the nodes of the old and the new plans.
func (l *Ledger) sendGroupDemands(w *contender, plans []scheduler.Plan) {
	nodes := slices.Concat(w.candidates, nodesOf(w.plans), nodesOf(plans))
	slices.Sort(nodes)
	w.plans, w.sentAt, w.awaited = plans, l.loop.Now(), make(map[yr.Node]bool)
	for _, node := range slices.Compact(nodes) {
		m := &wirepb.Demand{
			Tenant: string(w.Owner.Tenant), Account: w.Owner.Account, Priority: int64(w.Owner.Priority),
			Group: &wirepb.GroupDemand{Id: w.ID[:], Bundles: make(map[uint32]*wirepb.ResourceSet)},
		}
		for index, request := range w.bundlesOn(node) {
			m.Group.Bundles[index] = &wirepb.ResourceSet{Thousandths: request.Need.Thousandths()}
		}
		if node == l.node.ID {
			l.handleGroupDemand(node, m, func() { l.handleGroupDemand(node, m, nil) })
		} else if p := l.peers.Connect(node); p.Greeted() {
			w.awaited[node] = true
			p.Send(wire.Demand, 0, m)
		}
	}
}

// handleGroupDemand takes a demand for bundles, or the response to one. respond sends m back.
func (l *Ledger) handleGroupDemand(from yr.Node, m *wirepb.Demand, respond func()) {
	group, err := yr.ParseID(string(m.GetGroup().GetId()))
	switch w := l.contenders[group]; {
	case err != nil || l.loop.Recovering():
	case !m.GetResponse():
		l.serveGroupDemand(group, m, respond)
	case w != nil:
		w.estimates[from], w.updated = estimate{m, l.loop.Now()}, true
		delete(w.awaited, from)
		l.RequestPass()
	}
}

// advanceContenders acts on complete rounds of responses, and renews the demands that are due.
func (l *Ledger) advanceContenders() {
	for _, line := range l.turns {
		for _, w := range slices.Clone(line[:min(maxContenders, len(line))]) {
			due := l.loop.Since(w.sentAt) >= renewInterval
			if due || w.updated && len(w.awaited) == 0 {
				l.advance(w, due)
			}
		}
	}
}

func (l *Ledger) advance(w *contender, renew bool) {
	if !l.groups.Unplaced(w.Key, w.ID) {
		l.withdraw(w.ID)
		return
	}
	w.updated = false
	maps.DeleteFunc(w.estimates, func(_ yr.Node, e estimate) bool { return l.loop.Since(e.at) > demandTTL })
	plans := w.choosePlans(l.node.ID)
	if plans != nil || w.sentAt.IsZero() {
		w.feasibleAt = l.loop.Now()
	}
	if w.plans == nil && l.loop.Since(w.feasibleAt) >= turnTimeout {
		w.sentAt, l.turns[w.Owner] = time.Time{}, append(without(l.turns[w.Owner], w), w)
		return
	}
	if renew || !slices.Equal(nodesOf(plans), nodesOf(w.plans)) {
		l.sendGroupDemands(w, plans)
	}
	if w.granted() {
		l.groups.Retry(w.Key)
	}
}

// choosePlans prefers nodes on which no call has to end first. Among equals it keeps the present choice.
func (w *contender) choosePlans(local yr.Node) []scheduler.Plan {
	type level func(*wirepb.GroupDemand) *wirepb.ResourceSet
	for _, resourcesOf := range []level{(*wirepb.GroupDemand).GetIdle, (*wirepb.GroupDemand).GetObtainable} {
		state := &scheduler.State{Local: local}
		for _, id := range slices.Sorted(maps.Keys(w.estimates)) {
			if set := resourcesOf(w.estimates[id].GetGroup()); set != nil { // cordoned nodes and older versions have none
				amounts := yr.Thousandths(set.GetThousandths())
				state.Nodes = append(state.Nodes, scheduler.Node{
					ID: id, Capacity: amounts, Available: amounts.Clone(), Devices: decodeDevices(set.GetDevices()),
					Labels: map[string][]string{"NODE_ID": {string(id)}},
				})
			}
		}
		if w.stillFits(state.Nodes) {
			return w.plans
		}
		if plan := scheduler.PlaceGroup(state, w.Group); plan.Verdict == scheduler.Placed {
			return plan.Bundles
		}
	}
	return nil
}

// stillFits reports whether every bundle fits on its chosen node.
func (w *contender) stillFits(nodes []scheduler.Node) bool {
	fitting := 0
	for _, node := range nodes {
		if requests := slices.Collect(maps.Values(w.bundlesOn(node.ID))); len(requests) > 0 {
			fitting += len(scheduler.NewFit(requests...)(node))
		}
	}
	return fitting == len(w.Bundles)
}

// bundlesOn returns the bundles that are planned on a node, by their index in the group.
func (w *contender) bundlesOn(node yr.Node) map[uint32]scheduler.Request {
	bundles := make(map[uint32]scheduler.Request)
	for i := range w.plans {
		if w.plans[i].Node == node {
			bundles[w.Indexes[i]] = w.Bundles[i]
		}
	}
	return bundles
}

// granted reports whether the chosen nodes hold the resources of all bundles.
func (w *contender) granted() bool {
	for i := range w.plans {
		e := w.estimates[w.plans[i].Node]
		if !e.GetGranted() || e.GetGroup().GetBundles()[w.Indexes[i]] == nil {
			return false
		}
	}
	return w.plans != nil
}

// remoteHolders names the holders on one other node. w may be nil.
func (w *contender) remoteHolders(local yr.Node) string {
	if w == nil {
		return ""
	}
	for _, node := range w.candidates {
		if holders := w.estimates[node].GetHolders(); node != local && holders != "" {
			return holders
		}
	}
	return ""
}

func nodesOf(plans []scheduler.Plan) (nodes []yr.Node) {
	for i := range plans {
		nodes = append(nodes, plans[i].Node)
	}
	return nodes
}
