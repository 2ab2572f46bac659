package tasks

import (
	"cmp"
	"hash/crc32"
	"math"
	"slices"
	"strconv"
	"strings"
)

// The state transitions of an invocation. The caller applies an event to a Clone, and then calls Advance.

// Clone returns a copy that the caller may modify.
func (v *Invocation) Clone() *Invocation {
	c := *v
	c.Attempts = slices.Clone(v.Attempts)
	return &c
}

// Last returns the latest attempt, or an empty attempt if there is none.
func (v *Invocation) Last() *Attempt {
	if len(v.Attempts) == 0 {
		return new(Attempt)
	}
	return &v.Attempts[len(v.Attempts)-1]
}

// Ready reports whether the invocation is only waiting for a worker.
func (v *Invocation) Ready() bool {
	return v.State == Waiting && v.NotBefore == 0 && v.Admission != Held && !v.Paused
}

// Due returns when the invocation's timer must fire, or 0 if it needs none. For running attempts, see MustStop and MustKill.
func (v *Invocation) Due() Time {
	switch {
	case v.Cancelled != 0 && v.Children, v.Ended != 0 && v.Awaited:
		return 1 // immediately, regardless of the clock
	case v.State != Waiting:
		return 0
	case v.NotBefore != 0 && v.Deadline != 0:
		return min(v.NotBefore, v.Deadline)
	}
	return cmp.Or(v.NotBefore, v.Deadline)
}

// Begin makes the invocation Waiting, with a full retry budget and lifetime.
func (v *Invocation) Begin(p *Policy, now Time) {
	v.State, v.Ended, v.RetryBase = Waiting, 0, len(v.Attempts)
	if p.Lifetime > 0 {
		v.Deadline = now.Add(p.Lifetime)
	}
}

// Retry restarts an invocation that ended without success.
func (v *Invocation) Retry(p *Policy, now Time) error {
	if v.Ended == 0 || v.State == Succeeded {
		return ErrNoRetry
	}
	if len(v.Attempts) >= MaxAttempts {
		return Invalid("it has had %d attempts; start it anew", len(v.Attempts))
	}
	v.Cancelled, v.UndoInterrupted = 0, false
	v.dropWarnings(notUndone)
	v.reopenUnhandledEvents()
	v.Begin(p, now)
	return nil
}

// Cancel requests the cancellation of the invocation and its children.
func (v *Invocation) Cancel(now Time) { v.Cancelled, v.Paused = cmp.Or(v.Cancelled, now), false }

// Assign starts a new attempt on a worker, or resumes the sleeping attempt there.
func (v *Invocation) Assign(p *Policy, worker string, now Time) {
	const keptOutput = 4 << 10 // limits the output of earlier attempts, which all share one record
	a := Attempt{Worker: worker, Created: now, Undo: v.Undoing != ""}
	if last := v.Last(); v.Asleep() {
		a.Output, a.Wakes, a.Logged = last.Output, last.Wakes+1, last.Logged
		v.Attempts = v.Attempts[:len(v.Attempts)-1]
	} else if len(last.Output) > keptOutput {
		last.Output = nil
	}
	if !p.ReportsStart && worker != "" {
		a.Started = now
	}
	v.State, v.Attempts = Running, append(v.Attempts, a)
}

// Unassign reverts Assign. The caller must know that no code has run. A resumed attempt will be resumed again.
func (v *Invocation) Unassign() {
	if a := v.Last(); a.Wakes > 0 {
		a.Outcome, a.Ended, a.StopRequested, a.StopReason = Asleep, a.Created, 0, ""
	} else {
		v.Attempts = v.Attempts[:len(v.Attempts)-1]
	}
	v.State = Waiting
}

// Start records that the attempt's code is about to run.
func (a *Attempt) Start(now Time) error {
	switch {
	case a.Started != 0:
		return ErrStarted
	case a.Ended != 0:
		return ErrAttemptEnded
	}
	a.Started = now
	return nil
}

// Report records an attempt's progress or, if outcome is set, its result. An empty output keeps the previous output.
func (v *Invocation) Report(a *Attempt, outcome State, output []byte, failure string, now Time) error {
	switch {
	case a.Started == 0:
		return ErrNotStarted
	case a.Finished != 0:
		return ErrFinished
	case a.Ended != 0:
		return ErrAttemptEnded
	}
	if len(output) > 0 {
		a.Output = output
		v.Outputs++
	}
	if outcome == "" {
		a.Updated = now
	} else {
		a.Outcome, a.Error, a.Finished = outcome, truncateError(failure), now
	}
	return nil
}

// End records that the running attempt has stopped completely. outcome and reason apply only if the attempt has not reported its own.
func (v *Invocation) End(p *Policy, outcome State, reason string, now Time) {
	v.Finish(p, Ending{Outcome: outcome, Reason: reason}, now)
}

// Ending describes how an attempt ended.
type Ending struct {
	Outcome State
	Reason  string
	Final   bool // do not retry
	Halted  bool // yr stopped the code, and the task may be repaired, so undo calls are skipped

	NotUndone string // the warning of an undo attempt that has left interrupted steps
}

// Finish is like End, but takes all details of the ending.
func (v *Invocation) Finish(p *Policy, e Ending, now Time) {
	a := v.Last()
	a.Ended = now
	if a.Outcome == "" {
		a.Outcome, a.Error = e.Outcome, truncateError(e.Reason)
	}
	failed, lost := v.countFailures(p)
	switch exhausted := e.Final || failed > p.Retries || lost > p.Crashes; {
	case a.Undo:
		v.endUndoAttempt(p, e, now)
	case a.Outcome == Succeeded:
		v.end(Succeeded, now)
	case a.Outcome == Stopped && a.StopReason != TimedOut, a.StopReason == Cancelled:
		v.undoOrEnd(Cancelled, now)
	case exhausted && e.Halted:
		v.end(Failed, now)
	case exhausted:
		v.undoOrEnd(cmp.Or(a.StopReason, Failed), now)
	case a.crashed(p):
		v.State = Waiting
	default:
		v.State, v.NotBefore = Waiting, now.Add(p.retryDelay(v.ID, failed))
	}
}

func truncateError(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), MaxError)], "?")
}

func (a *Attempt) crashed(p *Policy) bool {
	return a.Outcome == Lost && a.StopRequested == 0 && !p.CrashesFail
}

func (v *Invocation) countFailures(p *Policy) (failed, lost int) {
	for i := v.RetryBase; i < len(v.Attempts); i++ {
		if v.Attempts[i].lostWithOthers() && i < MaxAttempts {
			continue
		}
		if v.Attempts[i].crashed(p) {
			lost++
		} else {
			failed++
		}
	}
	return failed, lost
}

// retryDelay returns the backoff after a number of failures. The jitter is derived from the ID, so the result is deterministic.
func (p *Policy) retryDelay(id ID, failures int) Seconds {
	random := float64(crc32.ChecksumIEEE([]byte(strconv.Itoa(failures)+string(id)))) / math.MaxUint32
	return min(math.Ldexp(p.Backoff, failures-1), max(p.MaxBackoff, p.Backoff)) * (1 - p.Jitter*random)
}

func (v *Invocation) end(s State, now Time) {
	v.State, v.Ended, v.NotBefore, v.Missing, v.Events, v.Undoing, v.Paused = s, now, 0, 0, nil, "", false
}

// Advance applies the effects of cancellation and of the current time.
func (v *Invocation) Advance(p *Policy, now Time) {
	switch reason := v.MustStop(p, now); {
	case reason != "" && v.State == Running:
		v.Last().StopRequested, v.Last().StopReason = now, reason
	case reason != "":
		v.undoOrEnd(reason, now)
	case v.NotBefore <= now, v.Cancelled != 0 && v.Asleep():
		v.NotBefore = 0
		v.Wake()
	}
}

// MustStop returns the reason to stop the invocation. The result is empty if there is none, or a stop was already requested. A sleeping
// invocation is woken before it is canceled, so that it can clean up.
func (v *Invocation) MustStop(p *Policy, now Time) State {
	switch running := v.State == Running; {
	case v.Ended != 0, running && v.Last().StopRequested != 0:
		return ""
	case v.Undoing != "" && !v.CanUndo: // its project is being deleted
		return v.Undoing
	case v.Cancelled != 0 && !v.Asleep() && v.Undoing == "":
		return Cancelled
	case v.Deadline != 0 && now >= v.Deadline && v.Undoing == "", running && p.Timeout > 0 && now >= v.Last().Created.Add(p.Timeout):
		return TimedOut
	}
	return ""
}

// MustKill reports whether the running attempt has exceeded its grace period.
func (v *Invocation) MustKill(p *Policy, now Time) bool {
	return v.State == Running && v.Last().StopRequested != 0 && now >= v.Last().StopRequested.Add(p.Grace)
}
