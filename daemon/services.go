package daemon

import (
	"cmp"
	"context"
	"net"
	"path/filepath"

	"yr/agent/launch"
	"yr/gateway/frontend"
	"yr/gateway/httpapi"
	"yr/pkg/config"
	"yr/pkg/edition"
	"yr/pkg/functions"
	"yr/pkg/telemetry"
	"yr/scheduler"
	"yr/workloads/services"
	"yr/workloads/services/ports"
)

// newServices creates function services. It returns nil unless the node runs code and has records.
func (d *Daemon) newServices(logs *telemetry.Logs, registered *functions.Registry, launcher Launcher, appPorts *ports.Ports) *services.Services {
	if d.owner == nil {
		return nil
	}
	tunnels := d.network("apps")
	o := services.Options{
		Member: d.owner, Owners: d.network("owners"), Workers: d.workers, AllContained: d.plan.Settings.Containers.IsolateTenants,
		Registry: registered, Records: d.records, Scale: scheduler.Scale, Ports: appPorts,
		Tunnels: tunnels.Listener, Dial: tunnels.Dial, Tracer: d.tracer, Log: logs.For("frontend"),
	}
	if l, ok := launcher.(*launch.Launcher); ok {
		o.DialContainer = l.DialContainer
	}
	return services.New(o)
}

func (d *Daemon) frontendFolders() frontend.Folders {
	s := &d.plan.Settings
	return frontend.Folders{AppsDir: appsDir(s), BufferDir: s.DataDir, Space: d.space}
}

// appsDir has a folder for each application, and for each function that takes requests.
func appsDir(s *config.Settings) string {
	return cmp.Or(s.WorkerEnv["YR_APPS_DIR"], filepath.Join(s.DataDir, "apps"))
}

// newAppPorts creates the ports of web applications, with the addresses and TLS of the frontend's port. It returns nil
// if the node has none.
func (d *Daemon) newAppPorts(logs *telemetry.Logs, registered *functions.Registry, frontend httpPort) *ports.Ports {
	s := &d.plan.Settings
	if d.owner == nil || s.AppPorts.First == 0 || frontend.secure == nil {
		return nil
	}
	var hosts []string
	for _, l := range frontend.listeners {
		host, _, _ := net.SplitHostPort(l.Addr().String())
		hosts = append(hosts, host)
	}
	return ports.New(ports.Options{
		First: s.AppPorts.First, Last: s.AppPorts.Last, Hosts: hosts,
		Registry: registered, Records: d.records, Log: logs.For("frontend"),
		Listen: func(address string) (net.Listener, error) {
			l, err := net.Listen("tcp", address)
			if err != nil {
				return nil, err
			}
			return frontend.secure(l), nil
		},
	})
}

// restrictsHosts implements functions.Options.Restricted.
func (d *Daemon) restrictsHosts(ctx context.Context) bool {
	return httpapi.CallerTenant(ctx) != "" && d.edition.applies(edition.TenantHosts)()
}
