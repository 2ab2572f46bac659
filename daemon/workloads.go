package daemon

import (
	"context"
	"net"

	"yr/pkg/functions"
	"yr/pkg/yr"
	"yr/store"
	"yr/workloads/applications"
	"yr/workloads/ownership"
	"yr/workloads/pool"
)

// openWorkloads opens what services, tasks, actors and jobs share, on a node that runs code and has records.
func (d *Daemon) openWorkloads(ctx context.Context, registered *functions.Registry) error {
	if d.owner == nil {
		return nil
	}
	if err := d.open(ctx, "ownership", d.owner); err != nil {
		return err
	}
	d.secrets = &applications.Snapshots{Records: d.records}
	options := pool.Options{
		Instances: d.agent.Instances, FreeMemory: store.Headroom,
		Member: d.owner, Agent: d.agent, Network: d.network("workers"), Secrets: d.secrets.Values,
		Restrict: applications.Placement{Member: d.owner, SharedDir: d.plan.Settings.WorkerEnv["YR_APPS_DIR"] != ""}.Restrict,
		Locate: func(ctx context.Context, node yr.Node) (string, error) {
			n, err := d.client.LocateNode(ctx, node)
			return n.Address, err
		},
	}
	d.folders = d.newFolders(registered)
	if d.folders != nil {
		options.Admit = d.folders.Admit
	}
	d.workers = pool.New(options)
	if d.folders != nil {
		d.folders.Workers = d.workers
		if err := d.open(ctx, "lasting folders", d.folders); err != nil {
			return err
		}
	}
	return d.open(ctx, "workers", d.workers)
}

// newOwner returns this daemon's member for ownership, or nil on a node without workloads.
func (d *Daemon) newOwner() *ownership.Member {
	s := &d.plan.Settings
	if d.records == nil || s.Data != nil {
		return nil
	}
	return ownership.New(ownership.Options{
		Node: s.NodeID, Address: address(s.HostIP, s.Ports.Bus), Master: d.plan.Master, Records: d.records, Nodes: commands{d}.Nodes,
		Shares:  d.shares,
		Require: func(feature, release string) error { return d.client.Require(feature, release) },
	})
}

// network returns the connections between nodes for one protocol.
func (d *Daemon) network(protocol string) ownership.Network {
	return ownership.Network{
		Listener: d.peers.Listen(protocol),
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return d.peers.Dial(ctx, address, protocol)
		},
	}
}
