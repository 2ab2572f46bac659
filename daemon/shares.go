package daemon

import (
	"yr/pkg/share"
	"yr/pkg/yr"
)

// shareFindings names the tenants that have reached a limit on this node. That is no problem of the node.
func (d *Daemon) shareFindings() (findings []yr.Finding) {
	for _, v := range d.shares.Views() {
		if v.Reached {
			findings = append(findings, yr.Finding{Check: "shares", Found: share.Describe(v), Advice: share.Advice(v)})
		}
	}
	return findings
}
