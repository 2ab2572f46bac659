package route_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// withBlocks returns a node with 64 MiB of memory, and the keys of 100 MiB of values, the oldest first.
func withBlocks(t *testing.T) (n *node, a *keyClient, names []string) {
	n = newNode(t, cores(1), withDisk(256*mib))
	a = n.keyClient()
	for i := range 50 {
		names = append(names, fmt.Sprint("k", i))
		a.setLarge(wire.KeySet{}, names[i], 2*mib)
	}
	a.pause()
	return n, a, names
}

func TestABatchThatIsLargerThanMemoryIsRefusedWithoutAnyWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, a, names := withBlocks(t)
		head := a.answered(a.ask(0, names...))
		require.Equal(t, yr.StoreFull, head.Code)
		require.Contains(t, string(head.Text), "read fewer at a time")
		require.Zero(t, n.router.Counters()["restored_bytes_total"])
		for i := range names {
			names[i] = "k0"
		}
		require.Zero(t, a.answered(a.ask(0, names...)).Code, "one value needs its memory only once")
	})
}

func TestLargeBatchesTakeTurnsAndEndWithTheirCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, a, names := withBlocks(t)
		// The writer keeps its slabs while it reads no frames, so the first batch waits for memory or for a file.
		first, second := n.keyClient(), n.keyClient()
		abandoned := first.ask(0, names[:24]...)
		synctest.Wait()
		waiting := second.ask(0, names[24:46]...)
		time.Sleep(200 * time.Millisecond)
		require.Zero(t, n.router.Counters()["keys_hits_total"], "no batch is complete")
		first.send(wire.AppendGiveUp(nil, abandoned))
		for range 20 {
			a.pause()
		}
		require.Equal(t, yr.DeadlineExceeded, first.answered(abandoned).Code)
		require.Zero(t, second.answered(waiting).Code)
	})
}

func TestABatchThatFindsNoMemoryIsReadIntoFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, a, names := withBlocks(t) // the writer keeps its slabs, as above
		greedy, other := n.keyClient(), n.keyClient()
		batch := greedy.ask(0, names[:24]...)
		other.readsLarge(names[25], a.contents[names[25]], 2*mib)
		require.Zero(t, greedy.answered(batch).Code)
		require.Positive(t, filesOf(n))
	})
}

func TestABatchThatFindsNoRoomOnAFullDiskIsRefusedEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _, names := withBlocks(t)
		for file, err := n.store.NewFile("", 4*mib); err == nil; file, err = n.store.NewFile("", 4*mib) {
			defer file.Close()
		}
		greedy := n.keyClient()
		batch := greedy.ask(0, names[:24]...)
		time.Sleep(5 * time.Second)
		require.Positive(t, n.router.Counters()["restored_bytes_total"])
		require.Equal(t, yr.StoreFull, greedy.answered(batch).Code)
		require.Zero(t, n.router.Counters()["restore_errors_total"], "no value has waited until its timeout")
	})
}

func TestSmallEvictableValuesGoToDiskUntilTheirIndexIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1), withDisk(1024*mib))
		a := n.keyClient()
		name := func(batch int) string { return fmt.Sprintf("%0300d", batch) } // 22 000 such keys fill the index
		write := func(from, to int) {
			for batch := from; batch < to; batch++ {
				require.Zero(t, a.fill(yr.MemoryEvict, name(batch), 1).Code)
				time.Sleep(200 * time.Millisecond)
			}
		}
		write(0, 20) // 80 MB
		require.Zero(t, n.router.Counters()["keys_evicted_total"])
		head, sizes := a.names(wire.KeyExist, 0, name(0)+"-0-0")
		require.Zero(t, head.Code)
		require.EqualValues(t, 4000, sizes[0].Number)
		write(20, 29)
		require.Positive(t, n.router.Counters()["keys_disk_evicted_total"])
		require.Less(t, n.router.Counters()["objects"], uint64(24_000))
	})
}
