package daemon

import (
	"context"

	"yr/pkg/telemetry"
	"yr/workloads/jobs"
)

// openJobs opens submitted jobs, on a node that runs code and has records.
func (d *Daemon) openJobs(ctx context.Context, logs *telemetry.Logs) error {
	if d.owner == nil {
		return nil
	}
	clients := d.newClients()
	d.closers = append(d.closers, closer{"sessions of jobs", clients.Close})
	d.jobs = jobs.New(jobs.Options{
		Member: d.owner, Workers: d.workers, Packages: d.packages,
		Client: clients.ForTenant, Log: logs.For("frontend"),
	})
	return d.open(ctx, "jobs", d.jobs)
}
