package values

import (
	"bytes"
	"slices"
	"time"

	"yr/agent/keys"
	"yr/pkg/yr"
)

// shortAgain is the pause between two tries to write what found no memory.
const shortAgain = 10 * time.Millisecond

// shortWrites are writes of small values that found no memory. They are tried again until
// there is some, or their time is over.
type shortWrites[W any] struct {
	n      *Node[W]
	set    keys.Set
	index  []int          // of its writes, in the question
	others []keys.Outcome // of the writes that did something else than finding no memory
	asked  int
	gone   func() bool
	then   func(failed []keys.Outcome, err error)
}

// Again takes over a question in which writes found no memory, and calls then when they
// have ended, or gone says that nobody waits for them. It returns false, and does nothing,
// if there are no such writes or there is no time. The caller's slices are good.
func (n *Node[W]) Again(set *keys.Set, failed []keys.Outcome, gone func() bool, then func(failed []keys.Outcome, err error)) bool {
	w := &shortWrites[W]{n: n, set: *set, asked: len(set.Writes), gone: gone, then: then}
	w.set.Writes = nil
	for _, o := range failed {
		write := set.Writes[o.Index]
		if o.Code != yr.StoreFull || !write.Object.IsZero() { // an object is gone with its failure
			w.others = append(w.others, o)
			continue
		}
		write.Key, write.Value = bytes.Clone(write.Key), bytes.Clone(write.Value)
		write.Nested = slices.Clone(write.Nested)
		for i := range write.Nested {
			write.Nested[i] = bytes.Clone(write.Nested[i])
		}
		w.set.Writes = append(w.set.Writes, write)
		w.index = append(w.index, o.Index)
	}
	if len(w.index) == 0 || !n.host.Now().Before(set.Deadline) {
		return false
	}
	w.wait()
	return true
}

func (w *shortWrites[W]) wait() {
	size := uint64(0)
	for i := range w.set.Writes {
		size += uint64(len(w.set.Writes[i].Value))
	}
	w.n.Objects().host.MakeRoom(max(size, 1<<20)) // a table grows by segments
	w.n.host.Later(shortAgain, w.again)
}

func (w *shortWrites[W]) again() {
	w.n.Set(&w.set, func(failed []keys.Outcome, err error) {
		short := slices.ContainsFunc(failed, func(o keys.Outcome) bool { return o.Code == yr.StoreFull })
		if short && len(failed) == len(w.index) && w.n.host.Now().Before(w.set.Deadline) && !w.gone() {
			w.wait()
			return
		}
		outcomes := w.others
		for _, o := range failed {
			o.Index = w.index[o.Index]
			outcomes = append(outcomes, o)
		}
		if len(outcomes) < w.asked {
			err = nil
		}
		w.then(outcomes, err)
	})
}
