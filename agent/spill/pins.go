package spill

import (
	"slices"
	"time"

	"yr/pkg/yr"
	"yr/store"
)

// Admission of restores when memory is short. All arguments of a few calls are restored and pinned until delivery. Otherwise the
// arguments of many calls would evict each other, and no call would become ready.

const (
	// pinShare limits pinned arguments to 1/pinShare of memory. Running calls need the rest.
	pinShare = 4
	// pinFor bounds how long arguments wait for a worker that does not come.
	pinFor = 10 * time.Second
	// yieldFor is how long pins are suspended after a writer has found nothing else to evict.
	yieldFor = 200 * time.Millisecond
	// restEach is some twenty times what admit spends on a restore or a call.
	restEach = 2 * time.Microsecond
)

// pins are the calls whose arguments stay in memory.
type pins struct {
	calls   map[Call]pinnedCall
	objects map[yr.ID]int // arguments of these calls
	bytes   uint64
	refused map[Call]uint64 // with the bytes of their arguments, when admit looked last
	// A writer is short of memory until this time. It may be the worker that the pinned calls wait for.
	yields time.Time
}

type pinnedCall struct {
	tenant    yr.Tenant
	bytes     uint64
	until     time.Time
	arguments []yr.ID
}

// pin keeps a call's arguments in memory until delivery, or adds the call to refused if they do not fit. One call always fits.
func (m *Memory[W]) pin(tenant yr.Tenant, c Call, refused map[Call]uint64) bool {
	f := &m.pins
	if _, ok := f.calls[c]; ok {
		return true
	}
	if _, ok := refused[c]; ok {
		return false
	}
	size, known := f.refused[c]
	if !known {
		m.eachArgument(c, func(n *store.Name[W]) { size += n.Size() })
	}
	if !m.mayPin(m.accountOf(tenant), size) {
		refused[c] = size
		return false
	}
	v := pinnedCall{tenant: tenant, bytes: size, until: m.host.Now().Add(pinFor)}
	m.eachArgument(c, func(n *store.Name[W]) {
		v.arguments = append(v.arguments, n.ID)
		f.objects[n.ID]++
		m.Used(n)
	})
	f.calls[c] = v
	f.bytes += size
	m.accountOf(tenant).pinned += size
	return true
}

// unpin releases the arguments of delivered and ended calls. A call that waits for a worker keeps its pins for pinFor, unless a
// writer needs the memory.
func (m *Memory[W]) unpin() {
	f, now := &m.pins, m.host.Now()
	for c, v := range f.calls {
		a := m.accountOf(v.tenant)
		yields := now.Before(f.yields) || now.Before(a.yields)
		if undelivered, lacks := c.Waits(); undelivered && (lacks || now.Before(v.until) && !yields) {
			continue
		}
		delete(f.calls, c)
		f.bytes -= v.bytes
		a.pinned -= v.bytes
		for _, id := range v.arguments {
			if f.objects[id]--; f.objects[id] == 0 {
				delete(f.objects, id)
			}
		}
	}
}

// eachArgument calls f with every object outside the heap that a call takes by value.
func (m *Memory[W]) eachArgument(c Call, f func(*store.Name[W])) {
	c.Arguments(func(id yr.ID) {
		if n := m.names.Get(id); n != nil && n.State == store.Ready && n.Value.Kind != store.Inline {
			f(n)
		}
	})
}

// admit starts the restores that sessions or nodes wait for, and those of arguments that can be pinned. It scans all pending
// restores, so the delay before the next scan grows with their number.
func (m *Memory[W]) admit() {
	q, now := &m.restores, m.host.Now()
	if len(q.wanted)+len(m.pins.calls) == 0 || now.Before(q.rested) {
		return
	}
	m.unpin()
	refused := make(map[Call]uint64, len(m.pins.refused))
	q.wanted = slices.DeleteFunc(q.wanted, func(t *restore[W]) bool {
		may := func(w W) bool {
			c := m.host.Call(w)
			return c == nil || m.pin(t.n.Tenant, c, refused)
		}
		if len(t.n.Waiters) > 0 && !slices.ContainsFunc(t.n.Waiters, may) {
			return false
		}
		a := m.accountOf(t.n.Tenant)
		a.restores = append(a.restores, t)
		return true
	})
	m.pins.refused = refused
	q.rested = now.Add(time.Duration(len(q.wanted)+len(m.pins.calls)) * restEach)
}
