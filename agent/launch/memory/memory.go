// Package memory measures what workers use, and chooses the worker to kill when the node is low on memory.
package memory

import (
	"fmt"
	"time"
)

// MB is the unit of reservations.
const MB = 1 << 20

const (
	// fillRate is the assumed maximum rate of allocation, in bytes a second.
	fillRate = 4 << 30
	// The bounds of the time between two checks.
	soonest, latest = 10 * time.Millisecond, 2 * time.Second
	// A node whose free memory has not fallen for calmAfter is checked at most once per calmPause, however full it is.
	calmAfter, calmPause = 2 * time.Second, 100 * time.Millisecond
)

// Node is the memory of the machine or of a cgroup, whichever is closest to its floor. In bytes.
type Node struct {
	Free, Total uint64
	Floor       uint64 // memory is low if Free is below this
}

// Short reports whether the kernel is about to end a process.
func (n Node) Short() bool { return n.Free < n.Floor }

// Pace computes the interval between checks. The zero value is ready.
type Pace struct {
	free uint64        // the most since it last fell
	calm time.Duration // since then
}

// Next records a sample, and returns the time within which memory cannot become low.
func (p *Pace) Next(n Node) time.Duration {
	if n.Free+MB < p.free {
		p.free, p.calm = n.Free, 0
	}
	seconds := (float64(n.Free) - float64(n.Floor)) / fillRate
	pause := max(soonest, time.Duration(min(seconds, latest.Seconds())*float64(time.Second)))
	if p.calm >= calmAfter {
		pause = max(pause, calmPause)
	}
	p.free, p.calm = max(p.free, n.Free), p.calm+pause
	return pause
}

// Worker is a worker's memory use and reservation, in bytes.
type Worker struct {
	PID            int
	Used, Reserved uint64 // Reserved is 0 if that is not known
}

// Over returns the bytes by which the worker exceeds its reservation.
func (w Worker) Over() uint64 {
	if w.Reserved == 0 || w.Used < w.Reserved {
		return 0
	}
	return w.Used - w.Reserved
}

// Choose returns the worker to kill if memory is low: the worker furthest over its reservation.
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

// Why returns the error message for the callers of the chosen worker.
func Why(n Node, w Worker) string {
	return fmt.Sprintf("out of memory: its node had %d of %d MB left, and it used %d MB with %d MB reserved; reserve more memory for it, or use less",
		n.Free/MB, n.Total/MB, w.Used/MB, w.Reserved/MB)
}
