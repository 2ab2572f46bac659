package table

// The nodes as the controller of node pools sees them.

import (
	"time"

	"yr/master"
	"yr/pkg/yr"
	"yr/scheduler"
)

// Usage describes all nodes. It ignores the room that is held for placements, because their work may still be in the
// reported demand. The maps and slices are shared with the table, which replaces them and never changes them.
func (t *Table) Usage(now time.Time, m *yr.SlotMap) map[yr.Node]master.Usage {
	all := make(map[yr.Node]master.Usage, len(t.nodes))
	for id, n := range t.nodes {
		e := t.entry(now, m, n)
		u := master.Usage{
			Node: scheduler.Node{
				ID: id, Capacity: n.Capacity, Labels: n.Labels,
				Available: e.Load.Available, Devices: e.Load.Devices, Running: e.Load.Running,
			},
			Status: e.Status, Reason: e.Reason, Silent: e.Silent, Demand: e.Load.Demand, IdleFor: e.Load.IdleFor,
			Held: e.Load.Held,
		}
		if len(e.Load.IdleAvailable) > 0 {
			u.Available, u.Devices = e.Load.IdleAvailable, e.Load.IdleDevices
		}
		if n.reported {
			u.ReportedAt = n.spoke
		}
		if n.Life() == yr.NodeLeft {
			u.Status = yr.NodeLeft
		}
		all[id] = u
	}
	return all
}
