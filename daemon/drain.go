package daemon

// Why a drain does not finish. A node is drained when its list of drain blockers is empty. The list has three sources:
//
//   - the agent: calls, workers, instances, drivers, objects, streams and large values
//   - the workloads: services, tasks, jobs, actors and sandboxes that this node still owns
//   - the slot map: key slots of which this node is the primary or the replica
//
// Each report to the leader says whether the list is empty, and the leader then shows the node as drained
// (table.Drained). `yr nodes`, `yr drain` and the dashboard fetch the list from the node itself.

import (
	"fmt"
	"slices"

	"yr/agent"
	"yr/master"
	"yr/master/slots"
	"yr/pkg/yr"
)

// applyDrain passes the leader's cordon or drain on to the parts of the node.
func (d *Daemon) applyDrain(drain master.Drain) {
	d.whenReady(func(a *agent.Agent) {
		a.Drain(drain)
		if d.owner != nil {
			d.drainWorkloads(drain.Draining)
		}
		d.draining.Store(drain.Draining)
	})
	if d.elected != nil {
		d.elected.show(drain)
	}
}

// applySlots passes a new slot map on to the agent. The map may have removed the last drain blocker.
func (d *Daemon) applySlots(m *yr.SlotMap) {
	d.whenReady(func(a *agent.Agent) { a.Slots(m) })
	if d.draining.Load() {
		d.client.Kick()
	}
}

// drained reports whether the list of drain blockers is empty, given whether the agent's part of it is.
func (d *Daemon) drained(agentEmpty bool) bool {
	return agentEmpty && d.draining.Load() && len(d.blockersOutsideAgent()) == 0
}

func (d *Daemon) blockersOutsideAgent() (blockers []yr.Remainder) {
	if d.owner != nil {
		blockers = d.owner.DrainBlockers()
	}
	if d.sandboxes != nil {
		blockers = append(blockers, d.sandboxes.DrainBlockers()...)
	}
	switch m, node := d.client.Slots(), d.plan.Settings.NodeID; {
	case m == nil:
		blockers = append(blockers, yr.Remainder{What: "the leader's map of key slots"})
	case !slots.Released(m, node):
		blockers = append(blockers, yr.Remainder{What: fmt.Sprintf("the data of key slots (%d)", slots.Count(m, node))})
	}
	return blockers
}

// gatewaySource is the agent as the gateway sees it: with the drain blockers of the whole node.
type gatewaySource struct {
	*agent.Agent
	d *Daemon
}

// Remainders returns the list of drain blockers. Outside a drain, it has only the agent's part.
func (s gatewaySource) Remainders() []yr.Remainder {
	blockers := s.Agent.Remainders()
	if s.d.draining.Load() {
		blockers = append(blockers, s.d.blockersOutsideAgent()...)
		slices.SortFunc(blockers, yr.Remainder.Compare)
	}
	return blockers
}
