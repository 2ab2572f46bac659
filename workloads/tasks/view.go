package tasks

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// ViewOf describes an invocation. waitReason explains why the ready invocations of its queue are waiting.
func ViewOf(f *Function, v *Invocation, waitReason string, now Time) View {
	v = v.Clone()
	if v.Call == "" && json.Valid(v.Input) {
		v.Call = Preview(string(v.Input))
	}
	if output := v.Last().Output; v.Result == "" && v.State == Succeeded && json.Valid(output) {
		v.Result = Preview(string(output))
	}
	v.Input = nil
	for i := range v.Attempts {
		v.Attempts[i].Output = nil
	}
	view := View{Project: f.Project, Version: f.Version, Function: f.Name, Reason: v.reason(&f.Policy, waitReason) + v.clockWarning(now), Invocation: v}
	if !v.Caller.IsZero() {
		view.Trace = v.Caller.TraceID.String()
	}
	return view
}

func (v *Invocation) reason(p *Policy, waitReason string) string {
	a, n := v.Last(), len(v.Attempts)
	failure, _, _ := strings.Cut(a.Error, "\n")
	at := func(t Time) string { return t.Time().Format(time.RFC3339) }
	switch {
	case v.Ready():
		return waitReason
	case v.Paused && v.State == Waiting:
		return "it is paused until `yr tasks resume`"
	case v.Admission == Held:
		return fmt.Sprintf("it waits for its turn in group %q", v.Group)
	case v.Asleep():
		return v.sleepReason()
	case v.Admission == Admitted:
		return fmt.Sprintf("the rate of group %q lets it begin at %s", v.Group, at(v.NotBefore))
	case v.State == Waiting && n == 0:
		return "it is delayed until " + at(v.NotBefore)
	case v.State == Waiting && v.Undoing != "":
		return fmt.Sprintf("its undo steps are tried again at %s, after: %s", at(v.NotBefore), failure)
	case v.State == Waiting:
		return fmt.Sprintf("attempt %d follows at %s, after: %s", n+1, at(v.NotBefore), failure)
	case v.State == Running && a.StopRequested != 0:
		return fmt.Sprintf("attempt %d was told to stop (%s), and is killed at %s", n, a.StopReason, at(a.StopRequested.Add(p.Grace)))
	case v.State == Running && a.Undo:
		return fmt.Sprintf("attempt %d undoes its steps in instance %s", n, a.Worker)
	case v.State == Running:
		return fmt.Sprintf("attempt %d runs in instance %s", n, a.Worker)
	case v.State == Failed:
		failure, _, _ = strings.Cut(v.LastRun().Error, "\n")
		return failure
	}
	return "it ended at " + at(v.Ended)
}

// clockWarning points out a wait that began in the future. The wait is not adjusted, because the current clock may be the wrong one, and
// the wait would then end too early.
func (v *Invocation) clockWarning(now Time) string {
	began := cmp.Or(v.Last().Ended, v.Created)
	if v.State != Waiting || v.NotBefore == 0 || v.NotBefore == never || began.Since(now) <= clockTolerance {
		return ""
	}
	return fmt.Sprintf("; a clock is or was wrong, because this wait began at %s, which is in the future. If the clock is right now, cancel the task and start it again",
		began.Time().Format(time.RFC3339))
}

func (v *Invocation) sleepReason() string {
	var ends []string
	for _, name := range v.Events {
		ends = append(ends, fmt.Sprintf("event %q is sent", name))
	}
	if v.Missing > 0 {
		ends = append(ends, fmt.Sprintf("%d of the tasks that it waits for have ended", v.Missing))
	}
	if v.NotBefore != never {
		ends = append(ends, v.NotBefore.Time().Format(time.RFC3339))
	}
	return "it sleeps until " + strings.Join(ends, ", or until ")
}

// Explain summarizes an attempt in one line.
func (a *Attempt) Explain() string {
	text := "began " + a.Created.Time().Format(time.RFC3339)
	if a.Wakes > 0 {
		text = "woke " + a.Created.Time().Format(time.RFC3339)
	}
	if a.Undo {
		text += " to undo steps"
	}
	if a.Worker != "" {
		text += " in instance " + a.Worker
	}
	if a.Ended != 0 {
		text += fmt.Sprintf(", %s after %.3f s", a.Outcome, a.Ended.Since(a.Created))
	}
	return text
}
