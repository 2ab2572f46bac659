package daemon

import (
	"context"
	"time"

	"yr/pkg/telemetry"
	"yr/workloads/tasks/home"
	"yr/workloads/tasks/hosts"
)

// openTasks opens durable tasks, on a node that runs code and has records; elsewhere it returns nil.
func (d *Daemon) openTasks(ctx context.Context, logs *telemetry.Logs) (*home.Seat, error) {
	s := &d.plan.Settings
	if d.records == nil || s.Data != nil {
		return nil, nil
	}
	seat := home.NewSeat(home.Options{
		Node: s.NodeID, Address: address(s.HostIP, s.Ports.Bus), Master: d.plan.Master,
		Records: d.records, Packages: d.packages, Hosts: hosts.Instances{Node: d.agent}, Now: time.Now, Log: logs.For("function_master"),
	})
	return seat, d.open(ctx, "tasks", seat)
}
