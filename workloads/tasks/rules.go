package tasks

import (
	"cmp"
	"hash/crc32"
	"math"
	"slices"
	"strconv"
	"strings"
)

// The rules. Events change a Clone; Advance follows each of them, and draws the consequences.

// Clone returns a copy to change.
func (v *Invocation) Clone() *Invocation {
	c := *v
	c.Attempts = slices.Clone(v.Attempts)
	return &c
}

// Last is the latest attempt, or an empty one.
func (v *Invocation) Last() *Attempt {
	if len(v.Attempts) == 0 {
		return new(Attempt)
	}
	return &v.Attempts[len(v.Attempts)-1]
}

// Ready reports whether it lacks nothing but a worker.
func (v *Invocation) Ready() bool {
	return v.State == Waiting && v.NotBefore == 0 && v.Admission != Held && !v.Paused
}

// Due is when something is to be done about it although nothing happens; 0: never. For attempts see MustStop and MustDie.
func (v *Invocation) Due() Time {
	switch {
	case v.Cancelled != 0 && v.Children, v.Ended != 0 && v.Awaited:
		return 1 // at once, whatever the clock says
	case v.State != Waiting:
		return 0
	case v.NotBefore != 0 && v.Deadline != 0:
		return min(v.NotBefore, v.Deadline)
	}
	return cmp.Or(v.NotBefore, v.Deadline)
}

// Begin makes it wait, with all its retries and its whole lifetime.
func (v *Invocation) Begin(p *Policy, now Time) {
	v.State, v.Ended, v.RetryBase = Waiting, 0, len(v.Attempts)
	if p.Lifetime > 0 {
		v.Deadline = now.Add(p.Lifetime)
	}
}

// Retry begins again what has ended badly.
func (v *Invocation) Retry(p *Policy, now Time) error {
	if v.Ended == 0 || v.State == Succeeded {
		return ErrNoRetry
	}
	if len(v.Attempts) >= MaxAttempts {
		return Invalid("it has had %d attempts; start it anew", len(v.Attempts))
	}
	v.Cancelled = 0
	v.Begin(p, now)
	return nil
}

// Cancel asks for its end, and for that of its children.
func (v *Invocation) Cancel(now Time) { v.Cancelled, v.Paused = cmp.Or(v.Cancelled, now), false }

// Assign adds an attempt, or has a sleeping one go on.
func (v *Invocation) Assign(p *Policy, worker string, now Time) {
	const keptOutput = 4 << 10 // of earlier attempts, which all lie in one record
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

// Unassign removes the running attempt, of which it is known that no code has run. One that was woken is to be woken again.
func (v *Invocation) Unassign() {
	if a := v.Last(); a.Wakes > 0 {
		a.Outcome, a.Ended, a.StopRequested, a.StopReason = Asleep, a.Created, 0, ""
	} else {
		v.Attempts = v.Attempts[:len(v.Attempts)-1]
	}
	v.State = Waiting
}

// Start notes that the code of an attempt is about to run.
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

// Report notes what one of its attempts says: progress, or with an outcome its last word. Without an output the earlier one stays.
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

// End notes that nothing of the running attempt is left. outcome and why count if it has not said its own.
func (v *Invocation) End(p *Policy, outcome State, reason string, now Time) {
	v.Finish(p, Ending{Outcome: outcome, Reason: reason}, now)
}

// Ending is what a worker knows of the end of an attempt.
type Ending struct {
	Outcome State
	Reason  string
	Final   bool // no retry follows
	Halted  bool // yr has stopped the code, which may be repaired, so nothing is undone
}

// Finish is End with all that a worker can say.
func (v *Invocation) Finish(p *Policy, e Ending, now Time) {
	a := v.Last()
	if a.Ended = now; a.Outcome == "" {
		a.Outcome, a.Error = e.Outcome, truncateError(e.Reason)
	}
	failed, lost := v.countFailures(p)
	switch exhausted := e.Final || failed > p.Retries || lost > p.Crashes; {
	case a.Undo:
		v.endUndoAttempt(p, now)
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
		if v.Attempts[i].crashed(p) {
			lost++
		} else {
			failed++
		}
	}
	return failed, lost
}

// retryDelay is the time after so many failures. Its chance comes from the ID.
func (p *Policy) retryDelay(id ID, failures int) Seconds {
	random := float64(crc32.ChecksumIEEE([]byte(strconv.Itoa(failures)+string(id)))) / math.MaxUint32
	return min(math.Ldexp(p.Backoff, failures-1), max(p.MaxBackoff, p.Backoff)) * (1 - p.Jitter*random)
}

func (v *Invocation) end(s State, now Time) {
	v.State, v.Ended, v.NotBefore, v.Missing, v.Events, v.Undoing, v.Paused = s, now, 0, 0, nil, "", false
}

// Advance does what cancellation and the time ask for.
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

// MustStop says why it may not go on, unless it has ended or been told so. One that sleeps is told of a cancellation when it runs, so that it can tidy up.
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

// MustKill reports whether the running attempt has had its grace.
func (v *Invocation) MustKill(p *Policy, now Time) bool {
	return v.State == Running && v.Last().StopRequested != 0 && now >= v.Last().StopRequested.Add(p.Grace)
}
