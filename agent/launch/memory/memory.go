// Package memory measures what workers use, and chooses the one that ends when their node runs short.
package memory

import (
	"fmt"
	"time"
)

// MB is the unit of reservations.
const MB = 1 << 20

const (
	// fillRate is how fast programs are taken to fill memory at most, in bytes a second.
	fillRate = 4 << 30
	// The bounds of the time between two looks at a node.
	soonest, latest = 10 * time.Millisecond, 2 * time.Second
)

// Node is the memory of the machine or of a cgroup, whichever is nearest to being short. In bytes.
type Node struct {
	Free, Total uint64
	Floor       uint64 // with less free than this it is short
}

// Short reports whether the kernel is about to end a process.
func (n Node) Short() bool { return n.Free < n.Floor }

// Safe is for how long the node cannot become short.
func (n Node) Safe() time.Duration {
	seconds := (float64(n.Free) - float64(n.Floor)) / fillRate
	return max(soonest, time.Duration(min(seconds, latest.Seconds())*float64(time.Second)))
}

// Worker is what one uses and what was reserved for it, in bytes.
type Worker struct {
	PID            int
	Used, Reserved uint64 // Reserved is 0 if that is not known
}

// Over is by how much it exceeds its reservation.
func (w Worker) Over() uint64 {
	if w.Reserved == 0 || w.Used < w.Reserved {
		return 0
	}
	return w.Used - w.Reserved
}

// Choose returns the worker that is to end: on a node that is short, the one furthest over its reservation.
func Choose(n Node, workers []Worker) (chosen Worker, ok bool) {
	if !n.Short() {
		return chosen, false
	}
	for _, w := range workers {
		if w.Over() > chosen.Over() {
			chosen, ok = w, true
		}
	}
	return chosen, ok
}

// Why is what the callers of the chosen worker are told.
func Why(n Node, w Worker) string {
	return fmt.Sprintf("out of memory: its node had %d of %d MB left, and it used %d MB with %d MB reserved; reserve more memory for it, or use less",
		n.Free/MB, n.Total/MB, w.Used/MB, w.Reserved/MB)
}
