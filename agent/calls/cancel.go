package calls

import (
	"math"
	"time"

	"yr/agent/loop"
	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Cancellation and deadlines, which end a call before its function returns.

// cancelMode holds the flags of a CANCEL frame.
type cancelMode struct{ force, recursive, interrupt, raise bool }

func (m cancelMode) message(ids ...[]byte) *wirepb.Cancel {
	return &wirepb.Cancel{Ids: ids, Force: m.force, Recursive: m.recursive, Interrupt: m.interrupt, Raise: m.raise}
}

// HandleCancel cancels calls. It ignores calls that have ended and calls of other jobs.
func (t *Table) HandleCancel(s *Caller, m *wirepb.Cancel) {
	mode := cancelMode{force: m.GetForce(), recursive: m.GetRecursive(), interrupt: m.GetInterrupt(), raise: m.GetRaise()}
	elsewhere := make(map[yr.Tag][][]byte)
	for _, raw := range m.GetIds() {
		id, err := yr.ParseID(string(raw))
		switch c := t.Get(id); {
		case err != nil:
		case s.Peer != nil && m.GetJob() != "":
			if c != nil && string(c.Job.ID) == m.GetJob() {
				c.cancel(mode)
			}
		case c != nil && s.mayCancel(c):
			c.cancel(mode)
		case s.Peer == nil && t.peers.IsRemote(id):
			elsewhere[id.Tag()] = append(elsewhere[id.Tag()], raw)
		case s.Peer != nil && mode.recursive: // a worker runs the call here for the peer
			t.cancelChildren(id, mode)
		}
	}
	for home, ids := range elsewhere {
		forwarded := mode.message(ids...)
		forwarded.Job = string(s.Job.ID)
		t.peers.Resolve(home, func(p *peers.Peer, err error) {
			if err == nil { // otherwise the calls have ended with their node
				t.cancelAtHome(p, forwarded, t.loop.Now().Add(greetTimeout))
			}
		})
	}
}

// greetTimeout is how long a cancellation waits for a new link.
const greetTimeout = 30 * time.Second

// cancelAtHome passes a cancellation to the node of the process that has made the calls. It waits for that
// node's handshake.
func (t *Table) cancelAtHome(p *peers.Peer, m *wirepb.Cancel, giveUp time.Time) {
	switch {
	case p.Greeted():
		p.Send(wire.Cancel, 0, m)
	case t.loop.Now().Before(giveUp):
		t.loop.After(loop.TickBusy, func() { t.cancelAtHome(p, m, giveUp) })
	default:
		t.loop.Log.Warn().Str("node", string(p.Node)).Str("job", m.GetJob()).
			Msg("calls were not cancelled, because their node does not respond")
	}
}

func (s *Caller) mayCancel(c *Call) bool {
	if s.Peer != nil {
		return c.peer != s.Peer // otherwise the cancellation would go back to its sender
	}
	return c.Job == s.Job
}

func (t *Table) children(parent yr.ID) (list []*Call) {
	for c := range t.calls.Values() {
		if c.parent == parent {
			list = append(list, c)
		}
	}
	return list
}

func (t *Table) cancelChildren(parent yr.ID, mode cancelMode) {
	for _, child := range t.children(parent) {
		child.cancel(mode)
	}
}

func (c *Call) cancel(mode cancelMode) {
	if mode.recursive {
		c.table.cancelChildren(c.ID, mode)
	}
	if mode.recursive || c.peer != nil {
		c.cancelOnPeer(mode)
	}
	switch {
	case c.state != Running:
		if c.stateless || !mode.force || mode.interrupt {
			c.failCancelled()
		}
		return
	case c.stateless && mode.raise && c.worker != nil && c.worker.Raise(c):
		if c.items != nil {
			c.failCancelled()
			c.StopGenerator()
		}
	case c.stateless && mode.force:
		c.abort(c.errCancelled())
	case c.peer != nil:
	case c.items != nil:
		c.failCancelled()
		c.StopGenerator()
	case c.worker == nil && mode.interrupt: // it is parked
		c.failCancelled()
	}
	if mode.interrupt {
		c.cancelled = true
		if c.worker != nil {
			c.worker.Interrupt(c)
		}
	}
}

func (c *Call) failCancelled() { c.Fail(c.errCancelled()) }

func (c *Call) errCancelled() error {
	return yr.E("get "+c.ID.String(), yr.Internal,
		"invalid get obj, the obj has been cancelled. %s was cancelled while it was %s", c.Name(), c.state).With(yr.CallCanceled)
}

// cancelOnPeer passes a cancellation to the other node that runs the call, if there is one.
func (c *Call) cancelOnPeer(mode cancelMode) {
	p := c.peer
	if p == nil && c.worker != nil {
		_, _, p = c.worker.Identify()
	}
	if p != nil {
		p.Send(wire.Cancel, 0, mode.message(c.ID[:]))
	}
}

// abort fails a call, and stops its execution if it is running.
func (c *Call) abort(cause error) {
	if c.peer != nil {
		delete(c.table.forwarded.Of(c.peer).calls, c.ID)
		c.cancelOnPeer(cancelMode{force: true})
	}
	c.Fail(cause)
	if c.worker != nil {
		c.worker.Abort(c, cause)
	}
}

// bucketWidth is how much later than its deadline a call may end, apart from the tick.
const bucketWidth = 50 * time.Millisecond

// deadlines keeps calls in buckets by deadline, so that adding and removing take constant time.
// The buckets count monotonic time, so a step of the wall clock moves no deadline.
type deadlines struct {
	origin  time.Time       // where bucket 0 begins
	buckets map[int64]*Call // the heads of doubly linked lists
	expired int64           // the last bucket that was processed
}

type expiry struct {
	deadline   uint64 // Unix microseconds; 0: none
	bucket     int64
	next, prev *Call
}

func (d *deadlines) bucketAt(t time.Time) int64 { return int64(t.Sub(d.origin) / bucketWidth) }

func (d *deadlines) add(c *Call) {
	e := &c.expiry
	if e.deadline == 0 {
		return
	}
	if d.origin.IsZero() {
		d.origin = c.since
	}
	left := time.UnixMicro(int64(min(e.deadline, math.MaxInt64))).Sub(c.since)
	e.bucket = max(d.bucketAt(c.since.Add(left)), d.expired) + 1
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
	t.unblockReconstructions()
	d := &t.deadlines
	if now := d.bucketAt(t.loop.Now()); len(d.buckets) > 0 && now > d.expired {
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
