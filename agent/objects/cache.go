package objects

// The values of keys as a cache over memory, disk and other nodes. Package spill has the policy.

import (
	"context"

	"yr/agent/spill"
	"yr/agent/values"
	"yr/pkg/yr"
	"yr/store"
)

// SetOffload names the function that asks other nodes to take evictable values. It must not block, and reports whether
// eviction should wait for them.
func (t *Table) SetOffload(offload func(bytes uint64) bool) { t.offload = offload }

// BalanceTiers spills ahead of need after values were written.
func (t *Table) BalanceTiers() {
	t.spill.SpillDiskValues()
	if t.opt.Disk != nil && !t.opt.KeysInMemory {
		t.spill.Balance(0)
	}
}

func (t *Table) traitsOf(hints values.Hints) spill.Traits {
	return spill.Traits{Evictable: hints&values.Pinned == 0, DiskOnly: hints&values.OnDisk != 0, MemoryOnly: t.opt.KeysInMemory}
}

func (h valuesHost) Capacity() uint64          { return h.t.Capacity() }
func (h valuesHost) Spills() bool              { return h.t.Spills() }
func (h valuesHost) Offload(bytes uint64) bool { return h.t.offload(bytes) }

func (h valuesHost) Exhausted() bool {
	return h.t.spill.Leaving() == 0 && h.t.ShortOfMemory()
}

func (h valuesHost) Write(tenant yr.Tenant, value []byte) (yr.Place, error) {
	space, err := h.t.opt.Store.Reserve(store.Payer{Tenant: tenant, Need: store.ToRead}, uint64(len(value)))
	if err == nil {
		copy(space.Bytes(), value)
	}
	return publish(space, err)
}

func (h spillHost) Occupied() uint64          { return h.t.opt.Store.Occupied() }
func (h spillHost) Offload(bytes uint64) bool { return h.t.offload(bytes) }
func (h spillHost) IndexFull() bool           { return h.t.values.IndexFull() }

func (h spillHost) EvictValues(list []*Object, done func()) {
	h.t.keys.EvictFromDisk(h.t.values.Keys(list), done)
}

func (h spillHost) Damaged(o *Object, cause error) {
	h.t.loop.Log.Warn().Err(cause).Msg("a value on disk is damaged, and is given up")
	h.t.values.Damaged(o)
}

// The methods below are for a node that has stopped, so they need no lock.

// Persistable describes a value of this node. ok is false if it is gone or refers to objects, which end with the node.
func (t *Table) Persistable(id yr.ID) (lastUse uint64, onDisk, ok bool) {
	o := t.Get(id)
	if o == nil || o.State != store.Ready || !t.values.IsValue(o) || len(o.Contains) > 0 {
		return 0, false, false
	}
	return t.spill.LastUse(o), o.Value.OnDisk(), true
}

// Persist writes a value from memory to disk.
func (t *Table) Persist(ctx context.Context, id yr.ID) error {
	_, err := spillDisk{Disk: t.opt.Disk, t: t}.write(ctx, id, t.Get(id).Value.Place, nil, true)
	return err
}

// Unpersist deletes the bytes of a value that Persistable has found on disk.
func (t *Table) Unpersist(id yr.ID) { t.opt.Disk.Delete(t.Get(id).Value.Source.Spot) }
