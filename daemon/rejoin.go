package daemon

// A former master joins the cluster that was recovered or restored from its own. It gives up only its copy of the
// registry and the records, and stays the same node, with its durable streams and lasting folders.

import (
	"context"
	"errors"

	"yr/pkg/cluster"
	"yr/pkg/datadir"
	"yr/pkg/peer"
	"yr/pkg/yr"
)

// formerNodeProtocol asks a master whether its cluster was made from one in which the asking node was a member.
const formerNodeProtocol = "former-node"

type formerNode struct {
	Node     yr.Node `json:"node"`
	Identity string  `json:"identity"`
}

type formerNodeAnswer struct {
	IsAwaited bool `json:"is_awaited"` // the node has not joined since the recovery or restore
}

func (d *Daemon) knowsFormerNode(ctx context.Context, n formerNode) (formerNodeAnswer, error) {
	record, found, err := d.masters.cluster.Nodes().Get(ctx, n.Node)
	return formerNodeAnswer{found && record.Identity == n.Identity && record.Labels[cluster.FormerLabel] != nil}, err
}

// joinSuccessorCluster sets this master's copy of the data aside if --join names the successor of its cluster, and the
// old cluster has no leader. It runs before the registry is opened, and may be repeated after a crash.
func (d *Daemon) joinSuccessorCluster(ctx context.Context) error {
	former := d.membership.get()
	if former.Cluster == "" || d.child.Restarts() > 0 {
		return nil
	}
	successor := d.findSuccessorCluster(ctx)
	if successor == "" || d.anotherMasterLeads(ctx) == nil {
		return nil
	}
	dir := d.plan.Settings.DataDir
	aside, err := datadir.SetAside(dir, datadir.RecordsDir, datadir.RegistryDir)
	if err = errors.Join(err, datadir.DropCaches(dir)); err != nil {
		return yr.Wrap("join the recovered cluster", yr.DiskFailed, err)
	}
	if aside != "" {
		d.warn("the cluster of %s has replaced this master's. Its former data is in %s; delete that when it is no longer needed",
			successor, aside)
	}
	d.peers.SetCluster("")
	return d.membership.update(func(m *datadir.Membership) { m.Cluster, m.Address, m.Masters = "", "", nil })
}

// findSuccessorCluster returns the address in --join of a master whose cluster awaits this node, or "".
func (d *Daemon) findSuccessorCluster(ctx context.Context) string {
	s, own := &d.plan.Settings, d.peers.Cluster()
	for _, at := range s.Join {
		_, err := d.caller.askStatus(ctx, at)
		if err == nil && at != d.address() {
			return ""
		}
		if !errors.Is(err, peer.ErrOtherCluster) {
			continue
		}
		var answer formerNodeAnswer
		d.peers.SetCluster("") // like a new node, which any cluster answers
		err = d.caller.askMaster(ctx, at, formerNodeProtocol, admitTimeout, formerNode{s.NodeID, d.identity}, &answer)
		d.peers.SetCluster(own)
		if err == nil && answer.IsAwaited {
			return at
		}
	}
	return ""
}
