package master

import (
	"yr/pkg/edition"
	"yr/pkg/skew"
	"yr/pkg/yr"
)

// CheckEdition fails if a node is too old to join a cluster of that edition.
func CheckEdition(cluster edition.Edition, joining skew.Member) error {
	if !edition.Oldest.Before(cluster) || skew.Compare(joining.Version, cluster.String()) >= 0 {
		return nil
	}
	return yr.E("join", yr.VersionMismatch, "the cluster has edition %s, and node %s runs an older yr; "+
		"upgrade that node to %s or later", cluster, joining.Node, cluster)
}
