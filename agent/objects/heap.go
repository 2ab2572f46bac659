package objects

// Small values arrive inside their frames, and stay on the daemon's heap. Beyond a budget, further ones are moved to shared
// memory, where they count against their tenant's share and can be spilled.

import (
	"bytes"
	"context"
	"io"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

const (
	// heapBudget is the bytes of small values that stay on the heap.
	heapBudget = 32 << 20
	// minMoved is the size from which a value is moved. A smaller one takes little more than its entry in the table.
	minMoved = 1 << 10
)

// heapOverflow is the values of one tenant that wait for shared memory.
type heapOverflow struct {
	values  []heapValue // some may have been freed meanwhile
	bytes   uint64      // of those
	waiting bool        // the first one is in the admission queue
	refusal error       // of the last request; nil if that was granted
}

type heapValue struct {
	id   yr.ID
	size uint64
}

// LimitHeap has a new result moved off the heap if it is beyond the budget. It returns an error instead if shared memory
// has refused another budget of the tenant's results.
//
// hot: once per result.
func (t *Table) LimitHeap(id yr.ID, v *wire.Value, tenant yr.Tenant) error {
	size := uint64(len(v.Data))
	if v.Kind != wire.Inline || size < minMoved || t.names.Stats().Inline < heapBudget || t.opt.Store.Wastes(size) {
		return nil
	}
	h := t.overflows[tenant]
	if h == nil {
		h = &heapOverflow{}
		t.overflows[tenant] = h
		t.loop.Wake()
	}
	if h.refusal != nil && h.bytes > heapBudget && v.Contains.Len() == 0 {
		return yr.Wrap("store result "+id.String(), yr.StoreFull, h.refusal)
	}
	h.values, h.bytes = append(h.values, heapValue{id, size}), h.bytes+size
	return nil
}

// HeapIsFull reports whether so many results of a tenant wait for shared memory that its calls should wait too.
//
// hot: once per call.
func (t *Table) HeapIsFull(tenant yr.Tenant) bool {
	h := t.overflows[tenant]
	return h != nil && h.refusal == nil && h.bytes > heapBudget/2
}

// moveOffHeap moves the values for which there is room now, and reports whether any are left.
func (t *Table) moveOffHeap() (waiting bool) {
	for tenant, h := range t.overflows {
		for !h.waiting && len(h.values) > 0 {
			t.moveFirst(tenant, h)
			if h.refusal != nil { // the next tick asks again
				break
			}
		}
		if len(h.values) == 0 {
			delete(t.overflows, tenant)
		}
	}
	return len(t.overflows) > 0
}

func (t *Table) moveFirst(tenant yr.Tenant, h *heapOverflow) {
	first := h.values[0]
	finish := func() { h.values, h.bytes = h.values[1:], h.bytes-first.size }
	if t.onHeap(first) == nil {
		finish()
		return
	}
	h.waiting = true
	t.requestSpace(store.Payer{Tenant: tenant, Need: store.ToFinish}, first.size, false, func(space *store.Reservation, err error) {
		h.waiting, h.refusal = false, err
		if err != nil {
			return
		}
		finish()
		if o := t.onHeap(first); o == nil {
			space.Discard()
		} else {
			t.Assign(o, tenant)
			t.logError(t.moveTo(o, space), o.ID, "a small value could not be moved to shared memory")
		}
	})
}

// onHeap returns the object of a value, or nil if it was freed or replaced.
func (t *Table) onHeap(v heapValue) *Object {
	if o := t.Get(v.id); o != nil && o.State == store.Ready && o.Value.Kind == store.Inline && o.Size() == v.size {
		return o
	}
	return nil
}

func (t *Table) moveTo(o *Object, space *store.Reservation) error {
	copy(space.Bytes(), o.Value.Bytes)
	place, err := publish(space, nil)
	if err == nil {
		err = t.names.Move(o, store.Value{Kind: store.Shared, Place: place})
	}
	if err == nil {
		t.spill.Placed(o)
	}
	return err
}

// SpillBytes writes bytes that belong to no object to the disk, within their tenant's share. It needs no lock.
func (t *Table) SpillBytes(ctx context.Context, tenant yr.Tenant, id yr.ID, data []byte) (store.Spot, error) {
	size := int64(len(data))
	if t.opt.Disk == nil {
		return store.Spot{}, yr.E("spill", yr.DiskFull, "this node does not spill")
	}
	// During a recovery, Admit alone would refuse repeated calls, whose former arguments are still on the disk.
	if err := t.names.Spilled.Admit(tenant, size); err != nil && t.names.Spilled.Room(tenant) < size {
		return store.Spot{}, yr.Wrap("spill", yr.DiskFull, err)
	}
	spot, err := t.opt.Disk.Put(ctx, id, nil, io.NewSectionReader(bytes.NewReader(data), 0, size))
	if err == nil {
		t.names.Spilled.Add(tenant, size)
	}
	return spot, err
}

// ReadSpilled returns the bytes that SpillBytes has written.
func (t *Table) ReadSpilled(ctx context.Context, spot store.Spot) ([]byte, error) {
	data := make([]byte, spot.Length)
	if t.opt.Disk.TryGet(spot, data) {
		return data, nil
	}
	return data, t.opt.Disk.Get(ctx, spot, data)
}

// DeleteSpilled frees the bytes that SpillBytes has written.
func (t *Table) DeleteSpilled(tenant yr.Tenant, spot store.Spot) {
	t.opt.Disk.Delete(spot)
	t.names.Spilled.Add(tenant, -int64(spot.Length)) //nolint:gosec // at most a frame
}
