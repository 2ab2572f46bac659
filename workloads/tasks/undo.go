package tasks

import (
	"fmt"
	"slices"
	"strings"
)

// Compensation. Before an invocation with undo calls ends without success, further attempts run those calls.

// The beginnings of the warnings of an invocation that ended with undo calls left.
const (
	undoFailed = "UndoFailed:"
	notUndone  = "NotUndone: the task ended without undoing" // the worker writes this warning
)

// Undo reopens an unsuccessful invocation to run its remaining undo calls. It then ends in the same state again.
// Interrupted steps that a worker has left are undone only when nothing else is left, so that a request to repeat
// failed calls cannot reverse an effect that never happened.
func (v *Invocation) Undo(now Time) error {
	if v.Ended == 0 || v.State == Succeeded || !v.CanUndo {
		return ErrNoUndo
	}
	if len(v.Attempts) >= MaxAttempts {
		return Invalid("it has had %d attempts; undo its steps by hand", len(v.Attempts))
	}
	if last := v.Last(); last.Undo && last.Outcome == Succeeded {
		v.UndoInterrupted = true
	}
	v.dropWarnings(undoFailed)
	v.dropWarnings(notUndone)
	v.Ended, v.Deadline, v.RetryBase = 0, 0, len(v.Attempts)
	v.undoOrEnd(v.State, now)
	return nil
}

func (v *Invocation) dropWarnings(prefix string) {
	isOutdated := func(warning string) bool { return strings.HasPrefix(warning, prefix) }
	v.Warnings = slices.DeleteFunc(slices.Clone(v.Warnings), isOutdated)
}

// endWithUndoLeft ends the invocation with a warning, which replaces the last one if the list is full.
func (v *Invocation) endWithUndoLeft(warning string, now Time) {
	v.Warnings = v.Warnings[:min(len(v.Warnings), MaxWarnings-1)]
	v.Warn(warning)
	v.end(v.Undoing, now)
}

func (v *Invocation) undoOrEnd(s State, now Time) {
	if !v.CanUndo {
		v.end(s, now)
		return
	}
	v.State, v.Undoing, v.NotBefore, v.Missing, v.Events = Waiting, s, 0, 0, nil
}

func (v *Invocation) endUndoAttempt(p *Policy, e Ending, now Time) {
	a, tries := v.Last(), 0
	for i := len(v.Attempts) - 1; i >= v.RetryBase && v.Attempts[i].Undo; i-- {
		if !v.Attempts[i].lostWithOthers() || i >= MaxAttempts {
			tries++
		}
	}
	switch {
	case a.Outcome == Succeeded && e.NotUndone != "":
		v.dropWarnings(notUndone)
		v.endWithUndoLeft(e.NotUndone, now)
	case a.Outcome == Succeeded, !v.CanUndo:
		v.CanUndo = false
		v.end(v.Undoing, now)
	case tries >= MaxUndoFailures:
		failure, _, _ := strings.Cut(a.Error, "\n")
		warning := fmt.Sprintf("%s %d attempts failed; `yr tasks undo ID` runs the rest. %s", undoFailed, tries, failure)
		v.endWithUndoLeft(warning, now)
	default:
		v.State, v.NotBefore = Waiting, now.Add(p.retryDelay(v.ID, tries))
	}
}

// LastRun returns the latest attempt that ran the function rather than undo calls, or an empty attempt.
func (v *Invocation) LastRun() *Attempt {
	for i := range slices.Backward(v.Attempts) {
		if !v.Attempts[i].Undo {
			return &v.Attempts[i]
		}
	}
	return new(Attempt)
}
