package daemon

// Unreachable nodes and offline slots in a node's health. They are read from its last slot map.

import (
	"fmt"
	"slices"

	"yr/pkg/yr"
)

// maxNamedNodes is how many unreachable nodes get a finding of their own.
const maxNamedNodes = 10

func unreachableNodes(m *yr.SlotMap) []yr.SlotNode {
	if m == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(m.Nodes), func(n yr.SlotNode) bool { return !n.Unreachable() })
}

func offlineSlots(m *yr.SlotMap) (count int) {
	for slot := 0; m != nil && slot < yr.Slots; slot++ {
		if m.Offline(slot) {
			count++
		}
	}
	return count
}

// outageFindings describes a slot map, which may be nil.
func outageFindings(m *yr.SlotMap, isMaster func(*yr.SlotNode) bool) (findings []yr.Finding) {
	for i, n := range unreachableNodes(m) {
		if i == maxNamedNodes {
			more := fmt.Sprintf("%d more nodes are unreachable", len(unreachableNodes(m))-i)
			findings = append(findings, yr.Finding{Check: "cluster", Found: more, Advice: "see `yr nodes`"})
			break
		}
		role := "node"
		if isMaster(&n) {
			role = "master"
		}
		findings = append(findings, yr.Finding{
			Check: "cluster", Found: fmt.Sprintf("%s %s at %s is unreachable", role, n.ID, n.Address),
			Advice: "start it or repair the network; " + yr.GiveUpAdvice(n.ID),
		})
	}
	if count := offlineSlots(m); count > 0 {
		findings = append(findings, yr.Finding{
			Check: "keys", Problem: true,
			Found:  fmt.Sprintf("%d of %d key slots are offline, because their nodes are unreachable", count, yr.Slots),
			Advice: "their keys return with a node; " + yr.GiveUpAdvice(""),
		})
	}
	return findings
}

func (d *Daemon) isMaster(n *yr.SlotNode) bool {
	return slices.Contains(d.client.MasterAddresses(), n.Address)
}

// maxNamedTenants is how many tenants a finding names.
const maxNamedTenants = 10

// lostGroupFindings names the tenants that may have lost replicated keys with a slot, until they accept that.
func lostGroupFindings(m *yr.SlotMap) []yr.Finding {
	var tenants []yr.Tenant
	for _, group := range m.LostGroups() {
		tenants = append(tenants, group.Tenant)
	}
	if len(tenants) == 0 {
		return nil
	}
	slices.Sort(tenants)
	tenants = slices.Compact(tenants)
	return []yr.Finding{{
		Check:  "keys",
		Found:  fmt.Sprintf("replicated keys may be lost with their nodes (tenants: %q)", tenants[:min(len(tenants), maxNamedTenants)]),
		Advice: "write them again, and run `yr ds accept-loss` as each tenant; until then, missing keys with such names fail",
	}}
}
