// This file computes how large a node must be for a program.

package tree

import "cmp"

const (
	minStore   = 32 * MB
	storeSlack = 8 * MB // for the slabs that processes lease ahead, and for a node's own tables
	valueSlack = KB     // for the encoding and the name of a value
	streamPage = MB
	smallValue = 200      // the size of a value whose Size is 0
	baseHeap   = 128 * MB // An idle daemon has about 20 MB, and may keep 64 MB of a program's small objects.
)

// A Size is an amount of each resource.
type Size struct {
	CPU    int // millicores
	Memory int // MB that workers reserve
	Store  int // bytes of shared memory
}

func (a Size) plus(b Size) Size { return Size{a.CPU + b.CPU, a.Memory + b.Memory, a.Store + b.Store} }

func (a Size) times(n int) Size { return Size{a.CPU * n, a.Memory * n, a.Store * n} }

func (a Size) max(b Size) Size {
	return Size{max(a.CPU, b.CPU), max(a.Memory, b.Memory), max(a.Store, b.Store)}
}

// nodeSize gives each node at least what the whole program needs in turn.
func nodeSize(p Program) (node Size, maxHeap int) {
	n := needs{spillsKeys: p.Cluster.SpillsKeys}
	n.steps(p.Steps, usage{copies: 1})
	inTurn := n.inTurn.max(Size{CPU: 500, Memory: 500})
	inTurn.Store = max(minStore, inTurn.Store+inTurn.Store/4+storeSlack)
	atOnce := n.atOnce.plus(inTurn).max(inTurn.times(4))
	if p.Tenant != "" || p.Has(func(s Step) bool { return s.Start != nil && s.Start.Tenant != "" }) {
		inTurn.Store, atOnce.Store = 2*inTurn.Store, 2*atOnce.Store // A tenant's share is half of the store.
	}
	rooms := map[Room]Size{Ample: atOnce, Triple: inTurn.times(3), Barely: inTurn}
	return Size{rooms[p.Cluster.CPU].CPU, rooms[p.Cluster.Memory].Memory, rooms[p.Cluster.Store].Store}, baseHeap + 3*n.throughHeap
}

type needs struct {
	spillsKeys bool
	inTurn     Size // the peak if one copy of work runs after another, and waiting work keeps what it has
	atOnce     Size // the sum over all copies, as if nothing were spilled
	// throughHeap is the bytes that travel in requests or records, of which a daemon may hold a few copies meanwhile.
	throughHeap int
}

// A usage is what is taken at one step of a program.
type usage struct {
	copies int  // how often the step may run at once
	one    Size // by one copy of each work that the step is inside of
	all    Size // by all their copies
}

// keep adds what no node can make wait or spill, so that it counts for all copies.
func (u *usage) keep(s Size) {
	u.one, u.all = u.one.plus(s.times(u.copies)), u.all.plus(s.times(u.copies))
}

// steps returns the usage after the last step.
func (n *needs) steps(steps []Step, u usage) usage {
	for _, s := range steps {
		switch {
		case s.Start != nil:
			u = n.work(s.Start, u)
		case s.Hold != nil && !s.Hold.Fills:
			value, count := stored(s.Hold.Size), 1+s.Hold.MoreValues
			n.atOnce = n.atOnce.plus(value.times(count * u.copies))
			n.throughHeap += when(s.Hold.Form == Durable, value.Store*count*u.copies)
			if n.isUnspillable(s.Hold.Form, s.Hold.Size) {
				u.keep(value.times(count))
			}
			n.inTurn = n.inTurn.max(u.one.plus(value))
		}
	}
	return u
}

func stored(size int) Size { return Size{Store: max(size, smallValue) + valueSlack} }

func (n *needs) isUnspillable(form Form, size int) bool {
	isSmall := size <= 4*KB+valueSlack
	return form == Views || isSmall || (form == Keys || form == Replicated) && !n.spillsKeys
}

// work returns the usage after the step, which has grown only if the work stays.
func (n *needs) work(w *Work, before usage) usage {
	kind, u := traitsOf[w.Kind], before
	if kind.waitIsHidden {
		u.one = u.all
	}
	runs := w.copies() * w.stages()
	input, output := stored(w.Input), stored(w.Output)
	if w.Via == Key && n.isUnspillable(Keys, w.Input) {
		u.keep(input.times(w.copies()))
	}
	if w.Kind == Job { // Its result is a key.
		u.keep(output.times(runs))
	}
	if w.Elements > 0 {
		u.keep(Size{Store: streamRoom(w)})
	}
	if w.Kind == Instance { // the argument of its constructor
		u.one, u.all = u.one.plus(input), u.all.plus(input.times(u.copies))
	}
	if w.MoreStages > 0 {
		input = input.max(output)
	}
	reserved := Size{CPU: cmp.Or(w.CPU, kind.cpu), Memory: cmp.Or(w.Memory, kind.memory)}
	running := reserved.plus(input)
	workers := u.copies * min(w.copies(), maxParents)
	if len(w.Steps) == 0 { // Work that waits for nothing needs no more workers than it has parents.
		workers = min(workers, max(u.copies, maxParents))
	}
	n.atOnce = n.atOnce.plus(reserved.times(workers)).plus(input.plus(output).times(u.copies * runs))
	u.copies *= runs
	n.throughHeap += when(kind.usesRequests, (input.Store+output.Store)*u.copies)
	u.one, u.all = u.one.plus(running), u.all.plus(running.times(workers))
	u = n.steps(w.Steps, u)
	n.inTurn = n.inTurn.max(u.one.plus(output))
	if w.Stays != Returns { // It returns its result after the later steps, which have then released their data.
		return u
	}
	return before
}

// streamRoom returns twice the size of the elements of all attempts, because a stream gets half of the store.
func streamRoom(w *Work) int {
	producers := w.copies()*w.stages() + min(w.Failures, w.Retries)
	return 2 * producers * (w.Elements*stored(w.ElementSize).Store + streamPage)
}
