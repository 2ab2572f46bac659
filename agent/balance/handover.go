package balance

// A temporary node that drains gives its values to the nodes that have room. The keys' primaries fetch values too, but
// they are permanent nodes, which are often much smaller than a pool.

import (
	"context"
	"slices"
	"time"

	"yr/pkg/retry"
	"yr/pkg/yr"
)

const handOverInterval = 250 * time.Millisecond

// HandOver gives away the values that may not be evicted while draining returns true. It returns when ctx ends.
func (m *Memory) HandOver(ctx context.Context, draining func() bool) {
	for retry.Sleep(ctx, handOverInterval) {
		if draining() {
			m.handOverRound(ctx, draining)
		}
	}
}

func (m *Memory) handOverRound(ctx context.Context, draining func() bool) {
	left := m.Values.ColdestValues(roundValues, false)
	if len(left) == 0 {
		return
	}
	for _, target := range m.targets(ctx) {
		for len(left) > 0 && draining() {
			count := batchLength(left, batchBytes)
			batch := slices.Clone(left[:count])
			for i := range batch {
				batch[i].Leaving = true
			}
			if _, refused, err := m.offer(ctx, target, batch, false); refused || err != nil {
				break
			}
			left = left[count:] // the next round finds those that were not taken
		}
	}
}

// batchLength returns how many of the values make up the next offer of about so many bytes.
func batchLength(left []yr.LargeValue, bytes uint64) (count int) {
	for size := uint64(0); count < min(len(left), batchValues) && size < bytes; count++ {
		size += left[count].Size
	}
	return count
}
