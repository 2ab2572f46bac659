package tasks

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // minimal images have no zone files
	"unicode/utf8"

	"github.com/robfig/cron/v3"

	"yr/pkg/edition"
)

// Schedule starts a function at the times of a cron expression.
type Schedule struct {
	Cron  string `json:"cron"`
	Queue Queue  `json:"queue"`
	Next  Time   `json:"next"`
	Last  ID     `json:"last,omitempty"` // the most recent invocation

	Paused    bool   `json:"paused,omitempty"`
	Input     []byte `json:"input,omitempty"`
	Arguments string `json:"arguments,omitempty"` // Input in readable form
	// Overlap says whether a run starts while the last one is open. If it is nil, Policy.NoOverlap decides.
	Overlap *bool `json:"overlap,omitempty"`
}

// ScheduleView describes a schedule for display.
type ScheduleView struct {
	Project   string `json:"project"`
	Name      string `json:"name"`
	Function  string `json:"function"`
	Cron      string `json:"cron"`
	Arguments string `json:"arguments,omitempty"`
	Paused    bool   `json:"paused"`
	Next      Time   `json:"next,omitempty"` // not set during a pause
	Last      ID     `json:"last,omitempty"` // the most recent invocation
}

// View describes a schedule of the function f.
func (s Schedule) View(name string, f *Function) ScheduleView {
	if s.Paused {
		s.Next = 0
	}
	return ScheduleView{f.Project, name, f.Name, s.Cron, Preview(s.Arguments), s.Paused, s.Next, s.Last}
}

// Size returns an upper bound on the stored bytes of a schedule, or 0 for the zero schedule.
func (s Schedule) Size(name string) int {
	const otherFields = 128
	if s.Cron == "" {
		return 0
	}
	return len(name) + len(s.Cron) + len(s.Input) + len(s.Arguments) + otherFields
}

// Replacing returns a newly deployed schedule with the state of its predecessor, which may be zero.
func (s Schedule) Replacing(old Schedule) Schedule {
	s.Last, s.Paused = old.Last, old.Paused
	if s.Cron == old.Cron {
		s.Next = old.Next
	}
	return s
}

// After returns the schedule with Next set to its first time after now. Several missed times therefore cause only one run.
func (s Schedule) After(now Time) (Schedule, error) {
	const advice = `write five fields as in "30 4 * * mon", or "@hourly", or "@every 90s"`
	if len(s.Input) > MaxScheduleInput || len(s.Arguments) > MaxScheduleInput || !utf8.ValidString(s.Arguments) {
		return s, Invalid("a schedule's arguments have at most %d bytes, and their readable form is UTF-8", MaxScheduleInput)
	}
	if strings.Contains(s.Cron, "TZ=") && !strings.Contains(s.Cron, " ") { // the parser panics
		return s, Invalid("cron %.80q has only a time zone; %s", s.Cron, advice)
	}
	times, err := cron.ParseStandard(sundayAsZero(s.Cron))
	if err != nil {
		return s, Invalid("cron %.80q: %v; %s", s.Cron, err, advice)
	}
	next := nextTime(times, now.Time())
	if next.IsZero() {
		return s, Invalid("cron %.80q names no day of the next five years", s.Cron)
	}
	s.Next = TimeOf(next)
	return s, nil
}

// CheckPeriod refuses a period that the parser would raise to a second. After accepts it, for stored schedules.
func (s Schedule) CheckPeriod(e edition.Edition) error {
	_, text, _ := strings.Cut(s.Cron, "@every ")
	if period, err := time.ParseDuration(text); err == nil && period < time.Second && e.Has(edition.CronPeriod) {
		return Invalid(`cron %.80q has a period of less than a second; write at least "@every 1s"`, s.Cron)
	}
	return nil
}

var untilSeven = regexp.MustCompile(`(?i)^(?:([0-7]|sun|mon|tue|wed|thu|fri|sat)-)?7(?:/([1-9]))?$`)

// sundayAsZero rewrites weekday 7, which crontab(5) allows and the parser does not.
func sundayAsZero(expression string) string {
	fields := strings.Fields(expression)
	if len(fields) < 5 {
		return expression
	}
	var days []string
	for item := range strings.SplitSeq(fields[len(fields)-1], ",") {
		match := untilSeven.FindStringSubmatch(item)
		if match == nil {
			days = append(days, item)
			continue
		}
		first, err := strconv.Atoi(cmp.Or(match[1], "7"))
		if err != nil {
			first = strings.Index("sun mon tue wed thu fri sat", strings.ToLower(match[1])) / len("sun ")
		}
		step, _ := strconv.Atoi(cmp.Or(match[2], "1"))
		for day := first; day <= 7; day += step {
			days = append(days, strconv.Itoa(day%7))
		}
	}
	fields[len(fields)-1] = strings.Join(days, ",")
	return strings.Join(fields, " ")
}

// clockTolerance is the largest clock skew that is not treated as a wrong clock. Without it, a master whose clock is a second behind its
// predecessor's would repeat the last run.
const clockTolerance Seconds = 60

// Corrected recomputes Next if a clock that was ahead stored a time too far in the future.
func (s Schedule) Corrected(now Time) (_ Schedule, changed bool) {
	if latest, err := s.After(now.Add(clockTolerance)); err != nil || s.Next <= latest.Next {
		return s, false
	}
	s, _ = s.After(now) // the same expression was just parsed
	return s, true
}

// nextTime interprets a schedule's hours as wall-clock time. When daylight saving time repeats a time, only the first occurrence counts. A
// skipped time is postponed by the length of the gap.
func nextTime(times cron.Schedule, now time.Time) time.Time {
	const allHours = 1<<24 - 1
	spec, ok := times.(*cron.SpecSchedule)
	if !ok || spec.Hour&allHours == allHours || spec.Location == time.Local { //nolint:gosmopolitan // the parser's word for no zone
		return times.Next(now)
	}
	offset := func(t time.Time) time.Duration {
		_, seconds := t.In(spec.Location).Zone()
		return time.Duration(seconds) * time.Second
	}
	wallSpec := *spec
	wallSpec.Location = time.UTC
	for wall := now.Add(-24 * time.Hour); ; {
		wall = wallSpec.Next(wall)
		if wall.IsZero() {
			return wall
		}
		before, after := offset(wall.Add(-24*time.Hour)), offset(wall.Add(24*time.Hour))
		at := wall.Add(-before)
		if offset(at) != before && offset(wall.Add(-after)) == after {
			at = wall.Add(-after)
		}
		if at.After(now) {
			return at
		}
	}
}
