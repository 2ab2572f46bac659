package objects_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/internal/ownertest"
	"yr/agent/objects"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

const size = 100_000

// argumentAtPeer returns a node that was sent a call whose argument lies at its peer.
func argumentAtPeer(t *testing.T) (*ownertest.Node, *objects.Client, *objects.Object, wire.Source) {
	n := ownertest.New(t)
	peer := n.Peer()
	source := wire.Source{ID: peer.Tag().NewID(), Tag: peer.Tag(), Size: size}
	return n, n.Objects.PeerClient(peer), n.Objects.Cached(peer, source), source
}

// borrow has a process refer to an object, and its home respond with a value.
func borrow(t *testing.T, n *ownertest.Node, home *objects.Client, id yr.ID, v wire.Value) {
	n.Do(func() {
		require.NoError(t, n.Process().HandleReference(wire.Retain, id))
		home.HandleLent(id[:], nil)
		require.NoError(t, home.HandleObject(id, []wire.Value{v}))
	})
}

func TestBorrowingASpilledResultKeepsItsPlaceOnDisk(t *testing.T) {
	n, home, o, source := argumentAtPeer(t)
	onDisk := store.Source{Spot: store.Spot{Length: size}, Size: size}
	*o.Value.Source = onDisk
	borrow(t, n, home, o.ID, wire.AwayValue(source))
	require.Equal(t, onDisk, *o.Value.Source)
}

func TestBorrowingDuringATransferDoesNotEndTheWaitForIt(t *testing.T) {
	n, home, o, source := argumentAtPeer(t)
	notified := false
	n.Do(func() { n.Objects.Fetch(o, objects.Callback(func(error) { notified = true })) })
	borrow(t, n, home, o.ID, wire.AwayValue(source))
	require.False(t, notified)
}

var lost = objects.ErrorValue(yr.E("get", yr.Communication, "its node was lost"))

func TestALostArgumentIsFetchedAgainForTheNextCall(t *testing.T) {
	n, home, o, source := argumentAtPeer(t)
	borrow(t, n, home, o.ID, lost)
	require.Equal(t, store.Failed, o.State)
	require.Equal(t, store.Away, n.Objects.Cached(home.Peer, source).Value.Kind)
}

func TestAReconstructedResultReplacesWhatItsNodeKnewOfTheObject(t *testing.T) {
	for _, knewOfLoss := range []bool{false, true} {
		n, home, o, source := argumentAtPeer(t)
		if knewOfLoss {
			borrow(t, n, home, o.ID, lost)
		}
		worker := n.Process()
		nested := worker.Put(1)
		result := wire.Value{Data: []byte("again"), Contains: nested[:]}
		n.Objects.KeepFor(home.Peer, worker.Client, source.ID, &result)
		require.Equal(t, "again", string(result.Data))
		require.NoError(t, home.Release(source.ID), "it is held for its home")
	}
}

func TestARestartedNodeReleasesAnObjectOnlyWhenItIsUnused(t *testing.T) {
	// The events are a process's reference (r), the home's grant (g), and the home's value (v).
	for _, events := range []string{"rvgv", "vr", "rgg", "grg", "g", "v"} {
		n := ownertest.New(t)
		n.BeginRecovery()
		n.Objects.BeginRecovery()
		home, p := n.Objects.PeerClient(n.Peer()), n.Process()
		id, used := home.Peer.Tag().NewID(), false
		for _, event := range events {
			switch event {
			case 'r':
				used = true
				require.NoError(t, p.HandleReference(wire.Retain, id))
			case 'g':
				home.HandleLent(id[:], nil)
			case 'v':
				require.NoError(t, home.HandleObject(id, []wire.Value{{}}))
			}
		}
		n.EndRecovery(func() { n.Objects.EndRecovery(nil) })
		if used {
			require.Empty(t, n.Link.Take(wire.Release), events)
			p.End()
		}
		require.Len(t, n.Link.Take(wire.Release), 1, events)
	}
}

func TestAResyncNamesBorrowedObjectsThatHaveNoValueYet(t *testing.T) {
	n := ownertest.New(t)
	peer, p := n.Objects.PeerClient(n.Peer()), n.Process()
	borrowed, ofPeersCall := p.NewID(), peer.Peer.Tag().NewID()
	_, err := p.Claim(borrowed)
	require.NoError(t, err)
	_, err = peer.Claim(ofPeersCall)
	require.NoError(t, err)
	peer.HandleBorrow(borrowed[:])
	n.Link.Take()
	n.Objects.ResyncLent(peer.Peer)
	frames := n.Link.Take(wire.Lent)
	require.Len(t, frames, 1)
	granted, _, err := wire.DecodeLent(frames[0].Body)
	require.NoError(t, err)
	require.Equal(t, []yr.ID{borrowed}, granted.List())
}

// With this code the reader reconstructs the object, or asks its home.
func TestAReadThatAStopInterruptsIsALostConnection(t *testing.T) {
	n := ownertest.New(t)
	p := n.Process()
	pending, err := p.Claim(p.NewID())
	require.NoError(t, err)
	n.Close()
	_, _, _, _, err = n.Objects.Bytes(t.Context(), pending.ID)
	require.Equal(t, yr.Communication, yr.CodeOf(err), err)
}

func TestACachedArgumentEndsWithTheDaemonThatSentIt(t *testing.T) {
	for _, restarted := range []bool{false, true} {
		n := ownertest.New(t)
		sender, id := n.Peer(), yr.NewID() // A third node is the object's home.
		n.Do(func() {
			o := n.Objects.Cached(sender, wire.Source{ID: id, Tag: sender.Tag(), Size: size})
			o.Value.Source.Node = "third"
			if restarted {
				n.Objects.PeerSuspended(sender)
			} else {
				n.Peers.LoseAll()
			}
		})
		require.Nil(t, n.Objects.Get(id))
	}
}

// A node repeats its BORROW when the object's home has restarted.
func TestARepeatedBorrowCountsOnce(t *testing.T) {
	n := ownertest.New(t)
	peer, p := n.Objects.PeerClient(n.Peer()), n.Process()
	lent, borrowed := p.Put(1), peer.Peer.Tag().NewID()
	require.NoError(t, p.HandleReference(wire.Retain, borrowed))
	n.Objects.ResyncBorrowed(peer.Peer)
	for range 2 {
		peer.HandleBorrow(lent[:])
		peer.HandleLent(borrowed[:], nil)
	}
	require.Empty(t, n.Link.Take(wire.Release))
	p.End()
	require.Len(t, n.Link.Take(wire.Release), 1)
	require.NoError(t, peer.Release(lent))
	require.Nil(t, n.Objects.Get(lent))
}

// The cache keeps the entry of a copy whose bytes were evicted. With an error, it would fail every later read of the key.
func TestAnEvictedCopyLeavesTheCacheWhenItsValueIsLost(t *testing.T) {
	for name, lose := range map[string]func(*ownertest.Node, *objects.Client, yr.ID){
		"its node is lost": func(n *ownertest.Node, _ *objects.Client, _ yr.ID) { n.Peers.LoseAll() },
		"its node reports the loss": func(_ *ownertest.Node, home *objects.Client, id yr.ID) {
			require.NoError(t, home.HandleObject(id, []wire.Value{lost}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := ownertest.New(t)
			home, keyValues := n.Objects.PeerClient(n.Peer()), n.Objects.KeyValues(nil)
			source := wire.Source{ID: home.Peer.Tag().NewID(), Tag: home.Peer.Tag(), Size: size}
			n.Do(func() {
				keyValues.TrackCopy(n.Objects.Borrow(source.ID), "", []byte("key"))
				home.HandleLent(source.ID[:], nil)
				require.NoError(t, home.HandleObject(source.ID, []wire.Value{wire.AwayValue(source)}))
			})
			require.True(t, objects.OnlyAtPeer(n.Objects.Get(source.ID)))
			n.Do(func() { lose(n, home, source.ID) })
			require.Nil(t, n.Objects.Get(source.ID))
		})
	}
}

func TestACrashDuringAReconstructionIsALostConnection(t *testing.T) {
	kept := make([]byte, objects.PlacesSize)
	crashed := ownertest.New(t, func(n *ownertest.Node) { n.Places = kept })
	id, peer := crashed.Process().NewID(), crashed.Peer()
	crashed.Objects.Cached(peer, wire.Source{ID: id, Tag: peer.Tag(), Size: size})
	crashed.Do(func() { require.True(t, crashed.Objects.Unset(crashed.Objects.Get(id))) })

	n := ownertest.New(t, func(n *ownertest.Node) { n.Places = kept })
	n.BeginRecovery()
	n.Objects.BeginRecovery()
	require.NoError(t, n.Process().HandleReference(wire.Retain, id))
	n.EndRecovery(func() { n.Objects.EndRecovery(nil) })
	require.Equal(t, yr.Communication, n.Objects.Value(n.Objects.Get(id), nil).Code)
}
