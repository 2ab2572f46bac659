package launch

// What copies of lasting folders need to know about the tenants' folders.

import "yr/pkg/yr"

// TenantDir returns the folder with the files of a tenant's applications and services, or "" if the node has none.
func (l *Launcher) TenantDir(tenant yr.Tenant) string { return l.lastingDir(tenant) }

// GiveToTenant makes a tenant's user the owner of a folder that no worker can reach yet.
func (l *Launcher) GiveToTenant(tenant yr.Tenant, dir string) error {
	a, err := l.account(tenant)
	if err != nil || a == l.own {
		return err
	}
	return a.user.GiveTree(dir)
}
