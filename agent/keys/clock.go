package keys

import (
	"container/heap"
	"slices"

	"yr/pkg/yr"
)

// deadline is something that happens at a time, unless it is removed before.
type deadline struct {
	at  int64 // on the scale of env.now
	pos int   // in the heap; -1: not there any more
	run func()
}

type deadlines struct{ heap []*deadline }

func (d *deadlines) add(at int64, run func()) *deadline {
	e := &deadline{at: at, run: run}
	heap.Push(d, e)
	return e
}

func (d *deadlines) remove(e *deadline) {
	if e != nil && e.pos >= 0 {
		heap.Remove(d, e.pos)
	}
}

func (d *deadlines) run(now int64) {
	for len(d.heap) > 0 && d.heap[0].at <= now {
		heap.Pop(d).(*deadline).run() //nolint:forcetypeassert // nothing else is in it
	}
}

// next is when there is something to do; 0: never.
func (d *deadlines) next() int64 {
	if len(d.heap) == 0 {
		return 0
	}
	return d.heap[0].at
}

// The methods of heap.Interface.

func (d *deadlines) Len() int           { return len(d.heap) }
func (d *deadlines) Less(i, j int) bool { return d.heap[i].at < d.heap[j].at }
func (d *deadlines) Swap(i, j int) {
	d.heap[i], d.heap[j] = d.heap[j], d.heap[i]
	d.heap[i].pos, d.heap[j].pos = i, j
}

// Push adds at the end, for container/heap.
func (d *deadlines) Push(x any) {
	e := x.(*deadline) //nolint:forcetypeassert // nothing else is in it
	e.pos = len(d.heap)
	d.heap = append(d.heap, e)
}

// Pop takes from the end, for container/heap.
func (d *deadlines) Pop() any {
	last := len(d.heap) - 1
	e := d.heap[last]
	d.heap[last] = nil
	d.heap = d.heap[:last]
	e.pos = -1
	return e
}

// timers finds keys that expire. Each key has at most one live entry, which is not
// moved when the key is written anew with a later end: when it is due, the record
// tells the truth. So rewriting a key over and over costs no memory.
type timers struct {
	heap []timer
	due  map[string]int64 // the live entry of each key
}

type timer struct {
	at   int64
	slot yr.Slot
	key  string
}

func (t *timers) init() { t.due = make(map[string]int64) }

func (t *timers) arm(slot yr.Slot, key []byte, at int64) {
	if due, ok := t.due[string(key)]; ok && due <= at {
		return
	}
	name := string(key)
	t.due[name] = at
	heap.Push(t, timer{at, slot, name})
}

// disarm forgets the timer of a key, and frees the memory of such entries once they are the majority.
func (t *timers) disarm(key []byte) {
	delete(t.due, string(key))
	if len(t.heap) > 2*len(t.due)+expiries {
		t.heap = slices.DeleteFunc(t.heap, func(e timer) bool { return t.due[e.key] != e.at })
		heap.Init(t)
	}
}

func (t *timers) next() int64 {
	if len(t.heap) == 0 {
		return 0
	}
	return t.heap[0].at
}

// The methods of heap.Interface.

func (t *timers) Len() int           { return len(t.heap) }
func (t *timers) Less(i, j int) bool { return t.heap[i].at < t.heap[j].at }
func (t *timers) Swap(i, j int)      { t.heap[i], t.heap[j] = t.heap[j], t.heap[i] }

// Push adds at the end, for container/heap.
func (t *timers) Push(x any) { t.heap = append(t.heap, x.(timer)) } //nolint:forcetypeassert // nothing else is in it

// Pop takes from the end, for container/heap.
func (t *timers) Pop() any {
	last := len(t.heap) - 1
	e := t.heap[last]
	t.heap[last] = timer{}
	t.heap = t.heap[:last]
	return e
}

// expiries bounds the keys that end in one turn, so that others are not kept waiting.
const expiries = 3000

// pop takes the next key that may be over.
func (t *timers) pop(now int64) (e timer, ok bool) {
	for len(t.heap) > 0 && t.heap[0].at <= now {
		e = heap.Pop(t).(timer)   //nolint:forcetypeassert // nothing else is in it
		if t.due[e.key] == e.at { // else the key got an earlier one
			delete(t.due, e.key)
			return e, true
		}
	}
	return e, false
}
