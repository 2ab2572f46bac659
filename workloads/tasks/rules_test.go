package tasks

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"yr/pkg/telemetry/tracectx"
)

// scenario applies named events to an invocation.
type scenario struct {
	Invocation
	p   Policy
	now Time
}

func begin(p Policy) *scenario {
	s := &scenario{p: p, now: 1e15}
	s.ID = NewID(1, s.now, 7)
	s.Begin(&p, s.now)
	return s
}

func (s *scenario) apply(event string) {
	passed, err := time.ParseDuration(event)
	switch {
	case err == nil:
		s.now = s.now.Add(passed.Seconds())
	case event == "cancel":
		s.Cancel(s.now)
	case event == "retry":
		_ = s.Retry(&s.p, s.now)
	case event == "hand":
		if s.Ready() {
			s.Assign(&s.p, "worker", s.now)
		}
	case event == "wake":
		s.Wake()
	case s.State != Running:
	case event == "sleep":
		s.Sleep(&Sleep{Seconds: 60}, 0, s.now)
	case event == "back":
		s.Unassign()
	default:
		s.End(&s.p, State(event), "why", s.now)
	}
	s.Advance(&s.p, s.now)
}

func TestInvocationTransitions(t *testing.T) {
	for name, row := range map[string]struct {
		p        Policy
		events   string
		state    State
		attempts int
	}{
		"a failure is final without retries":   {Policy{Crashes: 9}, "hand failed hand", Failed, 1},
		"a retry waits for its pause":          {Policy{Retries: 2, Backoff: 2, MaxBackoff: 9}, "hand failed 2s hand failed 3s hand", Waiting, 2},
		"a pause has its bound":                {Policy{Retries: 2, Backoff: 2, MaxBackoff: 3}, "hand failed 2s hand failed 3s hand", Running, 3},
		"a crash costs no retry, no pause":     {Policy{Crashes: 1, Backoff: 9}, "hand lost hand succeeded", Succeeded, 2},
		"crashes have their bound":             {Policy{Crashes: 1, Retries: 9}, "hand lost hand lost", Failed, 2},
		"crashes may count as failures":        {Policy{Retries: 1, CrashesFail: true}, "hand lost hand failed", Failed, 2},
		"what comes back was no attempt":       {Policy{}, "hand back hand failed", Failed, 1},
		"cancelled while it waits":             {Policy{}, "cancel hand", Cancelled, 0},
		"cancelled, it runs until it ends":     {Policy{}, "hand cancel", Running, 1},
		"a success beats a cancellation":       {Policy{}, "hand cancel succeeded", Succeeded, 1},
		"cancelled, it is not retried":         {Policy{Retries: 9}, "hand cancel failed hand", Cancelled, 1},
		"a timeout is of each attempt":         {Policy{Retries: 1, Timeout: 5}, "1h hand 5s stopped hand 5s lost", TimedOut, 2},
		"a lifetime includes waiting":          {Policy{Lifetime: 5}, "5s hand", TimedOut, 0},
		"a lifetime includes retries":          {Policy{Retries: 9, Lifetime: 5}, "hand 5s stopped hand", TimedOut, 1},
		"a retry by hand has all again":        {Policy{Retries: 1, Lifetime: 5}, "hand failed cancel 1h retry hand failed hand", Running, 3},
		"a success is not retried":             {Policy{}, "hand succeeded retry", Succeeded, 1},
		"a sleep lasts":                        {Policy{}, "hand sleep 59s hand", Waiting, 1},
		"a sleep costs no attempt or time":     {Policy{Timeout: 5}, "hand sleep 1m hand sleep wake hand 4s succeeded", Succeeded, 1},
		"what comes back woken is woken again": {Policy{}, "hand sleep wake hand back hand", Running, 1},
		"a lifetime includes sleeps":           {Policy{Lifetime: 5}, "hand sleep 5s", TimedOut, 1},
		"cancelled asleep, it may tidy up":     {Policy{}, "hand sleep cancel hand", Running, 1},
		"cancelled, it cannot fall asleep":     {Policy{}, "hand cancel sleep hand stopped", Cancelled, 1},
		"retries by hand have their bound":     {Policy{}, strings.Repeat("hand failed retry ", MaxAttempts+1), Failed, MaxAttempts},
	} {
		t.Run(name, func(t *testing.T) {
			s := begin(row.p)
			for event := range strings.FieldsSeq(row.events) {
				s.apply(event)
			}
			require.Equal(t, row.state, s.State)
			require.Len(t, s.Attempts, row.attempts)
		})
	}
}

func TestAnEndIsFinalWhateverHappensAndWhateverTheClockSays(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		few := func(name string) int { return rapid.IntRange(0, 3).Draw(t, name) }
		s := begin(Policy{Retries: few("retries"), Crashes: few("crashes"), Backoff: 1, Timeout: Seconds(few("timeout")), Lifetime: Seconds(9 * few("lifetime"))})
		for _, event := range rapid.SliceOfN(rapid.SampledFrom(strings.Fields("hand hand hand failed lost stopped succeeded back sleep wake cancel 2s 2s 1h -1h")), 30, 60).Draw(t, "events") {
			before := s.Clone()
			s.apply(event)
			if before.Ended != 0 {
				before.Cancelled = s.Cancelled
				require.Equal(t, before, &s.Invocation)
			}
			require.LessOrEqual(t, len(s.Attempts), 1+s.p.Retries+s.p.Crashes)
			require.True(t, s.State != Waiting || s.Ready() || s.Due() > s.now, "nothing waits for nothing")
		}
	})
}

func TestEveryFieldIsStored(t *testing.T) {
	v := &Invocation{NewID(1, 3, 1), Failed, []byte("in"), "key", -1, "parent", 1, 2, 3, 4, 5, []Attempt{
		{"worker", 6, 7, 8, 9, TimedOut, 10, 11, Stopped, []byte("out"), "error", 14, 15, true}, {},
	}, 12, 13, true, true, "group", Held, []string{"event"}, 16, true, "call", "result", true, []string{"warning"}, true, 7, 8, true, Failed, true, 77, tracectx.Span{TraceID: tracectx.NewTraceID(), Sampled: true}.Child()}
	packed, err := v.Pack(nil)
	require.NoError(t, err)
	back, err := Unpack(v.ID, packed)
	require.NoError(t, err)
	require.Equal(t, v, back)
}

func TestJitterSpreadsRetryDelays(t *testing.T) {
	p, seen := Policy{Backoff: 10, Jitter: 0.5}, map[int]bool{}
	for n := range uint32(100) {
		seen[int(p.retryDelay(NewID(1, 1, n), 1))] = true
	}
	require.Equal(t, map[int]bool{5: true, 6: true, 7: true, 8: true, 9: true}, seen)
}

func TestAPeriodBelowASecondIsRefused(t *testing.T) {
	for _, bad := range []string{"@every 0s", "@every -5m", "CRON_TZ=UTC @every 999ms"} {
		require.ErrorContains(t, Schedule{Cron: bad}.CheckPeriod("0.6"), "less than a second")
	}
	for _, good := range []string{"", "@every 1s", "@hourly", "* * * * *"} {
		require.NoError(t, Schedule{Cron: good}.CheckPeriod("0.6"))
	}
}

func TestAnOldEditionRoundsAShortPeriodUp(t *testing.T) {
	s, noon := Schedule{Cron: "@every 0s"}, time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	require.NoError(t, s.CheckPeriod("0.5"))
	s, err := s.After(TimeOf(noon))
	require.NoError(t, err)
	require.Equal(t, noon.Add(time.Second), s.Next.Time())
}

func TestTheTwoDayFieldsAreAlternatives(t *testing.T) {
	s := Schedule{Cron: "0 14 10 * mon", Next: TimeOf(time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC))}
	for _, day := range []int{4, 10, 11} { // the 10th is a Sunday
		var err error
		s, err = s.After(s.Next)
		require.NoError(t, err)
		require.Equal(t, day, s.Next.Time().Day())
	}
}

func TestSchedules(t *testing.T) {
	friday := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	s, err := Schedule{Cron: "30 4 * * mon"}.After(TimeOf(friday))
	require.NoError(t, err)
	require.Equal(t, time.Date(2027, 1, 4, 4, 30, 0, 0, time.UTC), s.Next.Time())
	for _, bad := range []string{"TZ=UTC", "* * *", "0 0 30 2 *", "CRON_TZ=Nowhere * * * * *"} {
		_, err := Schedule{Cron: bad}.After(TimeOf(friday))
		require.ErrorContains(t, err, bad)
	}
}

func TestWeekdaySevenIsSunday(t *testing.T) {
	for given, want := range map[string]string{"7": "0", "5-7": "5,6,0", "Fri-7,2": "5,6,0,2", "1-7/2": "1,3,5,0", "*/7": "*/7", "17": "17"} {
		require.Equal(t, "CRON_TZ=UTC 7 7 7 7 "+want, sundayAsZero("CRON_TZ=UTC 7 7 7 7 "+given))
	}
}

func TestUndoCallsComeBeforeABadEnd(t *testing.T) {
	failed := Ending{Outcome: Failed, Reason: "no courier"}
	for name, c := range map[string]struct {
		first    Ending
		undos    []State
		warnings int
	}{
		"after a failure":                  {failed, []State{Lost, Failed, Succeeded}, 0},
		"until they have failed too often": {failed, slices.Repeat([]State{Failed}, MaxUndoFailures), 1},
		"not when yr has stopped the code": {Ending{Outcome: Failed, Reason: "no courier", Halted: true}, nil, 0},
	} {
		t.Run(name, func(t *testing.T) {
			p, v := &Policy{}, &Invocation{State: Waiting, CanUndo: true}
			v.Assign(p, "w", 1)
			v.Finish(p, c.first, 2)
			for _, outcome := range c.undos {
				v.Cancel(3) // does not interrupt them
				v.Advance(p, 3)
				require.True(t, v.Ready())
				v.Assign(p, "w", 3)
				v.End(p, outcome, "no bank", 3)
			}
			require.Equal(t, Failed, v.State)
			require.Equal(t, "no courier", v.LastRun().Error)
			require.Len(t, v.Warnings, c.warnings)
		})
	}
}

func TestInterruptedStepsAreUndoneOnlyOnRequest(t *testing.T) {
	p := &Policy{}
	v := &Invocation{State: Waiting, CanUndo: true, Warnings: make([]string, MaxWarnings)}
	attempt := func(e Ending) {
		v.Assign(p, "w", 1)
		v.Finish(p, e, 2)
	}
	attempt(Ending{Outcome: Failed, Halted: true})
	require.NoError(t, v.Undo(3))
	require.False(t, v.UndoInterrupted, "no warning has named the steps yet")

	attempt(Ending{Outcome: Succeeded, NotUndone: notUndone + " pay 1"})
	require.Contains(t, v.Warnings, notUndone+" pay 1")
	require.NoError(t, v.Undo(3))
	require.True(t, v.UndoInterrupted)

	attempt(Ending{Outcome: Succeeded})
	require.NoError(t, v.Retry(p, 3))
	require.False(t, v.UndoInterrupted, "the request does not hold for the steps of a retry")
}

func TestADailyScheduleRunsOnceOnEveryDayOfTheYear(t *testing.T) {
	for _, zone := range []string{"Europe/Paris", "America/New_York", "Australia/Lord_Howe", "America/Santiago", "Asia/Tokyo"} {
		sequence, err := time.LoadLocation(zone)
		require.NoError(t, err)
		for _, at := range []string{"0 0", "30 1", "0 2", "15 2", "0 3", "30 23"} {
			s := Schedule{Cron: "CRON_TZ=" + zone + " " + at + " * * *", Next: TimeOf(time.Date(2026, 12, 31, 23, 59, 0, 0, sequence))}
			for day := range 365 {
				s, err = s.After(s.Next)
				require.NoError(t, err)
				require.Equal(t, day+1, s.Next.Time().In(sequence).YearDay(), "%s at %v", s.Cron, s.Next.Time())
			}
		}
	}
}
