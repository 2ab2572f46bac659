package table

// The versions of yr that the members run.

import (
	"cmp"
	"slices"

	"yr/master"
	"yr/pkg/skew"
)

// Oldest returns the member with the lowest version, which may be the leader. Unreachable members count, because they
// may return.
func (t *Table) Oldest() skew.Member {
	if t.oldest == nil {
		oldest := t.Leader
		if others := t.otherVersions(); len(others) > 0 && skew.Compare(others[0].Version, oldest.Version) < 0 {
			oldest = others[0].member()
		}
		t.oldest = &oldest
	}
	return *t.oldest
}

// CheckVersion fails if a machine's version is too far from that of the leader or of any other member.
func (t *Table) CheckVersion(m master.Machine) error {
	joining := skew.Member{Node: m.ID, Version: m.Version}
	if err := skew.Compatible(t.Leader, joining); err != nil {
		return err
	}
	for _, n := range t.otherVersions() {
		if n.ID == m.ID || n.Identity == m.Identity {
			continue
		}
		if err := skew.Compatible(n.member(), joining); err != nil {
			return err
		}
	}
	return nil
}

// otherVersions returns the members that may be running another minor version than the leader, the oldest first.
// It leaves out the records that remain after a restart of the whole cluster and cannot belong to a running member.
func (t *Table) otherVersions() (members []*node) {
	upgraded := make(map[string]bool) // identities of data directories, whose nodes may have had other names before
	for _, n := range t.nodes {
		if n.Life().IsMember() && skew.Compare(n.Version, t.Leader.Version) == 0 {
			upgraded[n.Identity] = true
		}
	}
	for _, n := range t.nodes {
		isOutdatedRecord := n.ID == t.Leader.Node || t.isIncompatible(n)
		if n.Life().IsMember() && !upgraded[n.Identity] && !isOutdatedRecord {
			members = append(members, n)
		}
	}
	slices.SortFunc(members, func(a, b *node) int {
		return cmp.Or(skew.Compare(a.Version, b.Version), cmp.Compare(a.ID, b.ID))
	})
	return members
}

// isIncompatible reports whether the leader refuses the version with which a node has registered.
func (t *Table) isIncompatible(n *node) bool { return skew.TooFarApart(n.Version, t.Leader.Version) }

func (n *node) member() skew.Member { return skew.Member{Node: n.ID, Version: n.Version} }
