package daemon

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"yr/master"
	"yr/master/client"
	"yr/master/election"
	"yr/master/server"
	"yr/pkg/cluster"
	"yr/pkg/session"
	"yr/pkg/telemetry"
	"yr/pkg/yr"
)

// Workers of the data system whose membership is in an etcd of somebody else have no
// masters among them: every one of them can lead, and who does is decided there.

// elected is this node's part in that.
type elected struct {
	etcd   cluster.KV
	member atomic.Pointer[client.Client] // this node's place in the cluster; nil before it has one
	rpc    *grpc.Server
	seen   *cluster.Presence // what clients see of it in the etcd
}

// openEtcd connects with the etcd, and learns there what the workers of the cluster
// prove to each other.
func (d *Daemon) openEtcd(ctx context.Context, logs *telemetry.Logs) error {
	s, o := &d.plan.Settings, &d.plan.Settings.Data.Etcd
	etcd := d.host.Registry
	if etcd == nil {
		external := cluster.NewExternal(cluster.ExternalOptions{
			Endpoints: o.Endpoints, Username: o.Username, Password: o.Password,
			CAFile: o.TLS.CAFile, CertFile: o.TLS.CertFile, KeyFile: o.TLS.KeyFile, ServerName: o.ServerName,
			Log: logs.For("function_master"),
		})
		if err := d.open(ctx, "etcd", external); err != nil {
			return err
		}
		etcd = external
	}
	token, err := cluster.SharedToken(ctx, etcd, s.TablePrefix, s.Token)
	if err != nil {
		return err
	}
	if secret := s.Data.Secret; secret != "" && secret != token {
		return yr.E("join", yr.Unauthorized, "the workers of this cluster have another system_secret_key; give this one the same, or another cluster_name")
	}
	s.Token = token
	d.elected = &elected{etcd: etcd, seen: cluster.NewPresence(cluster.PresenceOptions{
		KV: etcd, Prefix: s.TablePrefix, Address: address(s.HostIP, s.Ports.Bus), HostID: s.Data.HostID, Timeout: s.Data.Timeout,
		Node: s.NodeID, Log: logs.For("function_master"),
	})}
	return session.WriteAtomic(filepath.Join(s.DataDir, "token"), []byte(token), 0o600)
}

// openElected stands for election, and serves the cluster whenever it wins.
func (d *Daemon) openElected(ctx context.Context, logs *telemetry.Logs) error {
	s, e := &d.plan.Settings, d.elected
	log, self := logs.For("function_master"), address(s.HostIP, s.Ports.Bus)
	registry := cluster.New(cluster.Options{Node: s.NodeID, KV: e.etcd, TablePrefix: s.TablePrefix, Standby: true, Log: log})
	if err := d.open(ctx, "registry", registry); err != nil {
		return err
	}
	var service *server.Server
	vote := election.New(election.Options{
		KV: e.etcd, Prefix: s.TablePrefix, Address: self, Member: election.MemberOf(registry.Nodes(), s.NodeID, d.identity), Log: log,
		Followed: func(within time.Duration) bool { return service.Followed(within) },
	})
	service = server.New(server.Options{
		Node: s.NodeID, Address: self, Version: d.plan.Version, Leadership: vote, Overlap: election.Overlap,
		Leader: registry.Leader(), Nodes: registry.Nodes(), Names: registry.Names(), Slots: registry.Slots(), Runs: d.runs, Log: log,
		Probe: d.peers.Probe, Timeouts: s.Timeouts, Clock: d.clock, Checkpoints: registry.Facts(),
		StartTimeout: s.StartTimeout,
		Begun: func(epoch uint64) {
			if c := e.member.Load(); c != nil {
				c.LeaderBegun(epoch)
			}
		},
	})
	e.rpc = grpc.NewServer()
	service.Attach(e.rpc)
	d.leaderService = service
	if err := d.open(ctx, "leader", service); err != nil {
		return err
	}
	d.closers = append(d.closers, closer{"rpc", func(context.Context) error { e.rpc.Stop(); return nil }})
	go func() { _ = e.rpc.Serve(d.peers.Listen("rpc")) }() // ends with Stop
	return d.open(ctx, "election", vote)
}

// show tells clients to look for another worker when this one is being emptied.
func (e *elected) show(drain master.Drain) {
	state := cluster.PresenceReady
	if drain.Draining {
		state = cluster.PresenceExiting
	}
	e.seen.Set(state)
}
