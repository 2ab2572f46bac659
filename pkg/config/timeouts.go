package config

import (
	"time"

	"yr/pkg/yr"
)

// The limits of the timeouts of a silent node, in seconds. With less than the minimum, the election of a leader would
// make healthy nodes stop their restartable work.
const (
	minNodeTimeout        = 5
	maxUnreachableTimeout = 3600
	maxDeadTimeout        = 365 * 24 * 3600
)

func (r *reader) nodeTimeouts() yr.NodeTimeouts {
	read := func(most float64, key ...string) time.Duration {
		seconds := r.number(key...)
		if isValid := seconds == 0 || minNodeTimeout <= seconds && seconds <= most; !isValid {
			r.fail(wrong(key, r.text(key...), "%d to %.0f seconds, or 0 for the leader's setting", minNodeTimeout, most))
		}
		return time.Duration(seconds * float64(time.Second))
	}
	t := yr.NodeTimeouts{
		Unreachable: read(maxUnreachableTimeout, "values", "node_unreachable_timeout_s"),
		Dead:        read(maxDeadTimeout, "values", "node_dead_timeout_s"),
	}
	// Releases up to 0.3.0 accepted any value for openYuanrong's flag, so none is an error.
	if seconds, _ := r.c.number("ds_worker", "args", "node_dead_timeout_s"); t.Dead == 0 && seconds > 0 {
		t.Dead = time.Duration(min(seconds, maxDeadTimeout) * float64(time.Second))
	}
	return t
}
