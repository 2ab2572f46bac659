package spill

import (
	"slices"
	"time"

	"yr/pkg/yr"
	"yr/store"
)

// Which restores come first, when more is wanted than memory holds. Arguments are
// brought in for some calls at a time, all that each of them needs, and stay until
// it is delivered. Otherwise the arguments of many calls would push each other out
// for ever, and no call would ever have all of its own.

const (
	// pinShare: one part in so many of memory is for the arguments of such calls. Those that
	// run need room too, for their arguments and their results.
	pinShare = 4
	// pinFor bounds how long arguments wait for a worker that does not come.
	pinFor = 10 * time.Second
	// yieldFor is how long pins give way after a writer found nothing else that could leave.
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
	// Until then a writer lacks room. It may be the very worker that pinned calls wait for.
	yields time.Time
}

type pinnedCall struct {
	bytes     uint64
	until     time.Time
	arguments []yr.ID
}

// pin has the arguments of a call stay in memory until it is delivered, if there
// is room for that. At least one call always has its arguments here. If not,
// the call is added to refused.
func (m *Memory[W]) pin(c Call, refused map[Call]uint64) bool {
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
	if len(f.calls) > 0 && (m.host.Now().Before(f.yields) || f.bytes+size > m.host.Capacity()/pinShare) {
		refused[c] = size
		return false
	}
	v := pinnedCall{bytes: size, until: m.host.Now().Add(pinFor)}
	m.eachArgument(c, func(n *store.Name[W]) {
		v.arguments = append(v.arguments, n.ID)
		f.objects[n.ID]++
		m.Used(n)
	})
	f.calls[c] = v
	f.bytes += size
	return true
}

// unpin lets go of the arguments of calls that were delivered, or have ended. Those that
// only wait for a worker keep theirs for some time, unless a writer needs the room.
func (m *Memory[W]) unpin() {
	f, now := &m.pins, m.host.Now()
	for c, v := range f.calls {
		if undelivered, lacks := c.Waits(); undelivered && (lacks || now.Before(v.until) && !now.Before(f.yields)) {
			continue
		}
		delete(f.calls, c)
		f.bytes -= v.bytes
		for _, id := range v.arguments {
			if f.objects[id]--; f.objects[id] == 0 {
				delete(f.objects, id)
			}
		}
	}
}

// eachArgument calls f with every object of some size that a call takes by value.
func (m *Memory[W]) eachArgument(c Call, f func(*store.Name[W])) {
	c.Arguments(func(id yr.ID) {
		if n := m.names.Get(id); n != nil && n.State == store.Ready && n.Size() >= MinSize {
			f(n)
		}
	})
}

// admit lets those restores begin that may: what sessions and other nodes wait for, and
// arguments that can be pinned. It looks at all of them, so the more there are, the
// longer it rests afterwards.
func (m *Memory[W]) admit() {
	q, now := &m.restores, m.host.Now()
	if len(q.wanted)+len(m.pins.calls) == 0 || now.Before(q.rested) {
		return
	}
	m.unpin()
	refused := make(map[Call]uint64, len(m.pins.refused))
	may := func(w W) bool {
		c := m.host.Call(w)
		return c == nil || m.pin(c, refused)
	}
	q.wanted = slices.DeleteFunc(q.wanted, func(t *restore[W]) bool {
		if len(t.n.Waiters) > 0 && !slices.ContainsFunc(t.n.Waiters, may) {
			return false
		}
		q.queue = append(q.queue, t)
		return true
	})
	m.pins.refused = refused
	q.rested = now.Add(time.Duration(len(q.wanted)+len(m.pins.calls)) * restEach)
}
