package daemon

// This node's part of `yr tenants remove`.

import (
	"context"
	"errors"

	"yr/pkg/session"
	"yr/pkg/yr"
)

// removeTenantFiles ends the leftover processes of a tenant, and deletes its copies of code, environments, shared and
// lasting folders, home and workers' logs. The tenant's workers must have ended. It can be repeated after a failure.
func (d *Daemon) removeTenantFiles(ctx context.Context, tenant yr.Tenant) error {
	op := "remove the files of tenant " + string(tenant)
	if tenant == "" || tenant == yr.DefaultTenant {
		return yr.E(op, yr.ParamInvalid, "they are the node's own; name another tenant")
	}
	if d.launcher == nil {
		return nil
	}
	logs := []string{d.plan.Dir.Logs()}
	for _, dir := range d.earlierSessions() {
		logs = append(logs, session.Dir{Path: dir}.Logs())
	}
	err := d.launcher.RemoveTenant(ctx, tenant, logs)
	return yr.Wrap(op, yr.DiskFailed, errors.Join(err, d.packages.RemoveCopies(tenant)))
}
