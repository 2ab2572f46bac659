package remote

import (
	"iter"
	"slices"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Process is what a relay needs of a process of this node. V is what holds an object as long as
// the process may read it.
type Process[V comparable] interface {
	// Fetch holds an object and has its bytes brought here, if they are not. It returns how many
	// times (0 or 1) f.Arrived will be called for it.
	Fetch(source wire.Source, f *Frame[V]) (held V, waits int)
	// Value is what the process is given for an object: an error if it could not be brought here.
	Value(held V) wire.Value
	LetGo(held V)
	// Send calls add at once, with what the process will be sent.
	Send(add func(dst []byte) []byte)
	// Ending is told that the owner ends the process.
	Ending()
}

// Relay gives a process of this node what its owner sends: in order, and a task only when the
// values that it needs are in this node's memory.
type Relay[V comparable] struct {
	process Process[V]
	queue   []*Frame[V] // the first one waits for values
	tasks   []task[V]   // that the process has, oldest first
	kept    []V         // objects that are read as long as the process lives
	last    uint64      // number of the last task
	deaf    bool        // the process has stopped, and drops tasks until it is told that this is known
	resumed bool        // since before a restart of this node's daemon
}

// Frame is one that waits for values, or behind one that does.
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

// task is one that the process has.
type task[V comparable] struct {
	number uint64 // 0: not known any more after a restart
	id     yr.ID
	depth  int // in so many calls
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
	if len(r.queue) == 0 && !speaksOfValues(h, body) { // nothing to wait for: no copy
		if h.Type == wire.TaskType {
			r.give(h, body, depth)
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

// speaksOfValues reports whether a frame may name objects that are not here.
func speaksOfValues(h wire.Header, body []byte) bool {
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
		for i := range f.values {
			if v := &f.values[i]; v.Kind == wire.Away {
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

// Arrived is told that an object which the frame waited for is here or will not come. again: it
// has left once more, and Arrived will be called so many times more.
func (f *Frame[V]) Arrived(again int) {
	f.waits += again - 1
	f.relay.advance()
}

// advance gives the process what waits for nothing any more.
func (r *Relay[V]) advance() {
	for len(r.queue) > 0 && r.queue[0].waits == 0 {
		f := r.queue[0]
		r.queue = r.queue[1:]
		switch {
		case f.function != nil:
			f.function.CodeValue = messageOf(r.process.Value(f.held[0]))
			r.process.Send(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Define, 0, f.function) })
			r.kept = append(r.kept, f.held[0])
		case len(f.held) > 0:
			r.giveWith(f)
		case f.header.Type == wire.TaskType:
			r.give(f.header, f.body, f.depth)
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

// give gives the process a task that needs no values.
func (r *Relay[V]) give(h wire.Header, body []byte, depth int) {
	if r.deaf { // the process would drop it, and the owner has it back already
		return
	}
	r.tasks = append(r.tasks, task[V]{number: h.Corr, id: wire.TaskID(body), depth: depth})
	r.last = h.Corr
	r.pass(h, body)
}

// giveWith gives the process a task with its values.
func (r *Relay[V]) giveWith(f *Frame[V]) {
	if r.deaf {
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
				v = r.process.Value(f.held[i])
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
		r.deaf = false
	case wire.Shutdown:
		r.process.Ending()
	}
	r.process.Send(func(dst []byte) []byte { return wire.AppendBytes(dst, h.Type, h.Flags, h.Corr, body) })
}

// Stopped is told that the process has said up to which task it goes on: the owner has the
// others again.
func (r *Relay[V]) Stopped(after uint64) {
	r.deaf = true
	r.tasks = slices.DeleteFunc(r.tasks, func(t task[V]) bool {
		if t.number <= after {
			return false
		}
		r.LetGo(t.held)
		return true
	})
}

// Answered is told of a task's result. known is false if the process does not have the task:
// then its owner does not want the result. held is what the task was given; it goes to LetGo
// once the result has been taken, which may be part of it.
//
// hot: once per result that goes to another node.
func (r *Relay[V]) Answered(number uint64, id yr.ID) (held []V, known bool) {
	i := r.find(number)
	if i < 0 && r.resumed { // its number is not known, or the result is said again
		i, known = slices.IndexFunc(r.tasks, func(t task[V]) bool { return t.number == 0 && t.id == id }), true
	}
	if i < 0 {
		return nil, known
	}
	held = r.tasks[i].held
	r.tasks = slices.Delete(r.tasks, i, i+1)
	return held, true
}

// Has reports whether the process may have a task, so that its owner wants what it makes.
func (r *Relay[V]) Has(number uint64) bool { return r.resumed || r.find(number) >= 0 }

func (r *Relay[V]) find(number uint64) int {
	return slices.IndexFunc(r.tasks, func(t task[V]) bool { return t.number == number })
}

// Len is how many tasks the process has.
func (r *Relay[V]) Len() int { return len(r.tasks) }

// Last is the number of the last task that the process was given.
func (r *Relay[V]) Last() uint64 { return r.last }

// Running are the tasks that the process has, the oldest first, and in how many calls each is
// nested.
func (r *Relay[V]) Running() iter.Seq2[yr.ID, int] {
	return func(yield func(yr.ID, int) bool) {
		for i := range r.tasks {
			if !yield(r.tasks[i].id, r.tasks[i].depth) {
				return
			}
		}
	}
}

// Left is told that the process has closed its connection: nobody will take what waits.
func (r *Relay[V]) Left() {
	queue := r.queue
	r.queue = nil
	for _, f := range queue {
		r.LetGo(f.held)
	}
}

// OwnerRestarted is told that the owner's daemon crashed. The next one hears of the tasks that the
// process has, and numbers its own from Last on, so those that wait here must never be given. Nor
// does it know that the process has stopped.
func (r *Relay[V]) OwnerRestarted() {
	r.Left()
	if r.deaf {
		r.pass(wire.Header{Type: wire.Yielded}, nil)
	}
}

// End lets go of everything: the process is gone.
func (r *Relay[V]) End() {
	r.Left()
	for _, t := range r.tasks {
		r.LetGo(t.held)
	}
	r.LetGo(r.kept)
	r.tasks, r.kept = nil, nil
}

// LetGo ends the holds of values; zero ones are none.
func (r *Relay[V]) LetGo(held []V) {
	var none V
	for _, v := range held {
		if v != none {
			r.process.LetGo(v)
		}
	}
}
