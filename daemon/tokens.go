package daemon

import (
	"context"

	"yr/gateway"
	tenantsapi "yr/gateway/tenants"
	"yr/pkg/audit"
	"yr/pkg/quota"
	"yr/pkg/telemetry"
	"yr/pkg/tenants"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// tenancy isolates and limits tenants. Its fields are nil on a node without records.
type tenancy struct {
	tokens *tokens.Store
	audit  *audit.Log
	quotas *quota.Ledger // opened after the agent, whose workers it counts

	registry *tenants.Registry
}

func (d *Daemon) openTenancy(ctx context.Context, logs *telemetry.Logs) (t tenancy, _ error) {
	s := &d.plan.Settings
	if d.records == nil {
		return t, nil
	}
	t.tokens = tokens.New(tokens.Options{Records: d.records, Secret: s.Token, Ring: d.keyring.Ring})
	t.audit = audit.New(audit.Options{Records: d.records, Node: s.NodeID, Log: logs.For("frontend")})
	t.quotas = quota.New(quota.Options{Self: s.NodeID, Limits: s.Tenants.Quotas, Records: d.records, Node: quotaNode{d}})
	if err := d.open(ctx, "tokens", t.tokens); err != nil {
		return t, err
	}
	t.registry = tenants.New(d.records, func(all map[yr.Tenant]tenants.Record) {
		t.quotas.Apply(all)
		d.removals.checkSoon()
	})
	if err := d.open(ctx, "tenants", t.registry); err != nil {
		return t, err
	}
	return t, d.open(ctx, "audit log", t.audit)
}

func (d *Daemon) tenantsNode() tenantsapi.Node {
	return tenantsapi.Node{Quotas: d.quotas, RequireRelease: d.client.Require, RemoveFiles: d.removals.takePart}
}

// newClients returns the sessions of a workload. A tenant's session ends when the tenant is removed.
func (d *Daemon) newClients() *gateway.Clients {
	clients := gateway.NewClients(d.agent)
	d.clients = append(d.clients, clients)
	return clients
}

// quotaNode adapts the agent to quota.Node. The agent is created after the quotas, so it is looked up on each call.
type quotaNode struct{ d *Daemon }

// Running implements quota.Node.
func (c quotaNode) Running() []quota.Worker { return c.d.agent.Running() }

// EvictWorker implements quota.Node.
func (c quotaNode) EvictWorker(id yr.ID, why string) { c.d.agent.EvictWorker(id, why) }
