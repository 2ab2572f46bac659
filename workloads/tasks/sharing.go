package tasks

import (
	"slices"
	"strings"
)

// Crashes of workers that run several attempts at once. Nobody knows which attempt caused such a crash, so none is
// charged. Instead the invocations run in ever smaller sets, until the cause crashes a worker alone.

const (
	// sharedLoss begins the Error of an attempt that was lost together with others. It is stored, and unlike a new
	// field it survives a master of 0.2.0.
	sharedLoss = "lost with the other attempts of its worker: "

	isolationFactor = 8 // by which each further crash divides the attempts of a worker
)

// LossReason returns the Ending.Reason for an attempt whose worker died while it ran so many attempts at once.
func LossReason(cause string, attempts int) string {
	if attempts > 1 {
		return sharedLoss + cause
	}
	return cause
}

func (a *Attempt) lostWithOthers() bool {
	return a.Outcome == Lost && a.StopRequested == 0 && strings.HasPrefix(a.Error, sharedLoss)
}

// WorkerLimit returns how many attempts may run in the worker of this invocation, including its own.
// The first shared crash does not lower the limit, because its usual cause is the loss of a node.
func (v *Invocation) WorkerLimit(p *Policy) int {
	ended := v.Attempts[min(v.RetryBase, len(v.Attempts)):]
	if v.State == Running && v.Last().Wakes == 0 {
		ended = ended[:len(ended)-1]
	}
	limit := p.WorkerConcurrency
	for i, a := range slices.Backward(ended) {
		if a.Outcome != Lost {
			break
		}
		if !a.lostWithOthers() {
			return 1
		}
		if i < len(ended)-1 {
			limit /= isolationFactor
		}
	}
	return max(1, limit)
}

func (p *Policy) checkWorkerConcurrency() error {
	if p.WorkerConcurrency > 1 && p.Crashes == 0 {
		return Invalid("worker_concurrency needs crashes of at least 1, because a crash repeats all attempts of a worker")
	}
	return CheckRange("worker_concurrency", p.WorkerConcurrency, 0, MaxConcurrency)
}
