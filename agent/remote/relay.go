package remote

import (
	"iter"
	"slices"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Process is the local process behind a relay. V is a reference that keeps an object readable.
type Process[V comparable] interface {
	// Fetch holds an object and has its bytes brought here, if they are not. It returns how many
	// times (0 or 1) f.Arrived will be called for it.
	Fetch(source wire.Source, f *Frame[V]) (held V, waits int)
	// Value is what the process is given for an object: an error if it could not be brought here.
	// call is the task that reads it, or zero for code.
	Value(held V, call yr.ID) wire.Value
	// Refusal returns the error that replaces a task's arguments if they can never be here together, or nil.
	Refusal(values []wire.Value) *wire.Value
	LetGo(held V)
	// Send calls add synchronously with the process's output buffer.
	Send(add func(dst []byte) []byte)
	// Ending is called when the owner stops the process.
	Ending()
}

// Relay delivers an owner's frames to a local process in order. A task waits until its arguments are in this node's memory.
type Relay[V comparable] struct {
	process Process[V]
	queue   []*Frame[V] // the first one waits for values
	tasks   []task[V]   // that the process has, oldest first
	kept    []V         // objects that are read as long as the process lives
	last    uint64      // number of the last task
	stopped bool        // the process drops tasks until the owner acknowledges its stop
	stops   int         // that the owner has not acknowledged; the process expects one YIELDED for each
	resumed bool        // the process survived a restart of this daemon
}

// Frame is a queued frame. It waits for its values or for an earlier frame.
type Frame[V comparable] struct {
	relay  *Relay[V]
	header wire.Header
	body   []byte
	depth  int
	waits  int

	task   wire.Task
	values []wire.Value
	tail   []byte
	held   []V // by value of the task; zero where it came with the frame

	function *wirepb.Function // of a definition whose code is an object: held[0]
}

// task is a delivered task without a result.
type task[V comparable] struct {
	number uint64 // 0: not known any more after a restart
	id     yr.ID
	depth  int // the nesting depth of the call
	held   []V
}

// NewRelay returns the relay of a process that has nothing to do yet.
func NewRelay[V comparable](process Process[V]) *Relay[V] { return &Relay[V]{process: process} }

// ResumeRelay returns the relay of a process that has survived a restart of this node's daemon,
// with the tasks that it says it has, and the number of the last that it was given.
func ResumeRelay[V comparable](process Process[V], running []yr.ID, last uint64) *Relay[V] {
	r := &Relay[V]{process: process, last: last, resumed: true}
	for _, id := range running {
		r.tasks = append(r.tasks, task[V]{id: id})
	}
	return r
}

// Frame takes a frame of the owner for the process. The task in it is nested in depth calls.
//
// hot: once per task that comes from another node.
func (r *Relay[V]) Frame(h wire.Header, body []byte, depth int) error {
	if len(r.queue) == 0 && !mayNeedObjects(h, body) { // nothing to wait for: no copy
		if h.Type == wire.TaskType {
			r.deliver(h, body, depth)
		} else {
			r.pass(h, body)
		}
		return nil
	}
	f := &Frame[V]{relay: r, header: h, body: slices.Clone(body), depth: depth}
	if err := f.fetch(); err != nil {
		return err
	}
	r.queue = append(r.queue, f)
	r.advance()
	return nil
}

// mayNeedObjects reports whether a frame may name objects that are not here.
func mayNeedObjects(h wire.Header, body []byte) bool {
	switch h.Type {
	case wire.TaskType:
		return wire.TaskValues(body) > 0
	case wire.Define:
		return true
	}
	return false
}

// fetch finds out which objects a frame names, and has them brought here.
func (f *Frame[V]) fetch() (err error) {
	switch f.header.Type {
	case wire.TaskType:
		if f.task, f.values, f.tail, err = wire.DecodeTask(f.body); err != nil {
			return err
		}
		f.held = make([]V, len(f.values))
		refusal := f.relay.process.Refusal(f.values)
		for i := range f.values {
			if v := &f.values[i]; refusal != nil {
				*v = *refusal
			} else if v.Kind == wire.Away {
				f.held[i] = f.need(v.Source())
			}
		}
	case wire.Define:
		m := &wirepb.Function{}
		if err := wire.DecodeMessage(f.header.Type, f.body, m); err != nil {
			return err
		}
		away := wire.Value{Kind: wire.Away, Data: m.GetCodeValue().GetAway()}
		if source, ok := away.MaybeSource(); ok {
			f.function, f.held = m, []V{f.need(source)}
		}
	}
	return nil
}

func (f *Frame[V]) need(source wire.Source) V {
	held, waits := f.relay.process.Fetch(source, f)
	f.waits += waits
	return held
}

// Arrived is called when a fetch for the frame ends.
func (f *Frame[V]) Arrived() {
	f.waits--
	f.relay.advance()
}

// advance delivers the frames that are ready.
func (r *Relay[V]) advance() {
	for len(r.queue) > 0 && r.queue[0].waits == 0 {
		f := r.queue[0]
		r.queue = r.queue[1:]
		switch {
		case f.function != nil:
			f.function.CodeValue = messageOf(r.process.Value(f.held[0], yr.ID{}))
			r.process.Send(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Define, 0, f.function) })
			r.kept = append(r.kept, f.held[0])
		case len(f.held) > 0:
			r.deliverWithValues(f)
		case f.header.Type == wire.TaskType:
			r.deliver(f.header, f.body, f.depth)
		default:
			r.pass(f.header, f.body)
		}
	}
}

func messageOf(v wire.Value) *wirepb.Value {
	if v.Kind != wire.Placed {
		return &wirepb.Value{Inline: v.Data}
	}
	return &wirepb.Value{Segment: v.Place.Segment, Generation: v.Place.Generation, Offset: v.Place.Offset, Length: v.Place.Length}
}

// deliver gives the process a task that needs no values.
func (r *Relay[V]) deliver(h wire.Header, body []byte, depth int) {
	if r.stopped { // the process would drop it, and the owner has it back already
		return
	}
	r.tasks = append(r.tasks, task[V]{number: h.Corr, id: wire.TaskID(body), depth: depth})
	r.last = h.Corr
	r.pass(h, body)
}

// deliverWithValues gives the process a task with its values.
func (r *Relay[V]) deliverWithValues(f *Frame[V]) {
	if r.stopped {
		r.LetGo(f.held)
		return
	}
	r.tasks = append(r.tasks, task[V]{number: f.header.Corr, id: f.task.ID, depth: f.depth, held: f.held})
	r.last = f.header.Corr
	var none V
	r.process.Send(func(dst []byte) []byte {
		dst, at := wire.AppendTask(dst, f.header.Flags, f.header.Corr, &f.task)
		for i, v := range f.values {
			if f.held[i] != none {
				v = r.process.Value(f.held[i], f.task.ID)
			}
			dst = wire.AppendValue(dst, &v, true)
		}
		return wire.EndTaskRaw(dst, at, &f.task, f.tail)
	})
}

// pass gives the process a frame as it is.
func (r *Relay[V]) pass(h wire.Header, body []byte) {
	switch h.Type {
	case wire.Yielded:
		r.stopped, r.stops = false, max(0, r.stops-1)
	case wire.Shutdown:
		r.process.Ending()
	}
	r.process.Send(func(dst []byte) []byte { return wire.AppendBytes(dst, h.Type, h.Flags, h.Corr, body) })
}

// Stopped records the last task that the process will run. The owner takes the later tasks back.
func (r *Relay[V]) Stopped(after uint64) {
	r.stopped = true
	r.stops++
	r.tasks = slices.DeleteFunc(r.tasks, func(t task[V]) bool {
		if t.number <= after {
			return false
		}
		r.LetGo(t.held)
		return true
	})
}

// Answered records a task's result. If known is false, the result must be dropped. held references the task's arguments; the caller
// releases them after storing the result, which may point into them.
//
// hot: once per result that goes to another node.
func (r *Relay[V]) Answered(number uint64, id yr.ID) (held []V, known bool) {
	i := r.find(number)
	if i < 0 && r.resumed { // the number was lost in the restart, or the result is a duplicate
		i, known = slices.IndexFunc(r.tasks, func(t task[V]) bool { return t.number == 0 && t.id == id }), true
	}
	if i < 0 {
		return nil, known
	}
	held = r.tasks[i].held
	r.tasks = slices.Delete(r.tasks, i, i+1)
	return held, true
}

// Has reports whether a task may be outstanding, so that its output must be forwarded.
func (r *Relay[V]) Has(number uint64) bool { return r.resumed || r.find(number) >= 0 }

func (r *Relay[V]) find(number uint64) int {
	return slices.IndexFunc(r.tasks, func(t task[V]) bool { return t.number == number })
}

// Len is how many tasks the process has.
func (r *Relay[V]) Len() int { return len(r.tasks) }

// Last is the number of the last task that the process was given.
func (r *Relay[V]) Last() uint64 { return r.last }

// Running lists the outstanding tasks with their nesting depths, oldest first.
func (r *Relay[V]) Running() iter.Seq2[yr.ID, int] {
	return func(yield func(yr.ID, int) bool) {
		for i := range r.tasks {
			if !yield(r.tasks[i].id, r.tasks[i].depth) {
				return
			}
		}
	}
}

// Left drops the queued frames after the process has closed its connection.
func (r *Relay[V]) Left() {
	queue := r.queue
	r.queue = nil
	for _, f := range queue {
		r.LetGo(f.held)
	}
}

// OwnerRestarted drops the queued frames, because the owner's new daemon reuses the task numbers after Last. The new daemon also
// does not know that the process has stopped.
func (r *Relay[V]) OwnerRestarted() {
	r.Left()
	for range r.stops {
		r.pass(wire.Header{Type: wire.Yielded}, nil)
	}
}

// End releases all references after the process has exited.
func (r *Relay[V]) End() {
	r.Left()
	for _, t := range r.tasks {
		r.LetGo(t.held)
	}
	r.LetGo(r.kept)
	r.tasks, r.kept = nil, nil
}

// LetGo releases references and skips zero values.
func (r *Relay[V]) LetGo(held []V) {
	var none V
	for _, v := range held {
		if v != none {
			r.process.LetGo(v)
		}
	}
}
