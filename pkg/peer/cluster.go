package peer

import "yr/pkg/yr"

// Both ends of a handshake name their cluster, because the token cannot tell a cluster from a restored copy of it.
// A node that names none is accepted: it is new, or it runs a release without cluster IDs.

// clusterVersion is the first version of the protocol in which nodes name their cluster.
const clusterVersion = 2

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

// versions returns the protocol versions that this node accepts. A restored cluster refuses nodes that cannot name
// their cluster, since they may belong to the original.
func (p *Peers) versions(own yr.ClusterID) speaks {
	v := p.speaks
	if own.Restored() {
		v.oldest = max(v.oldest, clusterVersion)
	}
	return v
}

// checkCluster refuses a node of another cluster, or with another setting for the isolation of tenants. mu is held.
func (p *Peers) checkCluster(other identity) error {
	if other.isolates != p.opt.IsolateTenants { // released nodes would retry after a reason that they do not know
		return refuse(refusedVersion, "values.containers.isolate_tenants is %t on node %q and %t on node %q, so tenants' code could run outside of "+
			"containers; give all nodes the same value, and upgrade nodes that lack the setting", p.opt.IsolateTenants, p.opt.Node, other.isolates, other.node)
	}
	if p.cluster == "" || other.cluster == "" || other.cluster == p.cluster {
		return nil
	}
	return refuse(refusedCluster, "node %q belongs to cluster %s and node %q to cluster %s. If one cluster has replaced the other, "+
		"restart the old cluster's agents, and run `yr reset-node` on its masters", p.opt.Node, p.cluster, other.node, other.cluster)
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
