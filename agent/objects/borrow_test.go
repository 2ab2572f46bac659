package objects_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/internal/ownertest"
	"yr/agent/objects"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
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

func TestARestartedNodeReleasesTheReferenceOfItsPreviousDaemon(t *testing.T) {
	for name, processIsFirst := range map[string]bool{"the process is back first": true, "the home is": false} {
		n := ownertest.New(t)
		n.BeginRecovery()
		n.Objects.BeginRecovery()
		home, p := n.Objects.PeerClient(n.Peer()), n.Process()
		id := home.Peer.Tag().NewID()
		sendValue := func() { require.NoError(t, home.HandleObject(id, []wire.Value{{}})) }
		counted := 1 // by the home
		if processIsFirst {
			require.NoError(t, p.HandleReference(wire.Retain, id))
			counted += len(n.Link.Take(wire.Borrow))
			sendValue()
			home.HandleLent(id[:], nil)
			sendValue()
		} else {
			sendValue()
			require.NoError(t, p.HandleReference(wire.Retain, id))
			counted += len(n.Link.Take(wire.Borrow))
		}
		n.EndRecovery(n.Objects.EndRecovery)
		require.Len(t, n.Link.Take(wire.Release), counted-1, name)
		p.End()
		require.Len(t, n.Link.Take(wire.Release), 1, name)
	}
}

func TestARestartedPeerKeepsAPendingObjectOnlyIfItBorrowsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := ownertest.New(t)
		peer, p := n.Objects.PeerClient(n.Peer()), n.Process()
		needed, forgotten := p.NewID(), p.NewID()
		for _, id := range []yr.ID{needed, forgotten} {
			_, err := p.Claim(id)
			require.NoError(t, err)
			peer.HandleBorrow(id[:])
		}
		p.End()
		n.Do(func() {
			n.Objects.PeerSuspended(peer.Peer)
			peer.HandleBorrow(needed[:])
		})
		time.Sleep(time.Minute)
		synctest.Wait()
		require.Nil(t, n.Objects.Get(forgotten))
		require.NoError(t, peer.Release(needed))
		require.Nil(t, n.Objects.Get(needed))
	})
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

// A node repeats its BORROW when the object's home has restarted. Both nodes must then count the same references.
func TestARepeatedBorrowLeavesOneReferenceIfBothNodesRecover(t *testing.T) {
	t.Run("the home counts both", func(t *testing.T) {
		n := ownertest.New(t)
		n.BeginRecovery()
		n.Objects.BeginRecovery()
		n.Peers.Connected("far", 1, true, &wirepb.Greet{})
		require.NoError(t, n.Peers.HandleGreet(n.Peers.Get("far"), &wirepb.Greet{Tag: "far", Recovering: true}))
		borrower, p := n.Objects.PeerClient(n.Peers.Get("far")), n.Process()
		require.True(t, borrower.Peer.WasRecovering())
		id := p.Put(1)
		borrower.HandleBorrow(id[:])
		borrower.HandleBorrow(id[:])
		n.EndRecovery(n.Objects.EndRecovery)
		p.End()
		require.NoError(t, borrower.Release(id))
		require.NotNil(t, n.Objects.Get(id))
		require.NoError(t, borrower.Release(id))
		require.Nil(t, n.Objects.Get(id))
	})
	t.Run("the borrower releases the second", func(t *testing.T) {
		n := ownertest.New(t)
		n.BeginRecovery()
		n.Objects.BeginRecovery()
		home := n.Objects.PeerClient(n.Peer())
		id := home.Peer.Tag().NewID()
		n.Do(func() {
			n.Objects.PeerSuspended(home.Peer)
			require.NoError(t, n.Process().HandleReference(wire.Retain, id))
			n.Objects.ResyncBorrowed(home.Peer)
		})
		home.HandleLent(id[:], nil)
		home.HandleLent(id[:], nil)
		require.Len(t, n.Link.Take(wire.Release), 1)
	})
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
