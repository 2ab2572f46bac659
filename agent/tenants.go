package agent

import (
	"cmp"
	"context"
	"strings"
	"sync"

	"yr/agent/launch"
	"yr/agent/workers"
	"yr/pkg/quota"
	"yr/pkg/tokens"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Tenants on a node: sessions that are bound to one, their quotas, and whose workers have run here.

// bind confines a session to the tenant of its token. A token is in the HELLO of a local program; the
// gateway has checked that of a remote one. It returns nil for a session without such a token.
func (a *Agent) bind(h *wirepb.Hello, grant *tokens.Grant) (_ *tokens.Grant, err error) {
	if grant == nil && tokens.Is(h.GetToken()) {
		if grant, err = a.opt.Tokens.Verify(context.Background(), h.GetToken()); err != nil {
			return nil, err
		}
	}
	if grant == nil {
		return nil, a.authorize(h)
	}
	named := cmp.Or(yr.Tenant(h.GetTenant()), grant.Tenant)
	if u, err := yr.ParseURN(h.GetFunction()); err == nil && named == grant.Tenant && !strings.HasPrefix(u.Name, "0-defaultservice-") {
		named = u.Tenant
	}
	switch {
	case grant.Role != tokens.Developer:
		return nil, yr.E("hello", yr.Unauthorized, "a session can run code, so it needs a token with the role developer; this one has the role %s", grant.Role)
	case named != grant.Tenant:
		return nil, yr.E("hello", yr.Unauthorized, "the token is for tenant %s, not for %.140q; leave the tenant out, or use a token of that tenant", grant.Tenant, named)
	}
	h.Tenant = string(grant.Tenant)
	return grant, nil
}

// Running implements quota.Node.
func (a *Agent) Running() []quota.Worker { return a.router.Running() }

// EvictWorker implements quota.Node.
func (a *Agent) EvictWorker(id yr.ID, why string) { a.router.EvictWorker(id, why) }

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
	recent, older map[string]yr.Tenant
}

// Start implements workers.Launcher.
func (l *tenantLauncher) Start(spec launch.Spec) {
	l.mu.Lock()
	if l.recent == nil || len(l.recent) >= maxRemembered {
		l.older, l.recent = l.recent, map[string]yr.Tenant{}
	}
	l.recent[spec.Worker.String()], l.recent[spec.Env["INSTANCE_ID"]] = spec.Tenant, spec.Tenant
	l.mu.Unlock()
	l.Launcher.Start(spec)
}

func (l *tenantLauncher) tenantOf(id string) yr.Tenant {
	l.mu.Lock()
	defer l.mu.Unlock()
	return cmp.Or(l.recent[id], l.older[id])
}

// SetMemory implements workers.Resizer.
func (l *tenantLauncher) SetMemory(worker yr.ID, memory yr.Milli) bool {
	resizer, ok := l.Launcher.(workers.Resizer)
	return ok && resizer.SetMemory(worker, memory)
}
