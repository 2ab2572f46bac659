package daemon

// The identity of the node and its cluster. A master takes the cluster's ID from the registry, and an agent from the first master that it
// reaches. pkg/peer then refuses the nodes of other clusters.

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"yr/master"
	"yr/pkg/datadir"
	"yr/pkg/peer"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// probeTimeout bounds the check of which daemon runs at an address.
const probeTimeout = time.Second

// loadMembership reads what the data directory says of this node and its cluster.
func (d *Daemon) loadMembership(ctx context.Context) (err error) {
	dir := d.plan.Settings.DataDir
	if !d.plan.Temporary {
		if err := datadir.MarkVersion(dir); err != nil {
			return err
		}
	}
	if d.plan.Master {
		if err := unpackLeftBackup(ctx, dir); err != nil {
			return err
		}
	}
	m, err := datadir.ReadMembership(dir)
	switch {
	case err != nil:
		return err
	case m.Unfinished != "":
		return yr.E("start", yr.ParamInvalid, "`yr %s` has not finished in %s; run it again", m.Unfinished, dir)
	case m.NewCluster && !d.plan.Master:
		return yr.E("start", yr.ParamInvalid, "%s holds a restored cluster; start it with --master", dir)
	case m.NewCluster:
		m.Cluster = "" // left by an interrupted start
	}
	d.membership.stored.Store(&m)
	d.identity, err = datadir.Identity(dir)
	return yr.Wrap("read the node's identity", yr.DiskFailed, err)
}

// rememberSelf stores the identity with which this node joined, so that a later start detects a change or damage.
func (d *Daemon) rememberSelf() {
	s := &d.plan.Settings
	digest := func(token string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(d.identity+token))) }
	ring, former := d.keyring.Ring(), d.membership.get()
	token := digest(ring.Current)
	isKnown := slices.ContainsFunc(ring.All(), func(token string) bool { return digest(token) == former.Token })
	if d.plan.Master && former.Identity == d.identity && !isKnown {
		d.warn("the token is not that of the last start. It replaces the cluster's token, so other nodes and later backups need it too")
	}
	err := d.membership.update(func(m *datadir.Membership) {
		m.Node, m.Identity, m.Token, m.Tag = s.NodeID, d.identity, token, d.client.Tag().String()
	})
	if err != nil {
		d.warn("%v", err)
	}
}

// inheritedTag returns the tag of the processes and objects that a restarted daemon takes over, or the zero tag.
func (d *Daemon) inheritedTag() (tag yr.Tag) {
	if former := d.membership.get(); d.child.Restarts() > 0 && former.Identity == d.identity {
		tag, _ = yr.ParseTag(former.Tag) // version 0.4 has stored none
	}
	return tag
}

// membershipFile is the node's membership as the data directory stores it.
type membershipFile struct {
	plan    *session.Plan
	stored  atomic.Pointer[datadir.Membership]
	storing sync.Mutex // held during an update
}

func (f *membershipFile) get() datadir.Membership { return *f.stored.Load() }

// update changes the stored membership.
func (f *membershipFile) update(change func(*datadir.Membership)) error {
	f.storing.Lock()
	defer f.storing.Unlock()
	next := f.get()
	change(&next)
	if !f.plan.Temporary && !reflect.DeepEqual(next, f.get()) {
		if err := next.Write(f.plan.Settings.DataDir); err != nil {
			return err
		}
	}
	f.stored.Store(&next)
	return nil
}

// identifyCluster reads the cluster's ID from a master's registry. A new cluster gets its ID here, and so does a cluster of a released
// version when its first master is upgraded.
func (d *Daemon) identifyCluster(ctx context.Context) error {
	proposed := d.membership.get().Cluster
	if proposed == "" {
		proposed = yr.NewClusterID()
	}
	id, err := d.masters.cluster.Facts().EnsureID(ctx, proposed)
	if err != nil {
		return err
	}
	d.peers.SetCluster(id)
	return d.membership.update(func(m *datadir.Membership) { m.Cluster, m.Address = id, d.address() })
}

// adoptCluster makes an agent a member of the cluster that it has reached.
func (d *Daemon) adoptCluster(id yr.ClusterID) error {
	if former := d.membership.get().Cluster; former != id && (former != "" || id.Restored()) {
		if d.hasRun() {
			return errors.New("the master belongs to a restored cluster; restart this node to join it")
		}
		logf("this node joins cluster %s, and drops what it has cached of its former cluster", id)
		if err := datadir.DropCaches(d.plan.Settings.DataDir); err != nil {
			return err
		}
	}
	err := d.membership.update(func(m *datadir.Membership) { m.Cluster, m.Address, m.Masters = id, "", nil })
	if err != nil && !d.hasRun() {
		d.fail(err) // otherwise the start would wait for a master
	}
	return err
}

// hasRun reports whether the node's memory or workers may hold state of a cluster.
func (d *Daemon) hasRun() bool {
	select {
	case <-d.agentOpen:
		return true
	default:
		return d.child.Restarts() > 0
	}
}

// leaveReplacedCluster lets a starting agent forget its cluster if only masters of another cluster respond at its addresses.
func (d *Daemon) leaveReplacedCluster(joining context.Context) {
	if d.peers.Cluster() == "" || d.hasRun() {
		return
	}
	ctx, cancel := context.WithTimeout(joining, probeTimeout)
	defer cancel()
	addresses, replaced := d.masterAddresses(), false
	answers := make(chan error, len(addresses))
	for _, at := range addresses {
		d.running.Go(func() {
			conn, err := d.peers.Dial(ctx, at, "rpc")
			if err == nil {
				_ = conn.Close()
			}
			answers <- err
		})
	}
	for range addresses {
		err := <-answers
		if err == nil || errors.Is(err, peer.ErrProtocol) {
			return
		}
		replaced = replaced || errors.Is(err, peer.ErrOtherCluster)
	}
	if replaced && joining.Err() == nil && !d.client.Joined() {
		d.peers.SetCluster("")
	}
}

// refuseClonedMaster fails if this data directory's master still runs at its former address. The leader would refuse
// the clone too, but only after its etcd and its voter had taken the original's place.
func (d *Daemon) refuseClonedMaster(ctx context.Context) error {
	former := d.membership.get().Address
	if former == "" || former == d.address() {
		return nil
	}
	status, err := d.caller.askStatus(ctx, former)
	switch {
	case errors.Is(err, peer.ErrSameNode):
		return master.CloneError(d.plan.Settings.NodeID, former)
	case err == nil && status.Identity == d.identity && status.Node != d.plan.Settings.NodeID:
		return master.CloneError(status.Node, former)
	}
	return nil
}

// runs reports whether a daemon of that name answers as the owner of that address.
func (d *Daemon) runs(ctx context.Context, node yr.Node, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := d.peers.Dial(ctx, address, "http")
	if err != nil {
		return errors.Is(err, peer.ErrSameNode)
	}
	defer conn.Close()
	other := conn.RemoteAddr().(peer.Addr)
	return other.Node == node && other.Address == address
}

// address is where other nodes reach this one.
func (d *Daemon) address() string { return address(d.plan.Settings.HostIP, d.plan.Settings.Ports.Bus) }
