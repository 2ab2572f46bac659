package daemon

// Wires the controller of node pools into a master, and reports on it to `yr health` and Prometheus.

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/rs/zerolog"

	"yr/master/pools"
	"yr/master/pools/provider"
	"yr/pkg/config"
	"yr/pkg/yr"
)

const poolMetricsTimeout = 2 * time.Second

func (d *Daemon) newPools(log zerolog.Logger) *pools.Controller {
	s := &d.plan.Settings
	o := pools.Options{NewProvider: d.host.Provider, Log: log}
	o.Pools = func() []config.Pool {
		if d.plan.Temporary { // it reads the machine's configuration too, but no other machine can join it
			return nil
		}
		return d.settings.get().Pools
	}
	if o.NewProvider == nil {
		o.NewProvider = provider.New
	}
	o.Connect = func(ctx context.Context) (pools.Cluster, error) {
		select {
		case <-ctx.Done():
			return pools.Cluster{}, ctx.Err()
		case <-d.agentOpen:
		}
		return pools.Cluster{
			ID: d.membership.get().Cluster, TLS: s.TLS.Enabled, TLSFromToken: s.TLSFromToken, Records: d.records,
			Token:   func() string { return d.keyring.Ring().Current },
			Masters: func() []string { return *d.masters.list.Load() }, Quotas: d.quotas.Remaining,
		}, nil
	}
	return pools.New(o)
}

func (d *Daemon) poolFindings() (findings []yr.Finding) {
	if d.masters == nil {
		return nil
	}
	for _, p := range d.masters.pools.Views() {
		if p.Problem != "" {
			findings = append(findings, yr.Finding{
				Check: "pools", Problem: true, Found: "pool " + p.Name + ": " + p.Problem,
				Advice: "`yr pools` shows its machines, and docs/pools.md lists the causes",
			})
		}
	}
	return findings
}

// poolMetrics has values only on the leader, so that a sum over all nodes counts nothing twice.
func (d *Daemon) poolMetrics() ([]*dto.MetricFamily, error) {
	r := prometheus.NewRegistry()
	gauge := func(name, help string, labels ...string) *prometheus.GaugeVec {
		g := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, labels)
		r.MustRegister(g)
		return g
	}
	status := d.ledPools()
	count := gauge("yr_demand_unmet", "Workers and groups that wait for resources in the cluster.", "kind", "tenant")
	amounts := gauge("yr_demand_resources", "The resources that they need.", "resource")
	for _, row := range status.Demand {
		count.WithLabelValues(row.Kind, string(row.Tenant)).Add(float64(row.Count))
		for name, amount := range row.Resources {
			amounts.WithLabelValues(name).Add(amount * float64(row.Count))
		}
	}
	machines := gauge("yr_pool_machines", "Machines of a node pool.", "pool", "state")
	failing := gauge("yr_pools_failing", "Node pools that cannot start, list or remove machines.").WithLabelValues()
	for _, p := range status.Pools {
		for _, state := range yr.MachineStates {
			machines.WithLabelValues(p.Name, state).Set(float64(p.Count(state)))
		}
		if p.Problem != "" {
			failing.Inc()
		}
	}
	return r.Gather()
}

// ledPools is empty unless this master leads.
func (d *Daemon) ledPools() (status yr.PoolStatus) {
	if d.masters == nil {
		return status
	}
	if _, leads := (leadership{d.masters}).Leading(); leads {
		ctx, cancel := context.WithTimeout(context.Background(), poolMetricsTimeout)
		defer cancel()
		status, _ = d.client.Pools(ctx) // the other metrics are served without it
	}
	return status
}

func (d *Daemon) poolMinimums() map[string]int {
	minimums := map[string]int{}
	for _, p := range d.masters.pools.Views() {
		minimums[p.Name] = p.Min
	}
	return minimums
}

// evacuateTimeout ends before the 30 s that Slurm and Kubernetes leave by default between SIGTERM and SIGKILL.
const evacuateTimeout = 15 * time.Second

// evacuateMachine moves the results and streams of a temporary node that is told to stop, because it will not return.
// `scancel` and a shutdown signal the daemon itself, so no drain has come before.
func (d *Daemon) evacuateMachine() {
	s := &d.plan.Settings
	if !yr.IsTemporary(s.Labels) || time.Now().After(d.client.Authority()) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), evacuateTimeout)
	defer cancel()
	if err := d.client.Evict(ctx, s.NodeID); err != nil {
		logf("the node stops without being drained: %v", err)
	}
}
