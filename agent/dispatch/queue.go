package dispatch

import "slices"

// Call is what waits in queues. Ended ones are skipped, so that ending a call costs nothing
// but a note (Dropped).
type Call interface {
	comparable
	// Ended reports whether the call needs no worker any more.
	Ended() bool
	// Rank is higher for calls that run first. It does not change while the call is queued.
	Rank() int
}

// Queue holds calls by rank. Nested calls rank higher, so that recursion runs depth first
// and needs as few blocked workers as possible; in order within a rank.
type Queue[C Call] struct {
	levels []Line[C]
	n      int
}

// maxRank is the highest level; higher ranks share the last.
const maxRank = 511

// Len is how many calls wait.
func (q *Queue[C]) Len() int { return q.n }

func (q *Queue[C]) level(c C) *Line[C] {
	d := min(c.Rank(), maxRank)
	for len(q.levels) <= d {
		q.levels = append(q.levels, Line[C]{})
	}
	return &q.levels[d]
}

// Push adds a call behind those of its rank.
func (q *Queue[C]) Push(c C) { q.level(c).Push(c); q.n++ }

// PutBack adds a call in front of them.
func (q *Queue[C]) PutBack(c C) { q.level(c).PutBack(c); q.n++ }

// Dropped accounts for a queued call that has ended.
func (q *Queue[C]) Dropped(c C) {
	q.level(c).Dropped()
	q.n--
}

// Peek is the call that is next; zero if there is none.
//
// hot: once per call.
func (q *Queue[C]) Peek() (next C) {
	for d := len(q.levels) - 1; d >= 0; d-- {
		if next = q.levels[d].Peek(); next != *new(C) {
			return next
		}
	}
	return next
}

// Pop removes what Peek returned.
//
// hot: once per call.
func (q *Queue[C]) Pop(next C) {
	q.level(next).Pop()
	q.n--
}

// Remove takes out a call that turned out to be running already.
func (q *Queue[C]) Remove(c C) {
	q.level(c).Remove(c)
	q.n--
}

// Line holds calls in order. Ended ones are swept out when they are too many: behind a call
// that waits for long, others come and expire.
type Line[C Call] struct {
	front []C // put back, last first
	list  []C
	head  int
	ended int // dropped since the last sweep
}

// sweepAt is how many ended calls are worth a sweep.
const sweepAt = 256

// Len is the number of calls, including ended ones that are not swept out yet.
func (l *Line[C]) Len() int { return len(l.front) + len(l.list) - l.head }

// Push adds a call at the end.
func (l *Line[C]) Push(c C) { l.list = append(l.list, c) }

// PutBack adds a call at the front.
func (l *Line[C]) PutBack(c C) { l.front = append(l.front, c) }

// Peek is the first call that has not ended; zero if there is none.
//
// hot: once per call.
func (l *Line[C]) Peek() (first C) {
	for n := len(l.front); n > 0; n = len(l.front) {
		if c := l.front[n-1]; !c.Ended() {
			return c
		}
		l.front = l.front[:n-1]
	}
	for l.head < len(l.list) {
		if c := l.list[l.head]; !c.Ended() {
			return c
		}
		l.skip()
	}
	return first
}

// Pop removes what Peek returned.
//
// hot: once per call.
func (l *Line[C]) Pop() {
	if n := len(l.front); n > 0 {
		l.front = l.front[:n-1]
		return
	}
	l.skip()
}

func (l *Line[C]) skip() {
	l.list[l.head] = *new(C)
	l.head++
	switch {
	case l.head == len(l.list):
		l.list, l.head = l.list[:0], 0
		if cap(l.list) > 1<<16 {
			l.list = nil
		}
	case l.head > 1024 && l.head*2 > len(l.list):
		n := copy(l.list, l.list[l.head:])
		clear(l.list[n:])
		l.list, l.head = l.list[:n], 0
	}
}

// Remove takes out one call, wherever it is.
func (l *Line[C]) Remove(c C) {
	if i := slices.Index(l.front, c); i >= 0 {
		l.front = slices.Delete(l.front, i, i+1)
	}
	if i := slices.Index(l.list[l.head:], c); i >= 0 {
		l.list = slices.Delete(l.list, l.head+i, l.head+i+1)
	}
}

// Dropped is told that a call in the line has ended.
func (l *Line[C]) Dropped() {
	l.ended++
	if l.ended < sweepAt || 2*l.ended < l.Len() {
		return
	}
	l.ended = 0
	l.front = slices.DeleteFunc(l.front, C.Ended)
	l.list = slices.DeleteFunc(slices.Delete(l.list, 0, l.head), C.Ended)
	l.head = 0
}
