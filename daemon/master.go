package daemon

import (
	"bytes"
	"context"
	"net"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/grpc"

	"yr/master"
	"yr/master/pools"
	"yr/master/server"
	"yr/master/voters"
	"yr/pkg/cluster"
	"yr/pkg/datadir"
	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/telemetry"
	"yr/pkg/yr"
)

// What a master does besides: the registry (etcd), the records (Raft), whose
// leader is the cluster's leader, and the leader's service.

// masters is the master's part of a daemon.
type masters struct {
	cluster *cluster.Cluster
	records *engine.Group
	voters  *voters.Reconciler // set together with records
	service *server.Server
	pools   *pools.Controller
	rpc     *grpc.Server             // of the leader's service
	store   *grpc.Server             // of the records
	list    atomic.Pointer[[]string] // where masters are reached
	revived map[yr.Node]uint64       // incarnations that left, and whose instances were seen to
	ready   chan struct{}            // records is open
	stop    context.CancelFunc
	done    chan struct{} // nobody opens records any more

	known atomic.Pointer[[]cluster.Master] // all masters, running or not; nil until the registry was read

	wasEmpty bool // the data directory had no records at the start
	isNew    bool // it lacked the records or the registry
}

// openMaster starts them. The only master is ready when it returns; one of several
// waits for the others in the background.
func (d *Daemon) openMaster(ctx context.Context, logs *telemetry.Logs) error {
	s, log := &d.plan.Settings, logs.For("function_master")
	m := &masters{ready: make(chan struct{}), done: make(chan struct{}), revived: make(map[yr.Node]uint64)}
	m.pools = d.newPools(log)
	d.masters = m
	m.list.Store(&[]string{d.address()})
	life, stop := context.WithCancel(context.Background())
	m.stop = stop
	d.closers = append(d.closers, closer{"requests of masters", func(context.Context) error { stop(); return nil }})
	serveMasters(life, d, statusProtocol, d.status)

	if err := d.refuseClonedMaster(ctx); err != nil {
		return err
	}
	if err := d.joinSuccessorCluster(ctx); err != nil {
		return err
	}
	if err := d.setDamageAside(ctx); err != nil {
		return err
	}
	if d.membership.get().NewCluster {
		if err := d.deferToEarlierRestore(ctx); err != nil {
			return err
		}
	}
	m.isNew = d.host.Registry == nil && !cluster.Exists(filepath.Join(s.DataDir, datadir.RegistryDir))
	if err := d.openRegistry(ctx, log); err != nil {
		return err
	}
	d.step("etcd")

	m.service = server.New(server.Options{
		Node: s.NodeID, Address: d.address(), Version: d.plan.Version, Leadership: leadership{m}, Pools: m.pools,
		Leader: m.cluster.Leader(), Nodes: m.cluster.Nodes(), Names: m.cluster.Names(), Slots: m.cluster.Slots(),
		Timeouts: d.plan.Settings.Timeouts, Facts: m.cluster.Facts(), Clock: d.clock, Checkpoints: m.cluster.Facts(),
		Masters: func() []string { return *m.list.Load() }, OnDead: d.recover, Runs: d.runs, Probe: d.peers.Probe, Log: log,
		StartTimeout: s.StartTimeout,
	})
	m.rpc, m.store = grpc.NewServer(grpc.StaticStreamWindowSize(master.Window), grpc.StaticConnWindowSize(master.Window)), grpc.NewServer(grpc.MaxRecvMsgSize(durable.MaxMessage))
	m.service.Attach(m.rpc)
	d.leaderService = m.service
	d.closers = append(d.closers, closer{"masters", m.close})
	voter := engine.Options{
		Dir: filepath.Join(s.DataDir, datadir.RecordsDir), Node: s.NodeID, Address: d.address(),
		Dial:     func(ctx context.Context, address string) (net.Conn, error) { return d.peers.Dial(ctx, address, "raft") },
		LogFiles: d.host.LogFiles, Fault: d.host.DiskFault, Space: d.space, Budget: d.budget, Log: log,
		OnSync: d.stall.newSyncObserver(),
	}
	m.wasEmpty = !engine.Exists(voter.Dir)
	m.isNew = m.isNew || m.wasEmpty
	etcd := m.cluster.Member()
	if d.membership.get().NewCluster || len(d.otherMasters()) == 0 && (etcd == nil || !etcd.Several()) {
		voter.Bootstrap = true
		if err := d.openRecords(ctx, voter); err != nil {
			return err
		}
	} else {
		go func() { // close waits for m.done
			if err := d.openRecords(life, voter); err != nil && life.Err() == nil {
				d.fail(err)
			}
		}()
	}
	go func() { _ = m.rpc.Serve(d.peers.Listen("rpc")) }() // ends with Stop
	if err := d.open(ctx, "leader", m.service); err != nil {
		return err
	}
	d.running.Go(func() { d.reconcileMasters(life) })
	d.running.Go(func() { d.watchMaster(life) })
	d.running.Go(func() { d.followStalls(life) })
	d.running.Go(func() { d.followRenewals(life) })
	d.running.Go(func() { d.followTaskNumbers(life) })
	serveMasters(life, d, masterNamesProtocol, d.masterNames)
	serveMasters(life, d, admitProtocol, d.admit)
	serveMasters(life, d, forgetProtocol, d.forgetVoter)
	serveMasters(life, d, formerNodeProtocol, d.knowsFormerNode)
	d.step("records")
	return nil
}

// openRegistry starts etcd. A master without a registry first waits until it can found one with the others, or join theirs.
func (d *Daemon) openRegistry(ctx context.Context, log zerolog.Logger) error {
	s, m := &d.plan.Settings, d.masters
	peers, err := d.etcdPeers()
	if err != nil {
		return err
	}
	m.cluster = cluster.New(cluster.Options{
		Dir: filepath.Join(s.DataDir, datadir.RegistryDir), Node: s.NodeID, Fsync: s.Fsync && !d.plan.Temporary,
		QuotaBytes: s.Registry.QuotaBytes, Compaction: cluster.Compaction{Mode: s.Registry.CompactMode, Retention: s.Registry.CompactRetention},
		TablePrefix: s.TablePrefix, Peers: peers, KV: d.host.Registry, Standby: true, Log: log,
	})
	d.closers = append(d.closers, closer{"etcd", m.cluster.Close})
	return d.waiting.retry(ctx, "the other masters, because this one has no data yet", m.cluster.Open)
}

func (m *masters) isReady() bool {
	select {
	case <-m.ready:
		return true
	default:
		return false
	}
}

func (m *masters) close(ctx context.Context) error {
	m.stop()
	m.rpc.Stop()
	select {
	case <-m.done:
	case <-ctx.Done():
		if !m.isReady() {
			return yr.E("close the records", yr.DiskFailed, "they are still being opened")
		}
	}
	if m.isReady() && len(*m.list.Load()) > 1 {
		last, cancel := context.WithTimeout(ctx, time.Second)
		_ = m.records.TransferLeadership(last, "") // or it does not lead, or the others elect
		cancel()
	}
	m.store.Stop()
	if m.records == nil {
		return nil
	}
	return m.records.Close(ctx)
}

// etcdPeers is how this master's etcd meets the others'. The only master listens
// for none until it gets company.
func (d *Daemon) etcdPeers() (*cluster.Peers, error) {
	s := &d.plan.Settings
	if d.plan.Temporary || d.host.Registry != nil {
		return nil, nil //nolint:nilnil // nil: alone for ever, or there is no etcd
	}
	files := etcdCertificates(s)
	p := &cluster.Peers{
		Address: net.JoinHostPort(s.HostIP, strconv.Itoa(s.Ports.EtcdPeer.Number)),
		TLS:     cluster.PeerTLS{CertFile: files.Cert, KeyFile: files.Key, CAFile: files.CA},
	}
	if !s.EtcdTLS.Enabled {
		p.TLS.ServerName = "yr-master"
	}
	var addresses []string
	for _, m := range s.Masters {
		addresses = append(addresses, net.JoinHostPort(m.IP, strconv.Itoa(m.PeerPort)))
	}
	if len(d.otherMasters()) > 0 && !d.membership.get().NewCluster {
		p.Join = d.askAdmission
	}
	if len(addresses) < 2 {
		if p.Join != nil {
			p.Name = string(s.NodeID)
		}
		return p, nil
	}
	voters, self, err := cluster.VotersOf(addresses, s.HostIP)
	if err != nil {
		return nil, err
	}
	p.Voters, p.Name, p.Address, p.Survey = voters, voters[self].Name, voters[self].Address, d.survey
	return p, nil
}

// founderKey names the master that begins the records; the others are added by it.
const founderKey = "/yr/!/founder"

// openRecords waits for the registry, learns the cluster's ID from it, and opens this master's voter.
func (d *Daemon) openRecords(ctx context.Context, voter engine.Options) error {
	m, restored := d.masters, d.membership.get().NewCluster
	defer close(m.done)
	d.settings.isRecovering.Store(restored && d.membership.get().Backup == "")
	if err := m.cluster.WaitReady(ctx); err != nil {
		return err
	}
	if err := d.edition.propose(ctx); err != nil {
		return err
	}
	if restored {
		if err := d.beginNewCluster(ctx, voter); err != nil {
			return err
		}
	}
	err := d.waiting.retry(ctx, "a majority of the masters", func(ctx context.Context) (err error) {
		voter.Bootstrap, err = d.prepareVoter(ctx, voter.Bootstrap)
		return err
	})
	if err != nil {
		return err
	}
	voter.Listener = d.peers.Listen("raft")
	m.records = engine.New(voter)
	m.voters = voters.New(voter.Node, m.cluster, m.records)
	if err := m.records.Open(ctx); err != nil {
		return yr.Wrap("open the records", yr.CodeOf(err), err)
	}
	if err := d.checkName(); err != nil {
		return err
	}
	if restored {
		if err := d.finishNewCluster(ctx); err != nil {
			return err
		}
	}
	d.serveRecords()
	close(m.ready)
	return nil
}

// prepareVoter reports whether this master begins the records if it has none: the only master does, and of several the
// first one to ask. Any other master with empty records gives up the vote that it may have had.
func (d *Daemon) prepareVoter(ctx context.Context, only bool) (begins bool, err error) {
	m, s := d.masters, &d.plan.Settings
	if err := d.identifyCluster(ctx); err != nil {
		return only, err
	}
	key, own := s.TablePrefix+founderKey, []byte(s.NodeID)
	out, err := m.cluster.KV().Commit(ctx, []cluster.Condition{{Key: key}}, []cluster.Write{{Key: key, Value: own}})
	if err != nil {
		return only, err
	}
	if only {
		return true, d.checkRecordsNotLost(ctx)
	}
	known, err := m.cluster.Facts().Masters(ctx)
	switch {
	case err != nil:
		return false, err
	case len(known) == 0: // the records have never had a leader
		return out.OK || bytes.Equal(out.Current[0].Value, own), nil
	case m.wasEmpty:
		return false, d.giveUpFormerVote(ctx, known)
	}
	return false, nil
}

// checkName fails if the records know this master under the name of an earlier start.
func (d *Daemon) checkName() error {
	s := &d.plan.Settings
	name, _ := datadir.Name(s.DataDir)
	former := yr.Node(name)
	members, err := d.masters.records.Members()
	_, wasMember := voters.Find(members, former)
	if _, isMember := voters.Find(members, s.NodeID); wasMember && !isMember {
		return yr.E("start", yr.ParamInvalid, "this master is called %q and cannot become %q; start it without values.node_id", former, s.NodeID)
	}
	return err
}

// serveRecords answers nodes that read and write records.
func (d *Daemon) serveRecords() {
	m := d.masters
	engine.Register(m.store, m.records)
	go func() { _ = m.store.Serve(d.peers.Listen("records")) }() // ends with Stop
}

// watchMaster notices when the registry or the records can go on no longer.
func (d *Daemon) watchMaster(life context.Context) {
	m := d.masters
	select {
	case <-life.Done():
		return
	case <-m.cluster.Failed():
		d.fail(m.cluster.Err())
		return
	case <-m.ready:
	}
	select {
	case <-life.Done():
	case <-m.cluster.Failed():
		d.fail(m.cluster.Err())
	case <-m.records.Failed():
		d.fail(m.records.Err())
	}
}

// leadership is the records' leadership as the leader's service asks for it.
type leadership struct{ m *masters }

func (l leadership) Leading() (term uint64, ok bool) {
	if !l.m.isReady() {
		return 0, false
	}
	return l.m.records.Leading()
}

func (l leadership) Changes() <-chan struct{} {
	if !l.m.isReady() {
		return l.m.ready
	}
	return l.m.records.Leadership()
}

func (l leadership) Leader() (address string, ok bool) {
	if !l.m.isReady() {
		return "", false
	}
	address = l.m.records.LeaderAddress()
	return address, address != ""
}
