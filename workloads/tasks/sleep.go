package tasks

// An attempt that waits for a time, an event or other tasks gives up its worker, and later resumes as the same attempt.

// never is the NotBefore of a sleep without a timeout. It is in the year 9999.
const never Time = 253_400_000_000_000_000

// Sleep lists the conditions that an attempt waits for. Any of them wakes the attempt.
type Sleep struct {
	Seconds Seconds `json:"seconds"` // 0 means no timeout
	Events  []Event `json:"events"`
	Tasks   [][]ID  `json:"tasks"`  // wake when all tasks in any one list have ended
	Logged  int64   `json:"logged"` // bytes printed since the attempt last woke
}

// Event identifies an event by its name and its index, from 0, among the invocation's events of that name.
type Event struct {
	Name   string `json:"name"`
	Number int    `json:"number"`
}

// PendingEvent is an event that no wait has consumed.
type PendingEvent struct {
	Event
	At      Time   `json:"at"`    // when it was sent
	Preview string `json:"shown"` // the value in readable form
}

// Restart ends a round: the attempt runs again from the top, with this input and an empty journal.
type Restart struct {
	Input  []byte `json:"input"`
	Call   string `json:"call"`   // Input in readable form
	Logged int64  `json:"logged"` // see Sleep.Logged
}

// Restart takes the running attempt off its worker, and makes it ready for its next round.
func (v *Invocation) Restart(r *Restart, now Time) {
	v.Sleep(&Sleep{Logged: r.Logged}, 0, now)
	v.Wake()
	v.Input, v.Call, v.Round, v.CanUndo = r.Input, Preview(r.Call), v.Round+1, false
}

// Asleep reports whether the last attempt is suspended, and has yet to resume on a worker.
func (v *Invocation) Asleep() bool { return v.State == Waiting && v.Last().Outcome == Asleep }

// Sleep suspends the running attempt until Wake is called or missing tasks have ended. A pending stop request is cleared, and Advance
// repeats it for the next worker.
func (v *Invocation) Sleep(s *Sleep, missing int, now Time) {
	a := v.Last()
	a.Outcome, a.Ended, a.StopRequested, a.StopReason, a.Logged = Asleep, now, 0, "", a.Logged+s.Logged
	v.State, v.NotBefore, v.Missing, v.Events = Waiting, never, missing, nil
	if s.Seconds > 0 {
		v.NotBefore = now.Add(min(s.Seconds, MaxSeconds))
	}
	for _, e := range s.Events {
		v.Events = append(v.Events, e.Name)
	}
}

// Wake makes a sleeping invocation ready. After a spurious wakeup, the attempt sleeps again.
func (v *Invocation) Wake() {
	if v.Asleep() {
		v.NotBefore, v.Missing, v.Events = 0, 0, nil
	}
}

// DependencyEnded records the end of a task that the invocation may be waiting for.
func (v *Invocation) DependencyEnded() {
	if v.Missing == 1 {
		v.Wake()
	}
	v.Missing = max(0, v.Missing-1)
}

// Abandon lets a sleeping invocation be canceled without waking it to clean up.
func (v *Invocation) Abandon() {
	if v.Asleep() {
		v.Last().Outcome = Stopped
	}
}
