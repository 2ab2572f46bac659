package protect

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func claimedID(t *testing.T, c Claim) uint32 {
	user, err := c.User()
	require.NoError(t, err)
	return user.ID
}

func TestNodesAgreeOnTheIDOfASuccessor(t *testing.T) {
	first := Claim{Dir: t.TempDir(), Tenant: "lab", Exclusive: true}
	removed := claimedID(t, first)
	require.NoError(t, User{ID: removed}.Retire(first.Dir, "lab"))

	first.Removed = time.Unix(1_800_000_000, 0)
	later := first
	later.Dir = t.TempDir() // the removed tenant never ran there
	successor := claimedID(t, first)
	require.NotEqual(t, removed, successor)
	require.Equal(t, successor, claimedID(t, later))

	first.Removed = time.Time{}
	require.Equal(t, successor, claimedID(t, first), "after the cluster has forgotten the removal")
}

func TestARetiredIDIsNotGivenAgainWhenItsRemovalIsForgotten(t *testing.T) {
	c := Claim{Dir: t.TempDir(), Tenant: "lab", Exclusive: true}
	removed := claimedID(t, c)
	require.NoError(t, User{ID: removed}.Retire(c.Dir, "lab"))
	require.NotEqual(t, removed, claimedID(t, c))
}

func TestANewNodeTakesTheOwnerOfASharedLastingFolder(t *testing.T) {
	if err := checkUsers(); err != nil {
		t.Skip(err)
	}
	lasting := t.TempDir()
	earlier := claimedID(t, Claim{Dir: t.TempDir(), Tenant: "lab"})
	require.NoError(t, os.Chown(lasting, int(earlier), int(earlier)))
	dir := t.TempDir()
	require.Equal(t, earlier, claimedID(t, Claim{Dir: dir, Tenant: "lab", Exclusive: true, Lasting: lasting}))
	require.NotEqual(t, earlier, claimedID(t, Claim{Dir: dir, Tenant: "shop", Exclusive: true, Lasting: lasting}))
}
