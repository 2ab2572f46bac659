package daemon

import (
	"context"
	"net"

	"yr/pkg/functions"
	"yr/pkg/telemetry"
	"yr/scheduler"
	"yr/workloads/services"
)

// tunnelProtocol names the streams between nodes that lead to web applications.
const tunnelProtocol = "apps"

// newServices makes function services, on a node that runs code and has records; elsewhere nil.
func (d *Daemon) newServices(logs *telemetry.Logs, registered *functions.Registry) *services.Services {
	s := &d.plan.Settings
	if d.records == nil || s.Data != nil {
		return nil
	}
	return services.New(services.Options{
		Node: s.NodeID, Address: address(s.HostIP, s.Ports.Bus), Master: d.plan.Master,
		Agent: d.agent, Registry: registered, Records: d.records, Scale: scheduler.Scale,
		Tunnels: d.peers.Listen(tunnelProtocol),
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return d.peers.Dial(ctx, address, tunnelProtocol)
		},
		Nodes: commands{d}.Nodes, Log: logs.For("frontend"),
	})
}
