// Package drain decides how a node that is being emptied gets rid of what it has: which
// objects another node is asked to take next, and when the calls of an instance are held
// back so that it can move between two of them.
//
// It is called under the router's lock and does no I/O.
package drain

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"yr/pkg/yr"
)

const (
	// batchObjects and batchBytes bound one question, so that progress can be shown.
	batchObjects = 4096
	batchBytes   = 256 << 20
)

// Object is one that the drained node holds for another.
type Object struct {
	ID      yr.ID
	Size    uint64
	Pending bool // it has no value yet
}

// Objects is how far one other node is with taking what is held for it. The zero value has
// asked nothing. The drained node goes on holding what was taken, so nobody who is about to
// read it there is disturbed, and a drain that is called off leaves only copies behind.
type Objects struct {
	Reason string // why the last question was not met in full

	taken  map[yr.ID]struct{}
	asking bool
}

// Left are those of the held objects that the node has not taken.
func (o *Objects) Left(held iter.Seq[Object]) iter.Seq[Object] {
	return func(yield func(Object) bool) {
		for object := range held {
			if _, ok := o.taken[object.ID]; !ok && !yield(object) {
				return
			}
		}
	}
}

// Next are the objects to ask for now; none while a question is open. The smallest come
// first: one for which there is no room holds up no others.
func (o *Objects) Next(held iter.Seq[Object]) (ids []yr.ID) {
	if o.asking {
		return nil
	}
	var batch []Object
	for object := range o.Left(held) {
		if !object.Pending {
			batch = append(batch, object)
		}
		if len(batch) == batchObjects {
			break
		}
	}
	slices.SortFunc(batch, func(a, b Object) int { return cmp.Compare(a.Size, b.Size) })
	var size uint64
	for _, object := range batch {
		if size += object.Size; size > batchBytes && len(ids) > 0 {
			break
		}
		ids = append(ids, object.ID)
	}
	o.asking = len(ids) > 0
	return ids
}

// Answered is told which objects the node has taken, and why not all.
func (o *Objects) Answered(taken []yr.ID, reason string) {
	o.asking, o.Reason = false, reason
	if o.taken == nil {
		o.taken = make(map[yr.ID]struct{})
	}
	for _, id := range taken {
		o.taken[id] = struct{}{}
	}
}

// Lent is told that the node borrows an object: a copy that it had is gone.
//
// hot: once per object that is lent.
func (o *Objects) Lent(id yr.ID) { delete(o.taken, id) }

const (
	firstPause = time.Second
	longest    = 30 * time.Second
)

// Attempts paces the attempts to move one thing. The zero value has made none.
type Attempts struct {
	Reason string // why the last one failed

	failures int
	next     time.Time
}

// Due reports whether the next one may begin.
func (a *Attempts) Due(now time.Time) bool { return !now.Before(a.next) }

// Patience is how long calls may be held back for one. Calls that run at once may wait for
// a later one, so there is a limit; it grows, because they may also just be long.
func (a *Attempts) Patience() time.Duration { return min(firstPause<<min(a.failures, 8), longest) }

// Postpone is told of one that has disturbed nobody, and is made again soon.
func (a *Attempts) Postpone(now time.Time, reason string) {
	a.Reason, a.next = reason, now.Add(firstPause)
}

// Fail is told of one for which others had to wait. They get at least as long for themselves.
func (a *Attempts) Fail(now time.Time, reason string) {
	a.failures++
	a.Reason, a.next = reason, now.Add(a.Patience())
}
