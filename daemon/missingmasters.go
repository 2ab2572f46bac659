package daemon

// Masters that were stopped or given up, in the health of the other masters. outages.go reports the unreachable ones.

import (
	"fmt"
	"slices"

	"yr/pkg/yr"
)

func (d *Daemon) missingMasterFindings() (findings []yr.Finding) {
	if d.masters == nil {
		return nil
	}
	known, slots := d.masters.known.Load(), d.client.Slots()
	if known == nil || slots == nil {
		return nil
	}
	for _, m := range *known {
		isMember := slices.ContainsFunc(slots.Nodes, func(n yr.SlotNode) bool { return n.ID == m.Node })
		if !isMember && m.Node != d.plan.Settings.NodeID {
			findings = append(findings, yr.Finding{
				Check: "cluster", Found: fmt.Sprintf("master %s at %s is down, so fewer masters may fail", m.Node, m.Address),
				Advice: "start it again; if it is lost for good, replace it as docs/disaster-recovery.md describes",
			})
		}
	}
	return findings
}
