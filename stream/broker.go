// Package stream is what a stream does: elements in one order, given to every
// subscription, kept until all of them need them no longer, and producers held back
// when there is no room.
//
// A stream lives at one node, its home; Broker has the streams that live
// here. It does no I/O, starts nothing and takes no lock: whoever calls it guards it,
// and what follows from a call is said to a Peer before the call returns. DESIGN.md
// tells why.
package stream

import (
	"container/heap"
	"time"

	"yr/pkg/listing"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// Key names a stream.
type Key struct {
	Tenant yr.Tenant
	Name   string
}

func (k Key) String() string { return k.Name }

// Host is what a broker needs of its node.
type Host interface {
	Now() time.Time
	// Page makes room in shared memory. The error has code StoreFull if there is none now, and is an AwaitedError
	// if there may soon be some.
	Page(payer store.Payer, size uint64) (Page, error)
	// Free gives back a page, or the place of an element that a producer wrote.
	Free(yr.Place)
	// Capacity is all the shared memory that there is.
	Capacity() uint64
	// Removed is told that a stream is gone.
	Removed(Key)
	// Journal is where durable streams are kept; nil: nowhere.
	Journal() Journal
}

// AwaitedError is the error of a page that waits in the node's queue for memory.
type AwaitedError struct{ Shortage error }

func (e *AwaitedError) Error() string { return e.Shortage.Error() }
func (e *AwaitedError) Unwrap() error { return e.Shortage }

// Journal writes the elements of durable streams to disk, and calls Broker.Synced when
// they are there. Its methods never wait.
type Journal interface {
	Append(Key, Record)
	// Note writes the stream's state. Nobody needs elements up to given any more.
	Note(k Key, state []byte, given uint64)
	Remove(Key)
}

// Record is a block on disk. A broken one has no body.
type Record struct {
	First uint64
	Count uint32
	Body  []byte
}

// Page is memory that the broker writes and consumers read.
type Page struct {
	Place yr.Place
	Bytes []byte

	tenant yr.Tenant // who pays for it
}

// Peer is the process, or the node, that has an endpoint. Its methods must not call
// the broker.
type Peer interface {
	// Node is where the endpoint is.
	Node() yr.Node
	// Budget is about how many bytes of elements one answer may have.
	Budget() uint64
	Grant(g wire.Grant)
	Elements(number uint32, corr uint64, d *Delivery)
	Done(corr, number uint64, err error)
	Lost(number uint32, err error)
}

// Delivery answers a consumer. It is good until the call returns.
type Delivery struct {
	First  uint64 // id of the first element in the first run; may be one that the consumer had
	Last   uint64 // id of the stream's newest element
	Runs   []Run
	Unread uint64 // elements that the consumer has not been sent yet
}

// Run is consecutive elements in one piece of memory.
type Run struct {
	wire.Range
	Bytes []byte // the same as the place; nil: in the slab of the producer
	Size  uint64 // of the elements alone
}

// Broker has the streams of one node.
type Broker struct {
	host    Host
	streams map[Key]*Stream
	index   *listing.Index[Filter, *Stream]
	timers  timers
	short   map[*Stream]struct{} // have elements that memory had no room for
	runs    []Run                // scratch of deliveries
	spares  []spare              // pages that nobody needs now, longest unused first
	aging   bool                 // somebody will look at spares
	flow    yr.StreamFlow        // of all streams that ever were
	used    uint64               // the sum of Stream.used
	closed  bool
}

// New returns a broker without streams.
func New(host Host) *Broker {
	return &Broker{host: host, streams: make(map[Key]*Stream), index: newIndex(), short: make(map[*Stream]struct{})}
}

// Close ends every stream and touches no memory any more; what comes later is refused.
func (b *Broker) Close() {
	b.closed = true
	for _, s := range b.streams {
		s.noteNow()
		if s.replication != nil {
			b.Unload(s.key, yr.E("stream", yr.Communication, "the node is shutting down"))
		}
		s.gone, s.pages, s.backlog = true, nil, nil
	}
	clear(b.streams)
	clear(b.short)
	b.spares, b.index = nil, newIndex()
	for len(b.timers) > 0 { // Producers and consumers may still stop their timers.
		heap.Pop(&b.timers)
	}
}

// Closed reports whether Close was called.
func (b *Broker) Closed() bool { return b.closed }

// Has reports whether the stream lives here.
func (b *Broker) Has(k Key) bool { return b.streams[k] != nil }

// Len is the number of streams.
func (b *Broker) Len() int { return len(b.streams) }

// Flow is what went through all streams that ever were here.
func (b *Broker) Flow() yr.StreamFlow { return b.flow }

// stream finds or makes a stream.
func (b *Broker) stream(k Key) *Stream {
	s := b.streams[k]
	if s == nil {
		s = &Stream{b: b, key: k, producers: make(map[*Producer]struct{}), consumers: make(map[string]*Consumer)}
		s.id = newID()
		b.streams[k] = s
		s.updateIndex()
	}
	return s
}

// Delete removes a stream that nobody uses; from is the node that asks.
func (b *Broker) Delete(k Key, from yr.Node) error {
	s := b.streams[k]
	op := "delete stream " + k.Name
	if s == nil {
		return yr.E(op, yr.ObjectNotFound, "there is no such stream")
	}
	here, elsewhere := 0, 0
	count := func(p Peer) {
		if p.Node() == from {
			here++
			return
		}
		elsewhere++
	}
	for p := range s.producers {
		count(p.peer)
	}
	for _, c := range s.consumers {
		if c.peer != nil {
			count(c.peer)
		}
	}
	switch {
	case here > 0:
		return yr.E(op, yr.Internal, "%d producers and consumers on this node are open; close them first", here)
	case elsewhere > 0:
		return yr.E(op, yr.StreamInUse, "%d producers and consumers on other nodes are open; close them first", elsewhere)
	}
	s.remove()
	return nil
}

// Lose ends a stream that lives elsewhere now: cause is told to its producers and
// consumers. What consumers were given stays until they close.
func (b *Broker) Lose(k Key, cause error) {
	s := b.streams[k]
	if s == nil {
		return
	}
	s.refuse(cause)
	for p := range s.producers {
		p.peer.Lost(p.number, cause)
	}
	for _, c := range s.consumers {
		if c.peer == nil {
			delete(s.consumers, c.name)
			continue
		}
		c.interrupt(cause)
		c.peer.Lost(c.number, cause)
	}
	s.end()
	if len(s.consumers) == 0 {
		s.release()
	}
}

// Producers is the number of nodes with a producer of the stream.
func (b *Broker) Producers(k Key) int {
	nodes := make(map[yr.Node]struct{})
	if s := b.streams[k]; s != nil {
		for p := range s.producers {
			nodes[p.peer.Node()] = struct{}{}
		}
	}
	return len(nodes)
}

// Consumers is the number of open consumers of the stream.
func (b *Broker) Consumers(k Key) int {
	n := 0
	if s := b.streams[k]; s != nil {
		for _, c := range s.consumers {
			if c.peer != nil {
				n++
			}
		}
	}
	return n
}

// Tick does what time alone brings about, and says when it has to be called again;
// ok is false if nothing waits.
func (b *Broker) Tick() (next time.Time, ok bool) {
	now := b.host.Now()
	for len(b.timers) > 0 && !b.timers[0].at.After(now) {
		heap.Pop(&b.timers).(*timer).due()
	}
	for s := range b.short {
		s.settle()
	}
	if len(b.short) > 0 {
		next, ok = now.Add(retryMemory), true
	}
	if len(b.timers) > 0 && (!ok || b.timers[0].at.Before(next)) {
		next, ok = b.timers[0].at, true
	}
	return next, ok
}

// Due is when Tick has something to do; zero: no time is set.
func (b *Broker) Due() time.Time {
	if len(b.timers) == 0 {
		return time.Time{}
	}
	return b.timers[0].at
}

// retryMemory is how often memory is asked for while a stream has elements without any.
const retryMemory = 10 * time.Millisecond

// timer is something that happens at a time unless it is stopped.
type timer struct {
	at    time.Time
	due   func()
	index int // in the heap; -1: not in it
}

// After calls f some time later, in a Tick, unless stop is called first.
func (b *Broker) After(d time.Duration, f func()) (stop func()) {
	t := b.after(d, f)
	return func() { b.stop(t) }
}

func (b *Broker) after(d time.Duration, due func()) *timer {
	t := &timer{at: b.host.Now().Add(d), due: due}
	heap.Push(&b.timers, t)
	return t
}

// stop is for a timer that need not fire; nil is one that was never set.
func (b *Broker) stop(t *timer) {
	if t != nil && t.index >= 0 {
		heap.Remove(&b.timers, t.index)
	}
}

type timers []*timer

func (t timers) Len() int           { return len(t) }
func (t timers) Less(i, j int) bool { return t[i].at.Before(t[j].at) }
func (t timers) Swap(i, j int) {
	t[i], t[j] = t[j], t[i]
	t[i].index, t[j].index = i, j
}

func (t *timers) Push(x any) {
	last := x.(*timer)
	last.index = len(*t)
	*t = append(*t, last)
}

func (t *timers) Pop() any {
	old := *t
	last := old[len(old)-1]
	old[len(old)-1] = nil
	last.index = -1
	*t = old[:len(old)-1]
	return last
}
