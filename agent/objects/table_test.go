package objects_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"yr/agent/internal/ownertest"
	"yr/agent/objects"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

func TestAnObjectLivesUntilItsLastHolderIsGone(t *testing.T) {
	n := ownertest.New(t)
	maker, reader := n.Process(), n.Process()
	id := maker.Put(10)
	require.NoError(t, reader.HandleReference(wire.Retain, id))
	maker.End()
	require.NotNil(t, n.Objects.Get(id))
	reader.End()
	require.Nil(t, n.Objects.Get(id))
}

func TestAReaderThatPollsGetsTheValueOnce(t *testing.T) {
	n := ownertest.New(t)
	p := n.Process()
	o, err := p.Claim(p.NewID())
	require.NoError(t, err)
	o.Waiters = append(o.Waiters, objects.Callback(func(error) {}))
	p.HandleGet(o.ID)
	p.HandleGet(o.ID)
	require.NoError(t, n.Objects.Set(p.Client, o, &wire.Value{Data: []byte("x")}))
	require.Len(t, p.Conn.Take(wire.ObjectType), 1)
}

func TestAResultWaitsForTheReferencesInIt(t *testing.T) {
	n := ownertest.New(t)
	peer, admitted := n.Peer(), false
	nested := peer.Tag().NewID()
	n.Objects.Admit([]wire.Value{{Contains: nested[:]}}, func([]wire.Value) { admitted = true })
	require.Len(t, n.Link.Take(wire.Borrow), 1)
	require.False(t, admitted)
	n.Objects.PeerClient(peer).HandleLent(nested[:], nil)
	require.True(t, admitted)
	require.Len(t, n.Link.Take(wire.Release), 1, "nothing has kept the reference")
}

func TestABorrowedObjectFailsWithItsHome(t *testing.T) {
	n := ownertest.New(t)
	id := n.Peer().Tag().NewID()
	require.NoError(t, n.Process().HandleReference(wire.Retain, id))
	n.Peers.Remove("far", 1)
	require.Equal(t, yr.Communication, n.Objects.Get(id).Value.Code)
}

func TestADrainOffersObjectsUntilTheyAreTaken(t *testing.T) {
	n := ownertest.New(t)
	p, peer := n.Process(), n.Objects.PeerClient(n.Peer())
	large, small := p.Put(100), p.Put(1)
	pending, err := p.Claim(p.NewID())
	require.NoError(t, err)
	peer.HandleBorrow(slices.Concat(large[:], small[:], pending.ID[:]))
	offer := func(response *wirepb.HandedOver) []yr.ID {
		peer.OfferObjects(func() {})
		peer.OfferObjects(func() {})
		frames, request := n.Link.Take(wire.HandOver), &wirepb.HandOver{}
		require.Len(t, frames, 1, "one request is open at a time")
		require.NoError(t, proto.Unmarshal(frames[0].Body, request))
		peer.Peer.HandleResponse(frames[0].Header, []byte(wire.Canonical(response)))
		return wire.IDs(request.GetObjects()).List()
	}
	require.Equal(t, []yr.ID{small, large}, offer(&wirepb.HandedOver{Objects: small[:], Reason: "it is full"}))
	require.Equal(t, []yr.Remainder{{What: "object " + large.String() + " and 1 more (100 bytes) for node far", Reason: "it is full"}}, n.Objects.DrainBlockers())
	require.NoError(t, peer.Release(pending.ID))
	require.Equal(t, []yr.ID{large}, offer(&wirepb.HandedOver{Objects: large[:]}))
	require.Empty(t, n.Objects.DrainBlockers())
	peer.HandleBorrow(small[:])
	require.Len(t, n.Objects.DrainBlockers(), 1, "a peer that borrows again has no copy any more")
}

func TestAResumingClientDoesNotReuseAPlaceFromWhichItRepeatsAWrite(t *testing.T) {
	n := ownertest.New(t)
	p, slab := n.Process(), &wirepb.Lease{}
	p.HandleLease(1, &wirepb.LeaseRequest{Size: 4096})
	require.NoError(t, proto.Unmarshal(p.Conn.Take(wire.Leased)[0].Body, slab))
	repeated := yr.Place{Segment: slab.GetSegment(), Generation: slab.GetGeneration(), Length: 64}
	unused := repeated
	unused.Offset = 1024

	p.Resuming = true
	n.Do(func() { // an earlier repeated write replaces the key's value
		n.Objects.SendFreed(p.ID, repeated)
		n.Objects.SendFreed(p.ID, unused)
	})
	require.Empty(t, p.Conn.Take(wire.Freed))
	_, err := p.Publish(repeated)
	require.NoError(t, err)
	n.Do(p.Resumed)
	frames := p.Conn.Take(wire.Freed)
	require.Len(t, frames, 1)
	require.Equal(t, wire.AppendFreed(nil, []yr.Place{unused})[wire.HeaderLen:], frames[0].Body)
}
