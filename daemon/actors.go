package daemon

import (
	"context"
	"fmt"
	"net"
	"os"
	"time"

	"yr/gateway/spawn"
	"yr/gateway/within"
	"yr/pkg/telemetry"
	"yr/workloads/actors"
	"yr/workloads/actors/workers"
)

const (
	actorsProtocol = "actors"
	actorsLease    = 5 * time.Second // as long as the leader waits for a node
)

// newActors makes virtual actors, on a node that runs code and has records; elsewhere nil.
func (d *Daemon) newActors(logs *telemetry.Logs) (*actors.Actors, error) {
	s := &d.plan.Settings
	if d.records == nil || s.Data != nil {
		return nil, nil
	}
	cipher, err := actors.NewCipher(os.Getenv(actors.KeyVariable))
	if err != nil {
		return nil, err
	}
	hosts, clients := workers.New(d.agent), within.New(d.agent)
	d.closers = append(d.closers, closer{"hosts of actors", hosts.Close}, closer{"sessions of actors", clients.Close})
	return actors.New(actors.Options{
		Node: s.NodeID, Address: address(s.HostIP, s.Ports.Bus), Records: d.records, Cipher: cipher,
		Revisions: s.Actors.Revisions, Timeout: s.Actors.Timeout, Lease: actorsLease,
		Reach: spawn.Reach, Workers: hosts, Published: workers.Repeater(clients.Of),
		Peers: d.peers.Listen(actorsProtocol),
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return d.peers.Dial(ctx, address, actorsProtocol)
		},
		Log: logs.For("frontend"),
	}), nil
}

// listenSpawn opens the ports of Spawn's SDKs. One that is busy is left out: `yr actors run` needs none of them.
func (d *Daemon) listenSpawn() (ports []spawn.Port) {
	if d.records == nil || !d.plan.ServesFunctions() {
		return nil
	}
	for i, p := range d.plan.Settings.Actors.Ports {
		name := fmt.Sprint("spawn-", i)
		ln, err := d.child.Listen(name, "tcp", fmt.Sprint("127.0.0.1:", p.Number))
		if err != nil {
			logf("port %d (values.actors.ports) is left out: %v", p.Number, err)
			continue
		}
		d.closeLater(name, ln)
		ports = append(ports, spawn.Port{Listener: ln, Host: p.Host})
	}
	return ports
}
