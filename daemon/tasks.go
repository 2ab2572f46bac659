package daemon

import (
	"context"

	"yr/pkg/telemetry"
	"yr/workloads/tasks/controller"
	"yr/workloads/tasks/hosts"
)

// openTasks opens durable tasks, on a node that runs code and has records; elsewhere it returns nil.
func (d *Daemon) openTasks(ctx context.Context, logs *telemetry.Logs) (*controller.Elector, error) {
	if d.owner == nil {
		return nil, nil
	}
	elector := controller.NewElector(controller.Options{
		Member: d.owner, Packages: d.packages, Hosts: hosts.Instances{Workers: d.workers}, Arbiter: &d.workers.Arbiter,
		Masters: func() int {
			if d.masters == nil {
				return 0
			}
			return len(*d.masters.list.Load())
		},
		Admit: d.budget.AdmitTenant,
		Now:   d.host.WallClock, ClusterTime: d.clock.Now, Tracer: d.tracer, Log: logs.For("function_master"),
	})
	return elector, d.open(ctx, "tasks", elector)
}
