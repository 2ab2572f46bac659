package objects_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/internal/ownertest"
	"yr/agent/keys"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

func TestAnOverdrawnStoreFirstTellsAWriterOfTheSlabThatItCanReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slabSize, blobSize = 1 << 20, 64 << 10
		n := ownertest.New(t, ownertest.WithDisk)
		n.Objects.KeyValues(&keys.Memory{})
		home, writer := n.Objects.PeerClient(n.Peer()), n.Process()
		spillable := func() yr.Place {
			lease, err := n.Memory.Lease("", writer.ID, slabSize, 0)
			require.NoError(t, err)
			place := yr.Place{Segment: lease.Segment, Generation: lease.Generation, Length: blobSize}
			n.Do(func() {
				n.Objects.KeepFor(home.Peer, writer.Client, home.Peer.Tag().NewID(), &wire.Value{Kind: wire.Placed, Place: place})
			})
			return place
		}
		alone, besideAnother := spillable(), spillable()
		stays := besideAnother
		stays.Offset = blobSize
		_, err := writer.Publish(stays)
		require.NoError(t, err)
		_, err = n.Memory.EssentialPages("keys", 3<<20, 4<<20)
		require.NoError(t, err)
		require.True(t, n.Memory.Overdrawn())

		n.Do(func() { n.Objects.FreeMemory(2 * blobSize) })
		synctest.Wait()
		writer.Conn.Take()
		requireFreedBeforeReclaim := func(want yr.Place) {
			n.Do(func() { n.Objects.Tick() })
			frames := writer.Conn.Take(wire.Freed, wire.Reclaim)
			require.GreaterOrEqual(t, len(frames), 2)
			require.Equal(t, []wire.Type{wire.Freed, wire.Reclaim}, []wire.Type{frames[0].Type, frames[1].Type})
			_, body, _, _ := wire.Next(wire.AppendFreed(nil, []yr.Place{want}))
			require.Equal(t, body, frames[0].Body)
		}
		requireFreedBeforeReclaim(alone)
		time.Sleep(5 * time.Second)
		requireFreedBeforeReclaim(besideAnother)
	})
}
