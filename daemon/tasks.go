package daemon

import (
	"context"

	"yr/pkg/telemetry"
	"yr/workloads/tasks/home"
	"yr/workloads/tasks/hosts"
)

// openTasks opens durable tasks, on a node that runs code and has records; elsewhere it returns nil.
func (d *Daemon) openTasks(ctx context.Context, logs *telemetry.Logs) (*home.Seat, error) {
	if d.owner == nil {
		return nil, nil
	}
	seat := home.NewSeat(home.Options{
		Member: d.owner, Packages: d.packages, Hosts: hosts.Instances{Workers: d.workers, Node: d.owner.Node}, Room: &d.workers.Room,
		Masters: func() int {
			if d.masters == nil {
				return 0
			}
			return len(*d.masters.list.Load())
		},
		Now: d.host.WallClock, Tracer: d.tracer, Log: logs.For("function_master"),
	})
	return seat, d.open(ctx, "tasks", seat)
}
