package values

import (
	"bytes"
	"time"

	"yr/agent/keys"
	"yr/agent/spill"
	"yr/pkg/yr"
)

// Eviction of keys when memory is short. agent/spill first drops copies of remote values, and then spills large values to disk. This file
// is the last resort: it evicts values that the second level has, and deletes keys written in an evictable mode. Each key's primary
// decides. All other values stay, and writers wait.

const (
	// EvictInterval separates rounds, so that the primaries can respond and memory is freed.
	EvictInterval = 10 * time.Millisecond
	// evictCooldown is how long a candidate is skipped after a request, which its primary may have declined.
	evictCooldown = 5 * time.Second
	// evictScanLimit limits the keys examined in one round.
	evictScanLimit = 4096
	// evictCompactBytes is how much of the table is compacted in one round, about 3 ms of work.
	evictCompactBytes = 4 << 20
)

// Evict requests the eviction of want bytes of least recently used values from their primaries.
func (n *Node[W]) Evict(want uint64) {
	if want == 0 || n.host.Now().Before(n.evictNext) {
		return
	}
	n.evictNext = n.host.Now().Add(EvictInterval)
	n.bound.Step(evictCompactBytes)
	var list [][]byte
	o := n.Objects()
	for name := range o.host.Oldest(evictScanLimit) {
		if want == 0 {
			break
		}
		if name.References() > 1 {
			continue // the value has a reader
		}
		if full, ok := o.keyOf(name); ok {
			o.host.Spare(name, evictCooldown)
			want -= min(want, name.Size())
			list = append(list, bytes.Clone(full))
		}
	}
	byTenant := map[yr.Tenant][][]byte{}
	for _, full := range n.cold(list, want) {
		tenant, key := cutName(full)
		byTenant[tenant] = append(byTenant[tenant], key)
	}
	for tenant, names := range byTenant {
		n.Names(&keys.Names{What: keys.Evict, Tenant: tenant, Keys: names}, func(declined []keys.Outcome, err error) {
			if err == nil {
				n.stats.Evicted += uint64(max(0, len(names)-len(declined)))
			}
		})
	}
}

// cold appends unused keys whose values are too small for the spill list.
func (n *Node[W]) cold(list [][]byte, want uint64) [][]byte {
	if want == 0 {
		return list
	}
	n.bound.Cold(evictScanLimit, func(_ yr.Slot, full []byte, r keys.Record) {
		size := uint64(len(full) + len(r.Value))
		if !r.Object.IsZero() {
			size = r.Size
		}
		if want == 0 || size >= spill.MinSize || yr.WriteMode(r.Mode) == yr.MemoryOnly || len(full) < 2 {
			return
		}
		want -= min(want, size)
		list = append(list, bytes.Clone(full))
	})
	return list
}

// evict requests a key's eviction from its primary.
func (n *Node[W]) evict(full []byte) {
	tenant, key := cutName(full)
	n.Names(&keys.Names{What: keys.Evict, Tenant: tenant, Keys: [][]byte{key}}, func([]keys.Outcome, error) {})
}
