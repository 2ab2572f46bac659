// Package skew compares the versions of a cluster's nodes. It says which versions may share a cluster, and whether a
// cluster may use a feature yet. No other package compares versions of yr.
package skew

import (
	"cmp"
	"strconv"
	"strings"

	"yr/pkg/yr"
)

// Member is a node and the version of yr that it runs, such as "0.5.0".
type Member struct {
	Node    yr.Node
	Version string
}

// Require returns nil if a cluster with this oldest member may use a feature that came with a release, such as "0.5".
// The error has the code VersionMismatch.
func Require(oldest Member, feature, release string) error {
	if Compare(oldest.Version, release) >= 0 {
		return nil
	}
	return yr.E("check versions", yr.VersionMismatch,
		"%s needs yr %s on every node, but node %s runs %s; upgrade that node, or use `yr give-up` if it is gone for good",
		feature, release, oldest.Node, oldest.Version)
}

// Compatible returns nil if a node may be in a cluster with a member: their versions are at most one minor version
// apart. The error has the code VersionMismatch.
func Compatible(member, joining Member) error {
	for _, m := range []Member{member, joining} {
		if _, ok := parse(m.Version); !ok {
			return yr.E("join", yr.VersionMismatch, "%.40q is not a version of yr", m.Version)
		}
	}
	if !TooFarApart(member.Version, joining.Version) {
		return nil
	}
	older := member
	if Compare(joining.Version, member.Version) < 0 {
		older = joining
	}
	return yr.E("join", yr.VersionMismatch,
		"node %s runs yr %s and node %s runs %s, but nodes may be only one minor version apart; upgrade %s first",
		member.Node, member.Version, joining.Node, joining.Version, older.Node)
}

// TooFarApart reports whether both texts are versions, and cannot share a cluster.
func TooFarApart(a, b string) bool {
	x, knowsA := parse(a)
	y, knowsB := parse(b)
	neighbors := x.major == y.major && max(x.minor-y.minor, y.minor-x.minor) <= 1
	return knowsA && knowsB && !neighbors
}

// Compare orders versions by their major and minor numbers. A text that is no version counts as 0.0.
func Compare(a, b string) int {
	x, _ := parse(a)
	y, _ := parse(b)
	return cmp.Or(cmp.Compare(x.major, y.major), cmp.Compare(x.minor, y.minor))
}

type version struct{ major, minor int }

func parse(text string) (version, bool) {
	first, rest, _ := strings.Cut(strings.TrimPrefix(text, "v"), ".")
	second, _, _ := strings.Cut(rest, ".")
	major, majorErr := strconv.Atoi(first)
	minor, minorErr := strconv.Atoi(second)
	if majorErr != nil || minorErr != nil {
		return version{}, false
	}
	return version{major, minor}, true
}
