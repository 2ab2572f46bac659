package route

// The table of a session's numbers. Released SDKs never give a number back, so the table itself shrinks an ended
// instance to its error, and at last forgets that too.

import (
	"math"

	"yr/agent/calls"
	"yr/agent/instances"
	"yr/agent/jobs"
	"yr/pkg/yr"
)

const (
	// MaxTargets bounds the functions and live instances that have a number in one session.
	MaxTargets = 1 << 20
	// MaxNumber is the highest of those numbers.
	MaxNumber = math.MaxInt32

	// The bytes that a session keeps of ended instances. A call on a forgotten one fails with errForgotten, which has
	// the code of an ordinary end, so other ends are kept longer.
	ordinaryEndBytes = 256 << 10
	otherEndBytes    = 16 << 20
)

var errForgotten = yr.E("call", yr.InstanceExited,
	"the instance has ended, and so many after it that the reason is no longer known; create a new one")

// numbers has each number in at most one of its tables. It needs the loop's lock.
type numbers struct {
	functions           map[uint32]function
	instances           map[uint32]*instances.Instance
	ordinary, otherEnds ends

	unswept int    // ends of instances that were reported since the last sweep
	highest uint32 // of all numbers so far
}

type function struct {
	target calls.Target
	code   *jobs.Code
}

func (n *numbers) len() int { return len(n.functions) + len(n.instances) }

// check fails if a number cannot be assigned.
func (n *numbers) check(number uint32) error {
	switch isNew := n.functions[number].target == nil && n.instances[number] == nil; {
	case number == 0 || number > MaxNumber:
		return yr.E("define", yr.ParamInvalid, "number %d is outside 1 to %d; "+
			"if the program has used that many functions and instances, start it again with the newest SDK", number, MaxNumber)
	case isNew && n.len() >= MaxTargets:
		return yr.E("define", yr.ParamInvalid, "the program has %d functions and handles of live instances, "+
			"which is the limit; use fewer different options and handles", MaxTargets)
	}
	return nil
}

func (n *numbers) setFunction(number uint32, f function) {
	n.vacate(number)
	n.functions[number] = f
}

func (n *numbers) setInstance(number uint32, in *instances.Instance) {
	n.vacate(number)
	n.instances[number] = in
}

func (n *numbers) vacate(number uint32) {
	if n.functions == nil {
		n.functions, n.instances = map[uint32]function{}, map[uint32]*instances.Instance{}
	}
	n.functions[number].code.Release()
	delete(n.functions, number)
	delete(n.instances, number)
	n.ordinary.remove(number)
	n.otherEnds.remove(number)
	n.highest = max(n.highest, number)
}

// instanceEnded sweeps when an eighth of the instances may have ended, so each end costs constant time.
func (n *numbers) instanceEnded(s *calls.Caller) {
	if n.unswept++; 8*n.unswept < len(n.instances) {
		return
	}
	live := map[uint32]*instances.Instance{} // a map never shrinks
	for number, in := range n.instances {
		switch end := in.End(s); {
		case end == nil:
			live[number] = in
		case end.IsOrdinary():
			n.ordinary.add(number, end, ordinaryEndBytes)
		default:
			n.otherEnds.add(number, end, otherEndBytes)
		}
	}
	n.instances, n.unswept = live, 0
}

// release is called when the session has ended.
func (n *numbers) release(s *calls.Caller) {
	for _, f := range n.functions {
		f.code.Release()
	}
	for _, in := range n.instances {
		in.Unbind(s)
	}
	*n = numbers{}
}

// ends keeps the latest ends in two generations, and forgets the older one as a whole.
type ends struct {
	newer, older map[uint32]*instances.End
	size         int    // of newer, in bytes
	forgotten    uint32 // the highest number whose end was forgotten
}

func (e *ends) add(number uint32, end *instances.End, atLeast int) {
	if e.newer == nil || e.size >= atLeast {
		for old := range e.older {
			e.forgotten = max(e.forgotten, old)
		}
		e.newer, e.older, e.size = map[uint32]*instances.End{}, e.newer, 0
	}
	e.newer[number] = end
	e.size += end.Size()
}

func (e *ends) get(number uint32) *instances.End {
	if end := e.newer[number]; end != nil {
		return end
	}
	return e.older[number]
}

func (e *ends) remove(number uint32) {
	if end := e.newer[number]; end != nil {
		e.size -= end.Size()
	}
	delete(e.newer, number)
	delete(e.older, number)
}
