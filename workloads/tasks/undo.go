package tasks

import (
	"fmt"
	"slices"
	"strings"
)

// Compensation. Before an invocation with undo calls ends without success, further attempts run those calls.

const undoFailed = "UndoFailed:" // begins the warning of an invocation that ended with undo calls left

// Undo reopens an unsuccessful invocation to run its remaining undo calls. It then ends in the same state again.
func (v *Invocation) Undo(now Time) error {
	if v.Ended == 0 || v.State == Succeeded || !v.CanUndo {
		return ErrNoUndo
	}
	if len(v.Attempts) >= MaxAttempts {
		return Invalid("it has had %d attempts; undo its steps by hand", len(v.Attempts))
	}
	isOutdated := func(warning string) bool { return strings.HasPrefix(warning, undoFailed) }
	v.Warnings = slices.DeleteFunc(slices.Clone(v.Warnings), isOutdated)
	v.Ended, v.Deadline, v.RetryBase = 0, 0, len(v.Attempts)
	v.undoOrEnd(v.State, now)
	return nil
}

func (v *Invocation) undoOrEnd(s State, now Time) {
	if !v.CanUndo {
		v.end(s, now)
		return
	}
	v.State, v.Undoing, v.NotBefore, v.Missing, v.Events = Waiting, s, 0, 0, nil
}

func (v *Invocation) endUndoAttempt(p *Policy, now Time) {
	a, tries := v.Last(), 0
	for i := len(v.Attempts) - 1; i >= v.RetryBase && v.Attempts[i].Undo; i-- {
		if !v.Attempts[i].lostWithOthers() || i >= MaxAttempts {
			tries++
		}
	}
	switch {
	case a.Outcome == Succeeded, !v.CanUndo:
		v.CanUndo = false
		v.end(v.Undoing, now)
	case tries >= MaxUndoFailures:
		failure, _, _ := strings.Cut(a.Error, "\n")
		v.Warnings = v.Warnings[:min(len(v.Warnings), MaxWarnings-1)]
		v.Warn(fmt.Sprintf("%s %d attempts failed; `yr tasks undo ID` runs the rest. %s", undoFailed, tries, failure))
		v.end(v.Undoing, now)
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
