package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"yr/agent"
	"yr/master"
	"yr/master/client"
	"yr/master/server"
	"yr/pkg/certs"
	"yr/pkg/datadir"
	"yr/pkg/durable/engine"
	"yr/pkg/peer"
	"yr/pkg/retry"
	"yr/pkg/secrets"
	"yr/pkg/telemetry"
	"yr/pkg/yr"
)

// A node's part in the cluster: connections with others, and its place among them
// as the leader sees it. The masters' part is in master.go.

// openPeers prepares the connections with other nodes. Links begin once this node
// has an incarnation, when there is an agent to hear what they bring.
func (d *Daemon) openPeers(ctx context.Context, logs *telemetry.Logs) error {
	s := &d.plan.Settings
	if err := d.loadKeyring(); err != nil {
		return err
	}
	o := peer.Options{
		Node: s.NodeID, Address: address(s.HostIP, s.Ports.Bus), Version: d.plan.Version, Token: s.Token,
		Dial: d.host.Dial, Handler: hearer{d}, Source: source{d}, Log: logs.For("function_proxy"), IsolateTenants: s.Containers.IsolateTenants,
		Watched: func(node yr.Node) bool { return d.agent.Watches(node) }, Credentials: d.keyring,
	}
	if s.TLS.Enabled {
		live, err := certs.Open(certs.Files{CA: s.TLS.CAFile, Cert: s.TLS.CertFile, Key: s.TLS.KeyFile}, certs.LiveOptions{OptionalClient: true})
		if err != nil {
			return yr.Wrap("values.fs.tls", yr.ParamInvalid, err)
		}
		o.TLS = live
	}
	if !d.plan.Master && d.elected == nil {
		o.AdoptCluster = d.adoptCluster
	}
	d.peers = peer.New(o)
	d.listenForSelf()
	d.caller = masterCaller{d.peers}
	if d.elected == nil {
		d.peers.SetCluster(d.membership.get().Cluster)
	}
	return d.open(ctx, "peers", d.peers)
}

// hearer and source give the agent what links and readers bring: the agent is made
// after the peers are.
type hearer struct{ d *Daemon }

func (h hearer) Met(l *peer.Link, fresh bool)             { h.d.agent.Met(l, fresh) }
func (h hearer) Frames(l *peer.Link, frames []byte) error { return h.d.agent.Frames(l, frames) }

type source struct{ d *Daemon }

func (s source) Open(request []byte) (*os.File, int64, int64, func(), error) {
	return s.d.agent.Source(request)
}

// workerJoinTimeout lets a worker of the data system report a missing leader before `dscli start` gives up on it.
const workerJoinTimeout = 10 * time.Second

// join makes this node a member of the cluster: its own, if it is the only master.
func (d *Daemon) join(ctx context.Context, logs *telemetry.Logs) error {
	p, s := d.plan, &d.plan.Settings
	timeout := s.StartTimeout
	switch {
	case d.elected != nil:
		timeout = workerJoinTimeout + server.LongestCatchUp // the elected leader may first wait for the cluster time
	case s.Data != nil && !p.Master:
		timeout = workerJoinTimeout
	}
	addresses := d.masterAddresses()
	if p.Master { // the first master's command line names no other
		addresses = append(addresses[:1], d.otherMasters()...)
	}
	d.client = client.New(client.Options{
		Masters: addresses, JoinTimeout: timeout,
		Dial: func(ctx context.Context, address string) (net.Conn, error) { return d.peers.Dial(ctx, address, "rpc") },
		Machine: master.Machine{
			ID: s.NodeID, Identity: d.identity, Address: address(s.HostIP, s.Ports.Bus), Version: p.Version, Master: p.Master,
			Capacity: s.Resources, Labels: s.Labels, Started: d.born, Blank: d.child.Restarts() == 0, Timeouts: s.Timeouts,
			Tag: d.inheritedTag(),
		},
		OnRefused: d.fail, Load: d.load, Clock: d.clock,
		OnLost: func(cause error) {
			logf("the leader does not hear of this node: %v", cause)
			d.whenReady(func(a *agent.Agent) { a.Isolated() })
		},
		OnRejoined: func(wasUnreachable bool) {
			logf("the leader hears of this node again")
			d.whenReady(func(a *agent.Agent) { a.Regained(wasUnreachable) })
		},
		BeforeRejoin: d.removals.catchUp,
		OnJoined: func(incarnation uint64) {
			logf("this node was given up and has joined again")
			d.whenReady(func(a *agent.Agent) { a.Reborn(incarnation) })
			d.peers.Renew(incarnation)
		},
		OnDeath: func(node yr.Node, incarnation uint64) {
			d.peers.Fence(node, incarnation)
			if d.lives(node, incarnation) {
				return
			}
			d.whenReady(func(a *agent.Agent) { a.NodeDead(node, incarnation) })
		},
		OnSlots: d.applySlots, OnDrain: d.applyDrain, OnEdition: d.edition.adopt,
		Log: logs.For("function_master"),
	})
	if d.elected != nil {
		d.elected.member.Store(d.client)
	}
	if err := d.open(ctx, "membership", member{d}); err != nil {
		return err
	}
	if d.elected != nil {
		return nil // there are no masters, who keep the records
	}
	records := engine.NewClient(engine.ClientOptions{
		Voters: d.voters, Own: d.ownVoter,
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := d.peers.Dial(ctx, address, "records")
			d.waiting.abortIfRemoved(err)
			return conn, err
		},
	})
	if err := d.open(ctx, "records client", records); err != nil {
		return err
	}
	encrypting := secrets.New(secrets.Options{
		Records: d.host.Records(records), Ring: d.keyring.Ring, KeyFile: filepath.Join(s.DataDir, datadir.SecretsKeyFile),
		Master: p.Master, Discard: yr.VariableIsOn(secrets.DiscardVariable), Log: logs.For("function_master"),
	})
	d.records = encrypting
	return d.openSecrets(ctx, logs, encrypting)
}

// voters are where the records are asked for: at the masters, as last heard of.
func (d *Daemon) voters() []string {
	if list := d.client.MasterAddresses(); len(list) > 0 {
		return list
	}
	return d.masterAddresses()
}

func (d *Daemon) ownVoter() *engine.Group {
	if d.masters == nil || !d.masters.isReady() {
		return nil
	}
	return d.masters.records
}

// lives reports whether a node whose life ended has a new one: its daemon was
// restarted. It is met again then, and says itself what it remembers.
func (d *Daemon) lives(node yr.Node, incarnation uint64) bool {
	ctx, cancel := context.WithTimeout(context.Background(), locateTimeout)
	defer cancel()
	for {
		n, err := d.client.LocateNode(ctx, node)
		switch {
		case err == nil && n.Incarnation > incarnation:
			d.peers.Link(node, n.Address)
			return true
		case err == nil, errors.Is(err, client.ErrGone), ctx.Err() != nil:
			return false
		}
		retry.Sleep(ctx, locateAgain) // the leader was lost just now; the next one knows
	}
}

// How long a new life of a node is looked for.
const (
	locateTimeout = 10 * time.Second
	locateAgain   = 100 * time.Millisecond
)

// member opens and closes the place in the cluster: a node that goes says so.
type member struct{ d *Daemon }

func (m member) Open(ctx context.Context) error {
	d := m.d
	d.waiting.waitingFor.Store(new(func() string {
		if reason := d.client.Unreachable(); reason != "" {
			return "a connection from the leader: " + reason
		}
		if d.leaderService != nil {
			if left := d.leaderService.TimeWaitLeft(); left > 0 {
				return fmt.Sprintf("a node that knows how long this master was down; "+
					"without one, the start goes on in %v", left.Round(time.Second))
			}
		}
		states, anyReachable := d.client.MasterStates()
		if anyReachable {
			return "a majority of the masters (" + states + "); " + yr.RecoveryAdvice
		}
		return "a master (" + states + ")"
	}))
	defer d.waiting.waitingFor.Store(nil)
	joining, cancel := context.WithCancel(ctx)
	var probing sync.WaitGroup
	defer probing.Wait()
	defer cancel()
	probing.Go(func() { d.renewWhileUnreachable(joining) })
	if !d.plan.Master {
		probing.Go(func() {
			for ; joining.Err() == nil; retry.Sleep(joining, probeTimeout) {
				d.leaveReplacedCluster(joining)
			}
		})
	}
	return d.unlessFailed(ctx, d.client.Open)
}

func (m member) Close(ctx context.Context) error {
	if m.d.client.Joined() {
		ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
		defer cancel()
		if err := m.d.client.Leave(ctx); err != nil {
			logf("the leader was not told that this node goes: %v", err)
		}
	}
	return m.d.client.Close(ctx)
}

// whenReady runs f with the agent, which is opened after the node has joined.
func (d *Daemon) whenReady(f func(a *agent.Agent)) {
	select {
	case <-d.agentOpen:
	case <-d.done:
	}
	select {
	case <-d.agentOpen: // also while the daemon ends: sessions that close wait for nodes until they hear that those are gone
		f(d.agent)
	default:
	}
}

// load is what this node reports each second.
func (d *Daemon) load() master.Load {
	select {
	case <-d.agentOpen:
		l := d.agent.Load()
		l.Empty = d.drained(l.Empty)
		l.DiskStalled = d.stall.handingOver.Load()
		return l
	default:
		return master.Load{Available: yr.Resources{}} // nothing can be started yet
	}
}

// masterAddresses are where to look for the leader first: this node itself, if it
// is a master.
func (d *Daemon) masterAddresses() []string {
	s := &d.plan.Settings
	var list []string
	if d.plan.Master || d.elected != nil {
		list = append(list, address(s.HostIP, s.Ports.Bus))
	}
	for i, m := range s.Masters {
		if i != s.MasterIndex || !d.plan.Master {
			list = append(list, m.Address())
		}
	}
	return append(list, s.Join...)
}

// leaveTimeout bounds saying goodbye to the leader.
const leaveTimeout = 2 * time.Second
