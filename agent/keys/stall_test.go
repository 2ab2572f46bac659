package keys_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/keys"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/test/harness/seeds"
)

// limitedTable refuses all records while its member's memory is full.
type limitedTable struct {
	*keys.Memory
	m *member
}

func (t limitedTable) Put(slot yr.Slot, key []byte, r *keys.Record) error {
	if t.m.full {
		return yr.E("put", yr.StoreFull, "the memory is full")
	}
	return t.Memory.Put(slot, key, r)
}

// Until the copy is repeated, the keys are on one node, and its death would lose them.
func TestACopyThatFoundNoMemoryIsRepeatedWithinSeconds(t *testing.T) {
	seeds.Run(t, 12, func(t *testing.T, seed uint64) {
		w := quiet(t, seed, 3)
		replica := w.nodes[0]
		replica.crash()
		replica.full = true
		replica.start()
		w.run(2 * time.Second) // The first repetition fails too.
		require.False(t, w.settled())
		replica.full = false
		require.True(t, w.until(3*time.Second, w.settled), w.describe())
	})
}

func TestACopyToARestartedNodeIsRepeatedIfItIsNotAcknowledged(t *testing.T) {
	seeds.Run(t, 12, func(t *testing.T, seed uint64) {
		w := quiet(t, seed, 2) // With a third node, its copy would cause another map.
		home, replica := w.nodes[0], w.nodes[1]
		replica.crash()
		replica.start()
		l := home.link(replica)
		l.lose = wire.KeyCopy
		require.True(t, w.until(time.Second, func() bool { return l.lose == 0 }), "no frame was lost")
		require.True(t, w.until(25*time.Second, w.settled), w.describe())
	})
}
