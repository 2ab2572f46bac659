package peer

import (
	"yr/pkg/skew"
	"yr/pkg/yr"
)

// Both ends of a handshake name their cluster, because the token cannot tell a cluster from a restored copy of it.
// A node that names none is accepted, because it is new.

// SetCluster changes this node's cluster ID, and closes the connections that nodes of other clusters have made.
func (p *Peers) SetCluster(id yr.ClusterID) {
	p.mu.Lock()
	p.cluster = id
	p.mu.Unlock()
	p.closeAccepted(func(a *accepted) bool { return p.checkCluster(a.who) != nil })
}

// Cluster returns this node's cluster ID, which is empty until the node knows it.
func (p *Peers) Cluster() yr.ClusterID {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.cluster
}

// checkCluster refuses a node of another cluster, of an incompatible version, or with another setting for the
// isolation of tenants. mu is held.
func (p *Peers) checkCluster(other identity) error {
	if skew.TooFarApart(p.opt.Version, other.software) { // it may be a member that an earlier leader has admitted
		own := skew.Member{Node: p.opt.Node, Version: p.opt.Version}
		return refuse(refusedVersion, "%s", tellable(skew.Compatible(own, skew.Member{Node: other.node, Version: other.software})))
	}
	if other.isolates != p.opt.IsolateTenants { // released nodes would retry after a reason that they do not know
		return refuse(refusedVersion, "values.containers.isolate_tenants is %t on node %q and %t on node %q, so tenants' code could run outside of "+
			"containers; give all nodes the same value", p.opt.IsolateTenants, p.opt.Node, other.isolates, other.node)
	}
	if p.cluster == "" || other.cluster == "" || other.cluster == p.cluster {
		return nil
	}
	return refuse(refusedCluster, "node %q belongs to cluster %s and node %q to cluster %s. If one cluster has replaced the other, "+
		"restart the old cluster's nodes with --join, or make them new nodes with `yr reset-node`", p.opt.Node, p.cluster, other.node, other.cluster)
}

// learnCluster takes over the cluster ID of a node that this one has dialed, if this one has none yet.
func (p *Peers) learnCluster(other identity) error {
	if other.cluster != "" && p.opt.AdoptCluster != nil && p.Cluster() == "" {
		if err := p.opt.AdoptCluster(other.cluster); err != nil {
			return refuse(refusedCluster, "%v", err)
		}
		p.SetCluster(other.cluster)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.checkCluster(other)
}
