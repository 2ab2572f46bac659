package route_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// withoutDisk is a node whose disk is full, so its memory is all that it has.
func withoutDisk(t *testing.T) (*node, *keyClient) {
	n := newNode(t, cores(1), withDisk(1))
	return n, n.keyClient()
}

func TestKeysThatMayEndMakeRoom(t *testing.T) {
	for _, size := range []int{8 << 10, mib} { // objects below 64 KiB are not tracked one by one
		t.Run(fmt.Sprint(size>>10, " KiB"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, a := withoutDisk(t)
				a.setLarge(wire.KeySet{}, "stays", 4*mib)
				count := 128 * mib / size // twice what memory holds
				if size < mib {
					count = 400 // each has a slab of its own here
				}
				key := func(i int) string { return fmt.Sprint("k", i) }
				for i := range count {
					a.setLarge(wire.KeySet{Mode: yr.MemoryEvict}, key(i), size)
					time.Sleep(30 * time.Millisecond) // so the disk is tried several times, each time with the oldest values
				}
				a.readsLarge(key(count-1), a.contents[key(count-1)], size)
				a.readsLarge("stays", a.contents["stays"], 4*mib)
				// The order is not exact.
				require.True(t, slices.ContainsFunc([]int{0, 1, 2, 3}, func(i int) bool { return a.read(key(i)).v.Code == yr.ObjectNotFound }))
				require.Positive(t, n.router.Counters()["keys_evicted_total"])
			})
		})
	}
}

func TestKeysThatMustStayFillTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a := withoutDisk(t)
		for i := range 12 {
			a.setLarge(wire.KeySet{}, fmt.Sprint("k", i), 4*mib)
		}
		_, refused := a.lease(32*mib, 100*time.Millisecond)
		require.Equal(t, yr.StoreFull, yr.Code(refused.GetCode()))
		for i := range 12 {
			a.readsLarge(fmt.Sprint("k", i), a.contents[fmt.Sprint("k", i)], 4*mib)
		}
		a.names(wire.KeyDelete, 0, "k0", "k1", "k2", "k3", "k4", "k5", "k6", "k7")
		_, refused = a.lease(32*mib, 10*time.Second)
		require.Nil(t, refused)
	})
}

// fill writes small values, a batch at a time, until one is refused or all are written.
func (d *keyClient) fill(mode yr.WriteMode, name string, batches int) wire.KeyHead {
	value := wire.Value{Data: make([]byte, 4000)}
	for i := range batches {
		corr := d.begin(func(corr uint64) ([]byte, int) {
			b, at := wire.AppendKeySet(nil, corr, &wire.KeySet{Mode: mode, Timeout: 1000, N: 1000})
			for k := range 1000 {
				b = wire.AppendKeyWrite(b, fmt.Appendf(nil, "%s-%d-%d", name, i, k), &value, 0, nil)
			}
			return b, at
		})
		if head := d.answered(corr); head.Code != 0 || len(d.dones[corr]) > 0 {
			return head
		}
	}
	return wire.KeyHead{}
}

func TestSmallValuesThatMayEndMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a := withoutDisk(t)
		a.set("stays", "value")
		head := a.fill(yr.MemoryEvict, "cache", 40) // 160 MB
		require.Zero(t, head.Code, "%s", head.Text)
		require.Empty(t, a.dones[a.corr], "no key of a batch fails")
		require.Equal(t, "value", string(a.read("stays").v.Data))
	})
}

func TestAFullCacheOfSeveralNodesTakesEveryBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(1))
		l.withKeys()
		a := nodes[0].keyClient()
		for i := range 25 { // 100 MB
			head := a.fill(yr.MemoryEvict, fmt.Sprint("cache", i), 1)
			require.Zero(t, head.Code, "%s", head.Text)
			require.Empty(t, a.dones[a.corr])
			time.Sleep(20 * time.Millisecond) // writes take no virtual time, and rounds of eviction do
		}
	})
}

func TestSmallValuesThatMustStayAreRefusedInTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a := withoutDisk(t)
		a.fill(yr.MemoryOnly, "data", 40)
		refused := a.dones[a.corr]
		require.NotEmpty(t, refused, "160 MB do not fit")
		require.Equal(t, yr.StoreFull, refused[len(refused)-1].Code)
		require.Len(t, a.read("data-0-0").v.Data, 4000)
		_, full := a.lease(32*mib, 2*time.Second)
		require.Contains(t, full.GetMessage(), "keys with small values: ")
	})
}

func TestALargeValueIsBoundAlthoughTheTableOfKeysMustGrowInAFullStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, a := withoutDisk(t)
		written := a.id()
		place := a.write(written, mib)
		for err := error(nil); err == nil; {
			_, err = n.store.Pages("other", mib)
		}
		head := a.answered(a.bind(wire.KeySet{Timeout: 1000}, "first", wire.Value{Kind: wire.Placed, Place: place}))
		require.Zero(t, head.Code, "%s", head.Text)
		a.readsLarge("first", written, mib)
	})
}

func TestReadsOfACopyKeepAValueFromEviction(t *testing.T) {
	for size, count := range map[int]int{8 << 10: 400, mib: 128} {
		t.Run(fmt.Sprint(size>>10, " KiB"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, nodes := newLab(t, cores(1))
				full := newNodeOf(t, "b", cores(1), nodes[0].registry, l, withDisk(1))
				l.withKeys()
				writer, reader := full.keyClient(), nodes[0].keyClient()
				hot := []string{"a", "b", "c", "d", "e", "f"} // some are at home on each node
				for _, key := range hot {
					writer.setLarge(wire.KeySet{Mode: yr.MemoryEvict}, key, size)
				}
				for i := range count {
					writer.setLarge(wire.KeySet{Mode: yr.MemoryEvict}, fmt.Sprint("cold", i), size)
					for _, key := range hot {
						reader.readsLarge(key, writer.contents[key], size)
					}
					time.Sleep(2 * time.Second) // the reader's node returns its references
				}
				require.Positive(t, full.router.Counters()["keys_evicted_total"])
			})
		})
	}
}
