package daemon

import (
	"context"

	"yr/gateway/within"
	"yr/pkg/telemetry"
	"yr/workloads/jobs"
)

// openJobs opens submitted jobs, on a node that runs code and has records.
func (d *Daemon) openJobs(ctx context.Context, logs *telemetry.Logs) error {
	if d.records == nil || d.plan.Settings.Data != nil {
		return nil
	}
	clients := within.New(d.agent)
	d.closers = append(d.closers, closer{"sessions of jobs", clients.Close})
	d.jobs = jobs.New(jobs.Options{
		Node: d.plan.Settings.NodeID, Records: d.records, Packages: d.packages,
		Client: clients.Of, Nodes: commands{d}.Nodes, Log: logs.For("frontend"),
	})
	return d.open(ctx, "jobs", d.jobs)
}
