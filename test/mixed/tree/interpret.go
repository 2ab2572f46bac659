// This file is the sequential interpreter. It runs one piece of a program after another, without a cluster.

package tree

import (
	"slices"
	"strconv"
)

// modulus keeps the numbers that work computes small. tree.py has the same arithmetic.
const modulus = 1_000_000_007

// The outcomes of work, besides the number that it returns.
const (
	failed    = "failed"
	cancelled = "cancelled"
	unknown   = "unknown" // It depends on an operation whose error is in the journal.
)

// An Expectation is what a run of a program must do.
type Expectation struct {
	Node    Size // of every node
	MaxHeap int  // bytes of a daemon's heap after a collection

	program Program
	copies  map[Path]planned // each stage of each copy of all work, by its path without attempts
	// refusable has the steps that run while memory is filled, and which may therefore get error 4202.
	refusable map[Path]bool
}

// planned is what one copy of work does in a run without faults.
type planned struct {
	work                    *Work
	leastStarts, mostStarts int
	outcome                 string // empty for a stage whose result only the next stage reads
}

// Expect interprets a program.
func Expect(p Program) Expectation {
	e := Expectation{program: p, copies: map[Path]planned{}, refusable: map[Path]bool{}}
	e.Node, e.MaxHeap = nodeSize(p)
	in := interpreter{Expectation: &e}
	in.run(p.Steps, "", 1, p.Cluster.Home)
	return e
}

type interpreter struct {
	*Expectation
	full []int // the nodes that are filled at this point of the program
}

// anyNode stands for the node of a worker, and for all nodes that keys have filled.
const anyNode = -1

// run runs the steps of work that has this input, and returns the sum of their results.
func (in *interpreter) run(steps []Step, at Path, input, node int) (sum int) {
	for i, s := range steps {
		path := at.step(i)
		if s.Hold != nil && s.Hold.Fills {
			in.full = append(in.full, when(s.Hold.Form == Keys, anyNode)|node) // Keys also fill the other nodes.
		}
		in.refusable[path] = len(in.full) > 0 && !in.fitsElsewhere(s, node)
		if s.Start != nil {
			sum += in.start(s.Start, path, input, node)
		}
	}
	return sum % modulus
}

// fitsElsewhere reports whether a step is a plain call from a node with room, which therefore has a node to run on.
func (in *interpreter) fitsElsewhere(s Step, node int) bool {
	w := s.Start
	isPlainCall := w != nil && w.Kind == Call && w.Via != Key && w.Elements == 0 && w.Node == 0 && len(w.Steps) == 0
	return isPlainCall && node != anyNode && !slices.Contains(in.full, anyNode) && !slices.Contains(in.full, node)
}

func (in *interpreter) start(w *Work, at Path, parentInput, node int) (sum int) {
	switch {
	case w.Kind == Driver && w.Node > 0:
		node = w.Node - 1
	case w.Kind != Driver && w.Kind != Thread:
		node = anyNode
	}
	full := in.full
	starts, succeeds := w.attempts()
	for c := range w.copies() {
		number, plan := (parentInput*7+c+1)%modulus, planned{work: w, leastStarts: 1, mostStarts: 1}
		for stage := range w.stages() {
			path := at.copy(c, stage)
			in.copies[path] = plan
			number = (number*31 + in.run(w.Steps, path, number, node)) % modulus
		}
		plan.outcome = strconv.Itoa(number)
		switch {
		case w.Cancelled:
			plan.leastStarts, plan.outcome = 0, cancelled
		case c == 0 && w.Failures > 0:
			plan.leastStarts, plan.mostStarts = starts, starts
			if !succeeds {
				plan.outcome = failed
			}
		case w.Kind == Instance && w.Exits && !succeeds: // The instance has ended with its first method.
			plan.leastStarts, plan.mostStarts, plan.outcome = 0, 0, failed
		}
		in.copies[at.copy(c, w.MoreStages)] = plan
		// A fault can use up a retry, so the parent's result does not depend on work that is planned to fail.
		if !w.Cancelled && w.Failures == 0 {
			sum = (sum + number) % modulus
		}
	}
	// Work returns its result while it holds its data, and releases that unless it stays.
	in.refusable[at] = in.refusable[at] || len(in.full) > len(full)
	if w.Stays == Returns {
		in.full = full
	}
	return sum
}

// attempts returns how often the first copy starts, and whether its last attempt succeeds.
func (w *Work) attempts() (starts int, succeeds bool) {
	retries := w.Retries
	if w.Kind == Instance && !w.Exits {
		retries = 0 // A method that raises is not repeated.
	}
	return 1 + min(w.Failures, retries), w.Failures <= retries
}
