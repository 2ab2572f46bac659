package access

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestTheTenantsOfOldSessionsAreForgottenUnlessTheirIDsAreInUse(t *testing.T) {
	dir, used, ended, recent := t.TempDir(), yr.NewID(), yr.NewID(), yr.NewID()
	o := New(Options{InUse: func() map[yr.Prefix]bool { return map[yr.Prefix]bool{used.Prefix(): true} }})
	o.Load(dir)
	o.Record(used.Prefix(), "shop")
	o.Record(ended.Prefix(), "shop")
	for i := range 2 * recentPrefixes {
		if i == recentPrefixes+1 {
			o.Record(recent.Prefix(), "shop")
		}
		o.Record(yr.NewPrefix(), "bank")
		o.Trim()
	}

	restarted := New(Options{})
	restarted.Load(dir)
	for _, o := range []*Owners{o, restarted} {
		require.Less(t, len(o.order), recentPrefixes+10)
		require.NoError(t, o.Check(Question{ID: used, Tenant: "shop"}))
		require.NoError(t, o.Check(Question{ID: recent, Tenant: "shop"}))
		require.ErrorIs(t, o.Check(Question{ID: used, Tenant: "bank"}), yr.Unauthorized)
		require.ErrorContains(t, o.Check(Question{ID: ended, Tenant: "shop"}), "has ended long ago")
	}
}

func TestATenantIsRememberedForOnePeriodAfterTheEnd(t *testing.T) {
	prefix, used := yr.NewPrefix(), map[yr.Prefix]bool{}
	o := New(Options{InUse: func() map[yr.Prefix]bool { return used }})
	o.Load(t.TempDir())
	o.Record(prefix, "shop")
	for period, row := range []struct{ ended, known bool }{{false, true}, {false, true}, {true, true}, {true, false}} {
		used[prefix] = !row.ended
		o.ForgetEnded()
		require.Equal(t, row.known, o.tenantOf(prefix) == "shop", "in period %d", period)
	}
}
