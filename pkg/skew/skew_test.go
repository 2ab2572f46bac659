package skew_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/skew"
	"yr/pkg/yr"
)

func TestCompatible(t *testing.T) {
	for _, row := range []struct {
		leader, node string
		works        bool
	}{
		{"0.5.0", "0.5.0", true},
		{"0.5.0", "0.5.9", true},
		{"0.5.0", "0.4.0", true},
		{"0.5.0", "v0.6.1-rc1", true},
		{"0.5", "0.5.1", true},
		{"0.5.0", "0.3.0", false},
		{"0.5.0", "0.7.0", false},
		{"0.5.0", "1.5.0", false},
		{"0.5.0", "", false},
		{"0.5.0", "new", false},
		{"0.5.0", "0.x", false},
		{"dev", "0.5.0", false},
	} {
		err := skew.Compatible(skew.Member{Version: row.leader}, skew.Member{Version: row.node})
		if row.works {
			require.NoError(t, err, "%s and %s", row.leader, row.node)
		} else {
			require.Equal(t, yr.VersionMismatch, yr.CodeOf(err), "%s and %s", row.leader, row.node)
		}
	}
}

func TestRequire(t *testing.T) {
	for _, version := range []string{"0.5.0", "0.5.0-dev", "v0.6.1", "0.10.0", "1.0.0"} {
		require.NoError(t, skew.Require(skew.Member{Node: "a", Version: version}, "edition 0.5", "0.5"), version)
	}
	for _, version := range []string{"0.4.9", "0.4", ""} {
		err := skew.Require(skew.Member{Node: "a", Version: version}, "edition 0.5", "0.5")
		require.ErrorIs(t, err, yr.VersionMismatch, version)
		require.ErrorContains(t, err, "edition 0.5 needs yr 0.5 on every node, but node a runs "+version)
	}
}
