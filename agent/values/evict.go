package values

import (
	"bytes"
	"sync"
	"time"

	"yr/agent/keys"
	"yr/agent/spill"
	"yr/pkg/yr"
	"yr/store"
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
	if !n.Objects().host.Spills() { // otherwise they leave by way of the disk
		list, want = n.objects.oldest(want)
	}
	n.evictCold("", list, want, func(r *keys.Record) bool { return r.Object.IsZero() || keys.IsPageable(r) })
}

// EvictOf is Evict for the keys of one tenant, after the disk has taken what it can. Without inTable, the tenant has too
// few small values to look for them. It reports whether it has found any key.
func (n *Node[W]) EvictOf(tenant yr.Tenant, want uint64, inTable bool) bool {
	o := n.Objects()
	var victims []*store.Name[W]
	for name := range o.host.EvictableOf(tenant) {
		if want == 0 {
			break
		}
		if hasReader := name.References() > 1; !hasReader {
			victims, want = append(victims, name), want-min(want, name.Size())
		}
	}
	for _, name := range victims {
		o.host.Spare(name, evictCooldown)
	}
	if inTable {
		n.bound.Step(evictCompactBytes)
	} else {
		want = 0
	}
	return n.evictCold(tenant, o.Keys(victims), want, func(r *keys.Record) bool { return r.Size < spill.MinSize || keys.IsPageable(r) })
}

// ShrinkTable is Evict for a table of keys that is too large. The keys of small objects are candidates too.
func (n *Node[W]) ShrinkTable(want uint64) {
	n.bound.Step(evictCompactBytes)
	n.evictCold("", nil, want, func(r *keys.Record) bool { return r.Size < spill.MinSize || keys.IsPageable(r) })
}

// oldest returns the keys of the least recently used large values, and how many bytes are still wanted after them.
func (o *Objects[W]) oldest(want uint64) (list [][]byte, _ uint64) {
	offloads := sync.OnceValue(func() bool { return o.host.Offload(want) })
	var spared []*store.Name[W]
	for name := range o.host.Oldest(evictScanLimit) {
		r, isValue := o.locationOf(name)
		if hasReader := name.References() > 1; hasReader || !isValue {
			continue
		}
		switch hints := Hints(r.Flags); {
		case hints&Pinned != 0:
			spared = append(spared, name)
			continue
		case hints&Disposable != 0 && offloads():
		default:
			spared, list = append(spared, name), append(list, bytes.Clone(r.Extra))
		}
		want -= min(want, name.Size())
		if want == 0 {
			break
		}
	}
	for _, name := range spared {
		o.host.Spare(name, evictCooldown)
	}
	return list, want
}

// evictCold evicts the keys of a list, and want bytes of unused records. A value goes to the disk instead if it can.
// It reports whether it has requested any eviction.
func (n *Node[W]) evictCold(tenant yr.Tenant, list [][]byte, want uint64, isCandidate func(*keys.Record) bool) bool {
	spills := n.Objects().host.Spills()
	for _, full := range n.cold(tenant, want, isCandidate) {
		if !spills || !n.demote(full) {
			list = append(list, full)
		}
	}
	n.requestEviction(list, time.Time{}, &n.stats.Evicted, func() {})
	return len(list) > 0
}

// cold returns unused keys whose records take want bytes of the table. The empty tenant selects all tenants.
func (n *Node[W]) cold(tenant yr.Tenant, want uint64, isCandidate func(*keys.Record) bool) (list [][]byte) {
	if want == 0 {
		return nil
	}
	n.bound.Cold(evictScanLimit, func(_ yr.Slot, full []byte, r keys.Record) {
		if want > 0 && !yr.WriteMode(r.Mode).IsPinned() && len(full) >= 2 && isCandidate(&r) &&
			(tenant == "" || keys.TenantOf(full) == tenant) {
			want -= min(want, uint64(len(full)+len(r.Value)))
			list = append(list, bytes.Clone(full))
		}
	})
	return list
}

// requestEviction asks the primaries to evict keys, adds those that they evict to count, and then calls done.
func (n *Node[W]) requestEviction(list [][]byte, deadline time.Time, count *uint64, done func()) {
	byTenant := map[yr.Tenant][][]byte{}
	for _, full := range list {
		tenant, key := cutName(full)
		byTenant[tenant] = append(byTenant[tenant], key)
	}
	pending := len(byTenant)
	if pending == 0 {
		done()
	}
	for tenant, names := range byTenant {
		request := &keys.Names{What: keys.Evict, Tenant: tenant, Keys: names, Deadline: deadline}
		n.Names(request, func(declined []keys.Outcome, err error) {
			if err == nil {
				*count += uint64(max(0, len(names)-len(declined)))
			}
			pending--
			if pending == 0 {
				done()
			}
		})
	}
}

// evict requests a key's eviction from its primary.
func (n *Node[W]) evict(full []byte) {
	tenant, key := cutName(full)
	n.Names(&keys.Names{What: keys.Evict, Tenant: tenant, Keys: [][]byte{key}}, func([]keys.Outcome, error) {})
}
