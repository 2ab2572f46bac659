package daemon

import (
	"yr/agent/launch"
	"yr/pkg/functions"
	"yr/pkg/telemetry"
	"yr/scheduler"
	"yr/workloads/services"
)

// newServices creates function services. It returns nil unless the node runs code and has records.
func (d *Daemon) newServices(logs *telemetry.Logs, registered *functions.Registry, launcher Launcher) *services.Services {
	if d.owner == nil {
		return nil
	}
	tunnels := d.network("apps")
	o := services.Options{
		Member: d.owner, Owners: d.network("owners"), Workers: d.workers, AllContained: d.plan.Settings.Containers.IsolateTenants,
		Registry: registered, Records: d.records, Scale: scheduler.Scale,
		Tunnels: tunnels.Listener, Dial: tunnels.Dial, Tracer: d.tracer, Log: logs.For("frontend"),
	}
	if l, ok := launcher.(*launch.Launcher); ok {
		o.DialContainer = l.DialContainer
	}
	return services.New(o)
}
