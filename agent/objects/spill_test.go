package objects_test

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"yr/agent/internal/ownertest"
	"yr/agent/objects"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

var content = bytes.Repeat([]byte("0123456789"), size/10)

// spilledResult returns a node that has made a result for its peer and spilled it, and a process that refers to it.
func spilledResult(t *testing.T) (n *ownertest.Node, home *objects.Client, reader *ownertest.Process, id yr.ID) {
	n = ownertest.New(t, ownertest.WithDisk)
	home, reader = n.Objects.PeerClient(n.Peer()), n.Process()
	worker, id := n.Process(), home.Peer.Tag().NewID()
	lease, err := n.Memory.Lease("", worker.ID, size, 0)
	require.NoError(t, err)
	slab, err := n.Memory.File(lease.Segment, lease.Generation, true, worker.ID)
	require.NoError(t, err)
	defer slab.Close()
	_, err = slab.WriteAt(content, 0)
	require.NoError(t, err)
	result := wire.Value{Kind: wire.Placed, Place: yr.Place{Segment: lease.Segment, Generation: lease.Generation, Length: size}}
	n.Do(func() {
		n.Objects.KeepFor(home.Peer, worker.Client, id, &result)
		n.Objects.FreeMemory(size)
	})
	synctest.Wait()
	require.Equal(t, store.Away, n.Objects.Get(id).Value.Kind)
	n.Do(func() { require.NoError(t, reader.HandleReference(wire.Retain, id)) })
	return n, home, reader, id
}

func TestASpilledResultOutlivesItsHomeLikeOneInMemory(t *testing.T) {
	for name, loseHome := range map[string]func(*ownertest.Node, *objects.Client, yr.ID){
		"the home dies": func(n *ownertest.Node, home *objects.Client, id yr.ID) {
			home.HandleLent(id[:], nil)
			n.Peers.Remove("far", 1)
		},
		"the home has forgotten it": func(n *ownertest.Node, home *objects.Client, id yr.ID) {
			home.HandleLent(nil, id[:])
			n.Peers.Remove("far", 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, home, reader, id := spilledResult(t)
				n.Do(func() { loseHome(n, home, id) })

				f, offset, length, release, err := n.Objects.Bytes(t.Context(), id)
				require.NoError(t, err)
				got, err := io.ReadAll(io.NewSectionReader(f, offset, length))
				require.NoError(t, err)
				require.True(t, bytes.Equal(content, got))
				require.NoError(t, f.Close())
				release()

				n.Do(home.End)
				n.Do(reader.End)
				require.Nil(t, n.Objects.Get(id))
				require.Zero(t, n.Disk.Stats().Blobs)
			})
		})
	}
}

func TestAnObjectThatLosesItsValueLeavesNothingOnDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _, _, id := spilledResult(t)
		n.Do(func() { require.True(t, n.Objects.Unset(n.Objects.Get(id))) })
		require.Zero(t, n.Disk.Stats().Blobs)
	})
}
