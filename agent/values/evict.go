package values

import (
	"bytes"
	"time"

	"yr/agent/keys"
	"yr/agent/spill"
	"yr/pkg/yr"
)

// What keys give when memory is short. Copies of other nodes' values leave first, then
// large values go to this node's disk, as all objects do (agent/spill). What is left is
// here: values that the second level has leave memory, and keys that were written like
// that end. Their homes decide. All others stay, and who writes waits.

const (
	// evictPause is the time between two rounds: the homes answer, and room comes back.
	evictPause = 10 * time.Millisecond
	// evictStays is how long a value is left alone that its home may want to keep.
	evictStays = 5 * time.Second
	// evictLook bounds the keys that are looked at in a round.
	evictLook = 4096
	// evictClean is how many bytes of the table are looked through for room that
	// ended keys left behind: some 3 ms of work.
	evictClean = 4 << 20
)

// Evict asks the homes of the least recently used values to let them go, until want bytes
// are on their way.
func (n *Node[W]) Evict(want uint64) {
	if want == 0 || n.host.Now().Before(n.evictNext) {
		return
	}
	n.evictNext = n.host.Now().Add(evictPause)
	n.bound.Step(evictClean)
	var list [][]byte
	o := n.Objects()
	for name := range o.host.Oldest(evictLook) {
		if want == 0 {
			break
		}
		if name.References() > 1 {
			continue // somebody reads it
		}
		if full, ok := o.keyOf(name); ok {
			o.host.Spare(name, evictStays)
			want -= min(want, name.Size())
			list = append(list, bytes.Clone(full))
		}
	}
	for _, full := range n.cold(list, want) {
		n.evict(full, func() { n.stats.Evicted++ })
	}
}

// cold adds keys whose values are too small to be on the list of what may leave.
func (n *Node[W]) cold(list [][]byte, want uint64) [][]byte {
	if want == 0 {
		return list
	}
	n.bound.Cold(evictLook, func(_ yr.Slot, full []byte, r keys.Record) {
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

// evict asks a key's home to take its value out of memory. done is called if it does.
func (n *Node[W]) evict(full []byte, done func()) {
	tenant, key := cutName(full)
	n.Names(&keys.Names{What: keys.Evict, Tenant: tenant, Keys: [][]byte{key}}, func(_ []keys.Outcome, err error) {
		if err == nil {
			done()
		}
	})
}
