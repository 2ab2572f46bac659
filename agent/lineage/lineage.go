// Package lineage remembers ended calls, so that results which were lost with the
// memory of another node can be made again.
//
// A call is kept as long as somebody refers to a result of it that lies in shared
// memory, or to what was made of such a result: so arguments that are gone are made
// again too. Small arguments are kept themselves. It is called under the router's lock,
// does no I/O and keeps nothing over a restart.
package lineage

import (
	"slices"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

const (
	// Budget bounds what is kept of ended calls, in bytes; past it the oldest are forgotten.
	Budget = 64 << 20
	// MaxArgument is the largest argument that is kept for its call.
	MaxArgument = 4 << 20
	// record is about what a call costs besides its arguments.
	record = 512
)

// Objects is what lineage needs of the node's objects.
type Objects interface {
	// Exists reports whether anybody refers to an object.
	Exists(object yr.ID) bool
	// Shared reports whether an object exists and lies in shared memory, of any node.
	Shared(object yr.ID) bool
	// Hold keeps an object of at most that many bytes until LetGo, and says how many it
	// has; ok is false if it is larger or gone.
	Hold(object yr.ID, most uint64) (size uint64, ok bool)
	LetGo(object yr.ID)
}

// Call is a call that has ended and can be made again.
type Call[C any] struct {
	Call  C      // the call itself, as its owner needs it
	Cause string // why it runs again

	id         yr.ID
	returns    int
	lastWanted int        // the result at which wanted starts, so that releasing all results takes linear time
	left       uint32     // how often it may still run
	held       []yr.ID    // arguments
	parents    []*Call[C] // of arguments that are not kept
	needed     int        // calls that have this one as a parent
	size       int
	gone       bool // forgotten
	running    bool

	generator bool
	items     []yr.ID // of a generator: its results
	compactAt int     // the number of items at which the released ones are dropped
}

func (c *Call[C]) result(k int) yr.ID {
	if c.generator {
		return c.items[k]
	}
	return c.id.Return(k)
}

// heldArgument counts against the budget once, however many calls share it.
type heldArgument struct{ calls, size int }

// Left is how often the call may still run.
func (c *Call[C]) Left() uint32 { return c.left }

// Ended is told that the call has run again, well or not.
func (c *Call[C]) Ended() { c.running = false }

// mayRun reports whether what the call returned can still be made again, or is being made.
func (c *Call[C]) mayRun() bool { return c.left > 0 || c.running }

// Calls are the ended calls that can be made again.
type Calls[C any] struct {
	objects Objects
	of      map[yr.ID]*Call[C] // by result
	order   []*Call[C]         // oldest first, forgotten ones among them
	held    map[yr.ID]heldArgument
	size    int
	due     []*Call[C]
}

// New returns a lineage without calls.
func New[C any](objects Objects) *Calls[C] {
	return &Calls[C]{objects: objects, of: make(map[yr.ID]*Call[C]), held: make(map[yr.ID]heldArgument)}
}

// Ended describes a call that has ended well.
type Ended struct {
	ID        yr.ID
	Returns   int
	Arguments wire.IDs // not let go of yet
	Runs      uint32   // how often it may run again
	Size      int      // of what else is kept for it, in bytes
}

// Keep keeps a call if one of its results could be lost, and returns nil otherwise. The
// caller sets the Call of what it returns.
func (l *Calls[C]) Keep(e Ended) *Call[C] {
	var c *Call[C]
	for k := range e.Returns {
		id := e.ID.Return(k)
		if !l.objects.Shared(id) {
			continue
		}
		if c == nil {
			c = &Call[C]{id: e.ID, returns: e.Returns, left: e.Runs, size: record + e.Size}
		}
		l.of[id] = c
	}
	if c != nil {
		l.add(c, e.Arguments)
	}
	return c
}

func (l *Calls[C]) add(c *Call[C], arguments wire.IDs) {
	for i := range arguments.Len() {
		id := arguments.At(i)
		if p := l.of[id]; p != nil {
			p.needed++
			c.parents = append(c.parents, p)
		} else if l.hold(id) {
			c.held = append(c.held, id)
		}
	}
	l.order = append(l.order, c)
	l.size += c.size
	l.trim()
}

func (l *Calls[C]) hold(id yr.ID) bool {
	h := l.held[id]
	if h.calls == 0 {
		size, ok := l.objects.Hold(id, MaxArgument)
		if !ok {
			return false
		}
		h.size = int(size) //nolint:gosec // at most MaxArgument
		l.size += h.size
	}
	h.calls++
	l.held[id] = h
	return true
}

func (l *Calls[C]) release(id yr.ID) {
	h := l.held[id]
	h.calls--
	l.held[id] = h
	if h.calls == 0 {
		delete(l.held, id)
		l.size -= h.size
		l.objects.LetGo(id)
	}
}

// trim forgets the oldest calls until the rest fits the budget.
func (l *Calls[C]) trim() {
	for l.size > Budget {
		oldest := l.order[0]
		l.order = l.order[1:]
		l.forget(oldest)
	}
}

// Freed is told of an object that nobody refers to any more.
//
// hot: once per object.
func (l *Calls[C]) Freed(object yr.ID) {
	if len(l.of) > 0 {
		l.freed(object)
	}
}

func (l *Calls[C]) freed(object yr.ID) {
	if c := l.of[object]; c != nil && c.needed == 0 && !l.wanted(c) {
		l.forget(c)
	}
}

// wanted reports whether somebody refers to a result of a call.
func (l *Calls[C]) wanted(c *Call[C]) bool {
	if c.generator && c.running { // it may yield more
		return true
	}
	for range c.returns {
		if l.objects.Exists(c.result(c.lastWanted)) {
			return true
		}
		c.lastWanted = (c.lastWanted + 1) % c.returns
	}
	return false
}

// forget forgets a call, and those that were only kept for it.
func (l *Calls[C]) forget(c *Call[C]) {
	for list := []*Call[C]{c}; len(list) > 0; {
		c, list = list[len(list)-1], list[:len(list)-1]
		if c.gone {
			continue
		}
		c.gone = true
		l.size -= c.size
		for k := range c.returns {
			if id := c.result(k); l.of[id] == c {
				delete(l.of, id)
			}
		}
		for _, p := range c.parents {
			if p.needed--; p.needed == 0 && !l.wanted(p) {
				list = append(list, p)
			}
		}
		held := c.held
		c.held, c.parents = nil, nil
		for _, id := range held {
			l.release(id)
		}
	}
	if len(l.order) > 1024 && len(l.order) > 2*len(l.of) {
		l.order = slices.DeleteFunc(l.order, func(c *Call[C]) bool { return c.gone })
	}
}

// Maker is the call that can make an object again, or is about to; nil if none can.
func (l *Calls[C]) Maker(object yr.ID) *Call[C] {
	if c := l.of[object]; c != nil && c.mayRun() {
		return c
	}
	return nil
}

// Again has a call that Maker named run again, because of cause. It is due at the end of
// the turn, when all that was lost together is known to be; until it has Ended it is not
// begun a second time.
func (l *Calls[C]) Again(c *Call[C], cause string) {
	if c.running {
		return
	}
	c.running, c.Cause = true, cause
	c.left--
	l.due = append(l.due, c)
}

// Due takes the next call that is to run again; nil if none is.
//
// hot: once per turn.
func (l *Calls[C]) Due() *Call[C] {
	if len(l.due) == 0 {
		return nil
	}
	c := l.due[0]
	l.due = l.due[1:]
	return c
}
