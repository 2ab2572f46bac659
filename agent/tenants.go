package agent

import (
	"cmp"
	"sync"

	"yr/agent/launch"
	"yr/agent/workers"
	"yr/pkg/quota"
	"yr/pkg/yr"
)

// Tenants on a node: their quotas, and whose workers have run here.

// Running implements quota.Node.
func (a *Agent) Running() []quota.Worker { return a.router.Running() }

// EvictWorker implements quota.Node.
func (a *Agent) EvictWorker(id yr.ID, why string) { a.router.EvictWorker(id, why) }

// EndTenant is documented at route.Router.
func (a *Agent) EndTenant(tenant yr.Tenant) { a.router.EndTenant(tenant) }

// RetireTenant is documented at store.Store.
func (a *Agent) RetireTenant(tenant yr.Tenant) { a.opt.Store.RetireTenant(tenant) }

// TenantOf returns the tenant of something that this node has, or of a worker or instance that ran here; empty if it is unknown.
func (a *Agent) TenantOf(id yr.ID) yr.Tenant {
	return cmp.Or(a.router.TenantOf(id), a.launched.tenantOf(id.String()))
}

// TenantOfJob returns the tenant of a job that this node has; empty if it has none.
func (a *Agent) TenantOfJob(id yr.Job) yr.Tenant { return a.router.TenantOfJob(id) }

// maxRemembered bounds each of the two generations of IDs whose tenants are remembered.
const maxRemembered = 20_000

// tenantLauncher remembers the tenants of the workers that it starts: logs outlive workers.
type tenantLauncher struct {
	workers.Launcher

	mu            sync.Mutex
	recent, older map[string]launchedWorker // by the IDs of the worker and of its instance
}

type launchedWorker struct {
	id     yr.ID
	tenant yr.Tenant
	ended  bool // at the last forgetEnded
}

// Start implements workers.Launcher.
func (l *tenantLauncher) Start(spec launch.Spec) {
	l.mu.Lock()
	if l.recent == nil || len(l.recent) >= maxRemembered {
		l.older, l.recent = l.recent, map[string]launchedWorker{}
	}
	w := launchedWorker{id: spec.Worker, tenant: spec.Tenant}
	l.recent[spec.Worker.String()], l.recent[spec.Env["INSTANCE_ID"]] = w, w
	l.mu.Unlock()
	l.Launcher.Start(spec)
}

func (l *tenantLauncher) tenantOf(id string) yr.Tenant {
	l.mu.Lock()
	defer l.mu.Unlock()
	return cmp.Or(l.recent[id].tenant, l.older[id].tenant)
}

// SetMemory implements workers.Resizer.
func (l *tenantLauncher) SetMemory(worker yr.ID, memory yr.Milli) bool {
	resizer, ok := l.Launcher.(workers.Resizer)
	return ok && resizer.SetMemory(worker, memory)
}
