package agent

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestTheTenantsOfOldSessionsAreForgottenUnlessTheirIDsAreInUse(t *testing.T) {
	dir, used, ended, recent := t.TempDir(), yr.NewID(), yr.NewID(), yr.NewID()
	p := &prefixes{strict: true, inUse: func() map[yr.Prefix]bool { return map[yr.Prefix]bool{used.Prefix(): true} }}
	p.load(dir)
	p.Record(used.Prefix(), "shop")
	p.Record(ended.Prefix(), "shop")
	for i := range 2 * recentPrefixes {
		if i == recentPrefixes+1 {
			p.Record(recent.Prefix(), "shop")
		}
		p.Record(yr.NewPrefix(), "bank")
		p.Trim()
	}

	restarted := &prefixes{strict: true}
	restarted.load(dir)
	for _, p := range []*prefixes{p, restarted} {
		require.Less(t, len(p.order), recentPrefixes+10)
		require.NoError(t, p.Check(used, "shop", false))
		require.NoError(t, p.Check(recent, "shop", false))
		require.ErrorIs(t, p.Check(used, "bank", false), yr.Unauthorized)
		require.ErrorContains(t, p.Check(ended, "shop", false), "has ended long ago")
	}
}
