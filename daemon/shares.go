package daemon

import (
	"yr/pkg/edition"
	"yr/pkg/quota"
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

func (d *Daemon) makeShares() {
	d.shares = &share.Shares{
		Quotas: d.quotas, ByDefault: d.edition.applies(edition.TenantShares), OfFiles: d.edition.applies(edition.TenantDisk),
	}
	d.diskShares = d.shares.Meter(quota.Disk, func() int64 {
		if d.space == nil || d.space.Status().Total == 0 {
			return share.Unlimited
		}
		return max(0, d.space.Status().Free-d.space.FilesLimit())
	})
}
