package tasks

// An attempt that waits for a time, an event or other tasks gives its worker up. It stays the same attempt.

// never is the NotBefore of a sleep that no time ends: the year 9999.
const never Time = 253_400_000_000_000_000

// Sleep says what an attempt waits for. Whichever comes first wakes it.
type Sleep struct {
	Seconds Seconds `json:"seconds"` // 0: no time
	Events  []Event `json:"events"`
	Tasks   [][]ID  `json:"tasks"`  // the end of all in one of these lists
	Logged  int64   `json:"logged"` // bytes that it has printed since it woke
}

// Event names the nth event of a name that was sent to an invocation, from 0.
type Event struct {
	Name   string `json:"name"`
	Number int    `json:"number"`
}

// PendingEvent is an event that no wait has taken.
type PendingEvent struct {
	Event
	At      Time   `json:"at"`    // when it was sent
	Preview string `json:"shown"` // its value, for people
}

// Restart ends a round: the attempt runs again from the top, with this input and an empty journal.
type Restart struct {
	Input  []byte `json:"input"`
	Call   string `json:"call"`   // the input, for people
	Logged int64  `json:"logged"` // as of a Sleep
}

// Restart takes the running attempt from its worker, and makes it ready for its next round.
func (v *Invocation) Restart(r *Restart, now Time) {
	v.Sleep(&Sleep{Logged: r.Logged}, 0, now)
	v.Wake()
	v.Input, v.Call, v.Round, v.CanUndo = r.Input, Preview(r.Call), v.Round+1, false
}

// Asleep reports whether its attempt is to go on in some worker.
func (v *Invocation) Asleep() bool { return v.State == Waiting && v.Last().Outcome == Asleep }

// Sleep takes the running attempt from its worker, until Wake or until so many tasks have ended.
// An order to stop has come too late for that worker; the next one gets it.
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

// Wake makes a sleeping one ready. It may be woken for nothing, and then sleeps again.
func (v *Invocation) Wake() {
	if v.Asleep() {
		v.NotBefore, v.Missing, v.Events = 0, 0, nil
	}
}

// DependencyEnded notes the end of a task that it may wait for.
func (v *Invocation) DependencyEnded() {
	if v.Missing == 1 {
		v.Wake()
	}
	v.Missing = max(0, v.Missing-1)
}

// Abandon lets a sleeping one be cancelled without a chance to tidy up.
func (v *Invocation) Abandon() {
	if v.Asleep() {
		v.Last().Outcome = Stopped
	}
}
