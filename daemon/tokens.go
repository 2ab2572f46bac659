package daemon

import (
	"context"

	"yr/pkg/audit"
	"yr/pkg/quota"
	"yr/pkg/telemetry"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// tenancy is what keeps tenants apart and within bounds. Its parts are nil on a node without records.
type tenancy struct {
	tokens *tokens.Store
	audit  *audit.Log
	quotas *quota.Ledger // opened after the agent, whose workers it counts
}

func (d *Daemon) openTenancy(ctx context.Context, logs *telemetry.Logs) (t tenancy, _ error) {
	s := &d.plan.Settings
	if d.records == nil {
		return t, nil
	}
	t.tokens = tokens.New(tokens.Options{Records: d.records, Secret: s.Token})
	t.audit = audit.New(audit.Options{Records: d.records, Node: s.NodeID, Log: logs.For("frontend")})
	t.quotas = quota.New(quota.Options{Self: s.NodeID, Limits: s.Tenants.Quotas, Records: d.records, Node: counted{d}})
	if err := d.open(ctx, "tokens", t.tokens); err != nil {
		return t, err
	}
	return t, d.open(ctx, "audit log", t.audit)
}

// counted is the agent, which is made after the quotas that it asks.
type counted struct{ d *Daemon }

// Running implements quota.Node.
func (c counted) Running() []quota.Worker { return c.d.agent.Running() }

// EvictWorker implements quota.Node.
func (c counted) EvictWorker(id yr.ID, why string) { c.d.agent.EvictWorker(id, why) }
