package daemon

import (
	"yr/agent/launch"
	"yr/pkg/telemetry"
	"yr/workloads/sandboxes"
)

// newSandboxes returns nil unless the node starts real workers and has records.
func (d *Daemon) newSandboxes(logs *telemetry.Logs, launcher Launcher) *sandboxes.Sandboxes {
	processes, isReal := launcher.(*launch.Launcher)
	if d.owner == nil || !isReal {
		return nil
	}
	s, clients := &d.plan.Settings, d.newClients()
	d.closers = append(d.closers, closer{"sessions of sandboxes", clients.Close})
	return sandboxes.New(sandboxes.Options{
		Options: d.owner.Options, Agent: d.agent, Disks: processes.Layers(), Network: d.network("sandboxes"),
		Client: clients.ForTenant, Draining: d.draining.Load, Cluster: d.membership.get().Cluster,
		Retention: s.Containers.SandboxRetention, Secret: d.keyring.Ring().All()[0], Log: logs.For("frontend"),
		Images: d.images, StoreIdle: s.Containers.StoreIdleSandboxes, MaxImageBytes: s.Containers.MaxStoredImageBytes,
	})
}
