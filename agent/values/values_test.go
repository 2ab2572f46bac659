package values_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/store"
)

// Whatever happens to keys, readers and daemons, a value lives as long as its key or a
// reader, where it was last, and not longer.
func TestAValueLivesAsLongAsItIsNeeded(t *testing.T) {
	for seed := range uint64(40) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			n, rng := newNode(t), rand.New(rand.NewPCG(seed, 1))
			type bound struct {
				tenant yr.Tenant
				key    string
			}
			want, reads := map[bound]int{}, map[yr.ID]int{}
			reader := n.names.Join(yr.NewID(), "")
			for step := range 200 {
				at := bound{[]yr.Tenant{"default", "acme"}[rng.IntN(2)], fmt.Sprint("k", rng.IntN(8))}
				object := n.object(at.tenant, at.key)
				switch what := rng.IntN(20); {
				case what < 7:
					n.bind(at.tenant, at.key, step)
					want[at] = step
				case what < 10:
					n.delete(at.tenant, at.key)
					delete(want, at)
				case object.IsZero():
				case what < 13 && reads[object] == 0:
					require.NoError(t, reader.Retain(object, 1))
					reads[object] = want[at]
				case what < 18:
					n.spill(object)
				case what == 18:
					_, err := n.Create(at.tenant, []byte(at.key), n.write(-1), nil) // the daemon ends before the key is bound
					require.NoError(t, err)
					n.start()
					reader, reads = n.names.Join(yr.NewID(), ""), map[yr.ID]int{}
					n.Tick()
				}
				for id, value := range reads {
					require.Equal(t, value, n.value(id), "who reads a value keeps it")
					if rng.IntN(10) == 0 {
						require.NoError(t, reader.Release(id, 1))
						delete(reads, id)
					}
				}
				for at, value := range want {
					require.Equal(t, value, n.value(n.object(at.tenant, at.key)), "%s of %s", at.key, at.tenant)
				}
				if step%8 == 0 {
					require.NoError(t, n.Check())
				}
			}
			for at := range want {
				n.delete(at.tenant, at.key)
			}
			reader.End()
			require.Zero(t, n.Kept())
			require.Empty(t, n.memory)
			require.Empty(t, n.disk)
		})
	}
}

func TestACopyStaysAndItsReferenceGoesBack(t *testing.T) {
	n := newNode(t)
	id := yr.Tag([]byte("xyz")).NewID() // a value of another node
	name := n.names.Expect(id)
	require.NoError(t, n.names.Set(name, store.Value{Kind: store.Shared, Place: n.write(7), Source: &store.Source{Node: "n2"}}, nil))
	n.borrowed[id] = false
	reader := n.names.Join(yr.NewID(), "")
	require.NoError(t, reader.Retain(id, 1))
	n.TrackCopy(name, "", []byte("key"))
	for _, still := range []func(){func() {}, func() { n.borrowed[id] = true }, func() { n.borrowed[id] = false; reader.End() }} {
		still()
		n.Compact()
		require.Contains(t, n.borrowed, id, "it is read, or the reference is not granted yet")
		require.True(t, n.Copied(id))
	}
	n.borrowed[id] = true
	n.Compact()
	require.NotContains(t, n.borrowed, id)
	require.False(t, n.Copied(id))
	require.Equal(t, 7, n.value(id), "the copy stays for who reads it next")
}
