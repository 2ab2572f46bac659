package keyring

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/credential"
	"yr/pkg/peer"
	"yr/pkg/tokens"
)

func load(t *testing.T, dir, token string) *Keyring {
	k, err := Load(Options{Dir: dir, Token: token, Master: true, Install: func(tokens.Ring) error { return nil }})
	require.NoError(t, err)
	return k
}

func TestOnlyAMemberGetsTheNewTokenAndOnlyFromAMaster(t *testing.T) {
	node := func() (*Keyring, peer.Key) {
		k := load(t, t.TempDir(), "old")
		return k, peer.KeyOf(k.key)
	}
	master, masterKey := node()
	member, memberKey := node()
	former, formerKey := node()
	before := roster{Members: map[peer.Key]credential.Holder{masterKey: {Master: true}, memberKey: {}, formerKey: {}}}
	after := roster{Members: map[peer.Key]credential.Holder{masterKey: {Master: true}, memberKey: {}}}
	set := func(k *Keyring, r roster, current string, replaced ...string) {
		require.NoError(t, k.change(func(known *knowledge) {
			known.Roster, known.Ring = r, tokens.Ring{Current: current, Former: replaced}
		}))
	}
	set(master, after, "new", "old")
	set(member, before, "old")
	set(former, before, "old")
	nonce := []byte("nonce")
	renewal := master.Renewal(memberKey, nonce)

	require.Nil(t, master.Renewal(formerKey, nonce))
	require.Error(t, former.Renew(renewal, nonce), "it is for another node")
	require.Error(t, member.Renew(renewal, []byte("another")), "it answers another request")
	set(former, before, "its own", "old")
	require.ErrorIs(t, member.Renew(former.Renewal(memberKey, nonce), nonce), errUnknownMaster)
	require.True(t, master.Admits(memberKey, "old"))
	require.False(t, master.Admits(formerKey, "old"))

	require.Nil(t, load(t, member.opt.Dir, "new").Renewal(formerKey, nonce), "an operator has given it the new token")
	require.NoError(t, member.Renew(renewal, nonce))
	require.Equal(t, []string{"mistyped"}, load(t, member.opt.Dir, "mistyped").Accepted())
	restarted := load(t, member.opt.Dir, "old")
	require.Equal(t, []string{"new"}, restarted.Accepted())
	require.Nil(t, restarted.Renewal(formerKey, nonce), "the removal has come with the token")
}

func TestStepsMayBeMissedRepeatedOrLate(t *testing.T) {
	steps := []step{accepting, using, retiring, finished}
	accepted := [][]string{{"old", "new"}, {"new", "old"}, {"new"}, {"new"}}
	for i, first := range steps {
		for j, second := range steps {
			ring := rotation{Step: first}.advance(tokens.Ring{Current: "old"}, "new")
			ring = rotation{Step: second}.advance(ring, "new")
			require.Equal(t, accepted[max(i, j)], ring.Accepted(), "%s, then %s", first, second)
			require.Equal(t, []string{"old", "new"}, ring.All())
		}
	}
}
