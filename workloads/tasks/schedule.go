package tasks

import (
	"strings"

	"github.com/robfig/cron/v3"
)

// Schedule starts a function, without arguments, at the times of a cron expression.
type Schedule struct {
	Cron  string `json:"cron"`
	Queue Queue  `json:"queue"`
	Next  Time   `json:"next"`
}

// After returns the schedule with its first time after now. So times that were missed are made up for once.
func (s Schedule) After(now Time) (Schedule, error) {
	const advice = `write five fields as in "30 4 * * mon", or "@hourly", or "@every 90s"`
	if strings.Contains(s.Cron, "TZ=") && !strings.Contains(s.Cron, " ") { // the parser panics
		return s, Invalid("cron %.80q has only a time zone; %s", s.Cron, advice)
	}
	times, err := cron.ParseStandard(s.Cron)
	if err != nil {
		return s, Invalid("cron %.80q: %v; %s", s.Cron, err, advice)
	}
	next := times.Next(now.Time())
	if next.IsZero() {
		return s, Invalid("cron %.80q names no day of the next five years", s.Cron)
	}
	s.Next = TimeOf(next)
	return s, nil
}
