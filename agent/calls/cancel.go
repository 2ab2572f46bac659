package calls

import (
	"time"

	"yr/agent/loop"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Cancellation and deadlines, which end a call before its function returns.

// HandleCancel cancels calls. It ignores calls that have ended and calls of other jobs.
func (t *Table) HandleCancel(s *Caller, m *wirepb.Cancel) {
	for _, raw := range m.GetIds() {
		id, err := yr.ParseID(string(raw))
		switch c := t.Get(id); {
		case err != nil:
		case c != nil && (s.Peer != nil || c.Job == s.Job):
			c.cancel(m.GetForce(), m.GetRecursive())
		case s.Peer != nil && m.GetRecursive(): // a worker runs the call here for the peer
			t.cancelChildren(id, m.GetForce())
		}
	}
}

func (t *Table) children(parent yr.ID) (list []*Call) {
	for c := range t.calls.Values() {
		if c.parent == parent {
			list = append(list, c)
		}
	}
	return list
}

func (t *Table) cancelChildren(parent yr.ID, force bool) {
	for _, child := range t.children(parent) {
		child.cancel(force, true)
	}
}

func (c *Call) cancel(force, recursive bool) {
	if recursive {
		c.table.cancelChildren(c.ID, force)
		c.cancelOnPeer(force, true)
	}
	cause := yr.E("get "+c.ID.String(), yr.Internal, "invalid get obj, the obj has been cancelled. %s was cancelled while it was %s", c.Name(), c.state).With(yr.CallCanceled)
	switch {
	case c.state != Running:
		if c.stateless || !force {
			c.Fail(cause)
		}
	case c.stateless && force:
		c.abort(cause)
	case c.items != nil && c.peer != nil:
		c.cancelOnPeer(force, false)
	case c.items != nil:
		c.Fail(cause)
		c.StopGenerator()
	}
}

// cancelOnPeer passes a cancellation to the other node that runs the call, if there is one.
func (c *Call) cancelOnPeer(force, recursive bool) {
	p := c.peer
	if p == nil && c.worker != nil {
		_, _, p = c.worker.Identify()
	}
	if p != nil {
		p.Send(wire.Cancel, 0, &wirepb.Cancel{Ids: [][]byte{c.ID[:]}, Force: force, Recursive: recursive})
	}
}

// abort fails a call, and stops its execution if it is running.
func (c *Call) abort(cause error) {
	if c.peer != nil {
		delete(c.table.forwarded.Of(c.peer).calls, c.ID)
		c.cancelOnPeer(true, false)
	}
	c.Fail(cause)
	if c.worker != nil {
		c.worker.Abort(c, cause)
	}
}

// bucketWidth, in microseconds, is how much later than its deadline a call may end, apart from the tick.
const bucketWidth = 50_000

// deadlines keeps calls in buckets by deadline, so that adding and removing take constant time.
type deadlines struct {
	buckets map[int64]*Call // the heads of doubly linked lists
	expired int64           // the last bucket that was processed
}

type expiry struct {
	deadline   uint64 // Unix microseconds; 0: none
	bucket     int64
	next, prev *Call
}

func (d *deadlines) add(c *Call) {
	e := &c.expiry
	if e.deadline == 0 {
		return
	}
	e.bucket = max(int64(e.deadline/bucketWidth), d.expired) + 1 //nolint:gosec // the quotient has fewer than 63 bits
	e.next = d.buckets[e.bucket]
	if e.next != nil {
		e.next.expiry.prev = c
	}
	d.buckets[e.bucket] = c
}

func (d *deadlines) remove(c *Call) {
	e := &c.expiry
	if e.bucket == 0 {
		return
	}
	if e.next != nil {
		e.next.expiry.prev = e.prev
	}
	switch {
	case e.prev != nil:
		e.prev.expiry.next = e.next
	case e.next != nil:
		d.buckets[e.bucket] = e.next
	default:
		delete(d.buckets, e.bucket)
	}
	e.bucket, e.next, e.prev = 0, nil, nil
}

// Tick ends the calls whose deadline has passed, and returns the time until the next tick.
func (t *Table) Tick() time.Duration {
	d := &t.deadlines
	if now := t.loop.Now().UnixMicro() / bucketWidth; now > d.expired {
		for bucket := range d.buckets {
			for c := d.buckets[bucket]; bucket <= now && c != nil; c = d.buckets[bucket] {
				d.remove(c)
				c.abort(yr.E("call "+c.Name(), yr.DeadlineExceeded,
					"its deadline passed while it was %s (%s); give it more time or find out with `yr why %s` what it waits for",
					c.state, t.loop.Since(c.since).Round(time.Millisecond), c.ID))
			}
		}
		d.expired = now
	}
	if len(d.buckets) > 0 {
		return loop.TickBusy
	}
	return loop.TickIdle
}
