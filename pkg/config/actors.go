package config

import (
	"strconv"
	"strings"
	"time"

	"yr/pkg/yr"
)

// Actors is values.actors.
type Actors struct {
	Ports        []SpawnPort
	Revisions    int
	HistoryBytes int
	HistoryAge   time.Duration
	Attempts     int           // of a stored message
	Timeout      time.Duration // of an action
}

// SpawnPort holds the port to which Spawn's SDKs connect, and their callback port Host, where 0 means the SDK's default.
type SpawnPort struct{ Number, Host int }

func (r *reader) actors() Actors {
	a := Actors{
		Revisions:    int(min(r.atLeast(1, "values", "actors", "revisions"), 1e9)),
		HistoryBytes: int(min(r.atLeast(1, "values", "actors", "history_mb"), 1e6) * (1 << 20)),
		HistoryAge:   time.Duration(min(r.atLeast(1, "values", "actors", "history_days"), 36500) * float64(24*time.Hour)),
		Attempts:     int(min(r.atLeast(1, "values", "actors", "attempts"), 1e9)),
		Timeout:      time.Duration(min(r.atLeast(1, "values", "actors", "timeout_seconds"), 1e6) * float64(time.Second)),
	}
	for _, pair := range r.texts("values", "actors", "ports") {
		first, second, paired := strings.Cut(pair, ":")
		number, badNumber := strconv.ParseUint(first, 10, 16)
		host, badHost := strconv.ParseUint(second, 10, 16)
		if badNumber != nil || paired && badHost != nil {
			r.fail(yr.E("configuration", yr.ParamInvalid, "values.actors.ports has %q; write PORT or PORT:CALLBACK_PORT, as in \"9001,9003:8091\"", pair))
		}
		a.Ports = append(a.Ports, SpawnPort{int(number), int(host)})
	}
	return a
}
