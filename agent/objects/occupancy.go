package objects

// How many bytes would have to leave this node in a drain, and how many it could take in another node's.

import (
	"yr/pkg/yr"
)

// room returns how many bytes fit into memory and disk as they are, and after the eviction of all evictable values.
func (t *Table) room() (free, afterEviction uint64) {
	stats := t.Stats()
	used, limit := stats.Live-min(stats.Live, t.spill.Droppable()), uint64(float64(stats.Capacity)*yr.MaxReceiverUsage)
	if t.opt.Disk != nil {
		onDisk := t.opt.Disk.Stats().Used
		used, limit = used+onDisk, limit+onDisk
		if t.Spills() {
			limit += t.opt.Disk.Limit() - min(t.opt.Disk.Limit(), onDisk)
		}
	}
	_, evictable := t.values.Bytes()
	return limit - min(limit, used), limit - min(limit, used-min(used, evictable))
}

func (h valuesHost) Room() (free, afterEviction uint64) { return h.t.room() }

// LastingValues returns the bytes of the large values that may not be evicted.
func (t *Table) LastingValues() uint64 {
	lasting, _ := t.values.Bytes()
	return lasting
}

// Lent returns the bytes of the objects that each peer would have to take. It visits all of them.
func (t *Table) Lent() map[yr.Node]uint64 {
	lent := map[yr.Node]uint64{}
	for p := range t.peers.All() {
		for o := range t.PeerClient(p).remaining {
			if !t.values.IsValue(o) {
				lent[p.Node] += o.Size()
			}
		}
	}
	return lent
}
