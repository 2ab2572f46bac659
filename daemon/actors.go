package daemon

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"

	"yr/gateway"
	"yr/gateway/spawn"
	"yr/pkg/telemetry"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/workloads/actors"
	"yr/workloads/actors/workers"
	"yr/workloads/tasks/controller"
)

// newActors creates the virtual actor system. It returns nil unless the node runs code and has records.
func (d *Daemon) newActors(logs *telemetry.Logs, tasks *controller.Elector) (*actors.Actors, error) {
	s := &d.plan.Settings
	if d.owner == nil {
		return nil, nil
	}
	cipher, err := actors.NewCipher(os.Getenv(actors.KeyVariable))
	if err != nil {
		return nil, err
	}
	hosts, clients, peers := workers.New(d.workers), d.newClients(), d.network("actors")
	d.closers = append(d.closers, closer{"hosts of actors", hosts.Close}, closer{"sessions of actors", clients.Close})
	a := actors.New(actors.Options{
		Member: d.owner, Cipher: cipher, Now: d.host.WallClock,
		Revisions: s.Actors.Revisions, HistoryBytes: s.Actors.HistoryBytes, HistoryAge: s.Actors.HistoryAge,
		Attempts: s.Actors.Attempts, Timeout: s.Actors.Timeout,
		Rebalance: s.Rebalance.Interval, Spare: yr.IsTemporary(s.Labels),
		StartTask: gateway.TaskStarter(tasks, func(ctx context.Context, address string) (net.Conn, error) {
			return d.peers.Dial(ctx, address, "http")
		}),
		Connect: spawn.Connect, Workers: hosts, Published: workers.StreamPublisher(clients.ForTenant),
		Peers: peers.Listener, Dial: peers.Dial,
		Tracer: d.tracer, Log: logs.For("frontend"),
	})
	d.actors.Store(a)
	return a, nil
}

// listenSpawn opens the ports of Spawn's SDKs. A busy port is skipped, because `yr actors run` needs none of them.
func (b *binder) listenSpawn(hasRecords bool) (ports []spawn.Port) {
	if !hasRecords || !b.plan.ServesFunctions() {
		return nil
	}
	for i, p := range b.plan.Settings.Actors.Ports {
		name := fmt.Sprint("spawn-", i)
		ln, err := b.child.Listen(name, "tcp", fmt.Sprint("127.0.0.1:", p.Number))
		if err != nil {
			logf("port %d (values.actors.ports) is left out: %v", p.Number, err)
			continue
		}
		b.closeLater(name, ln)
		ports = append(ports, spawn.Port{Listener: ln, Host: p.Host})
	}
	return ports
}

// serveActorCall implements route.ActorCalls. After a crash, sessions resume before the gateway is open.
func (d *Daemon) serveActorCall(ctx context.Context, boundTo yr.Tenant, call wire.ActorRequest) (int, []byte) {
	select {
	case <-d.gatewayOpen:
		return d.gateway.ServeActorCall(ctx, boundTo, call)
	case <-ctx.Done():
		return http.StatusServiceUnavailable, nil // nobody waits for the reply
	}
}
