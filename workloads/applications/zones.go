package applications

// Warns of schedules whose times are in another zone than the clock of their code.

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	"yr/workloads/tasks"
)

// maxZoneChecks limits the cron expressions that one release compares, because each takes milliseconds.
const maxZoneChecks = 100

var cronZone = regexp.MustCompile(`(?s)^(?:(?:CRON_)?TZ=(\S*) +)?(.*)`)

func (r *rollout) zoneWarnings() (warnings []string) {
	ofTask := map[string]string{}
	for _, task := range r.next.Parts.Tasks {
		ofTask[task.Name] = task.Env["TZ"]
	}
	schedules := r.next.Parts.Schedules
	for _, s := range schedules[:min(len(schedules), maxZoneChecks)] {
		ofCode := strings.TrimPrefix(cmp.Or(r.newValues["TZ"], ofTask[s.Task], r.next.Manifest.Options.Env["TZ"]), ":")
		match := cronZone.FindStringSubmatch(s.Cron)
		zone, times := cmp.Or(match[1], "UTC"), match[2]
		if ofCode != "" && ofCode != zone && !hasSameTimes(times, zone, ofCode) {
			warnings = append(warnings, fmt.Sprintf("schedule %s follows the time zone %s, although its code has TZ=%s; "+
				`for that zone, write cron = "CRON_TZ=%[3]s %s"`, s.Name, zone, ofCode, times))
		}
	}
	return warnings
}

// hasSameTimes reports whether a cron expression means the same in two zones, as "*/5 * * * *" does. Its samples cover
// the seasons, the days of the week and the hours of the day.
func hasSameTimes(times, zone, other string) bool {
	const samples, step = 48, (8*24 + 1) * time.Hour
	for i := range time.Duration(samples) {
		now := tasks.TimeOf(time.Now().Add(i * step))                              //nolint:durationcheck // i counts steps
		own, _ := tasks.Schedule{Cron: "CRON_TZ=" + zone + " " + times}.After(now) // loading has checked it
		others, err := tasks.Schedule{Cron: "CRON_TZ=" + other + " " + times}.After(now)
		if err != nil || own.Next != others.Next {
			return false
		}
	}
	return true
}
