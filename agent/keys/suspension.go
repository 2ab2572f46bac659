package keys

// A lease that this node holds ends with a suspension of its machine, because the other node's clock has gone on.

import (
	"time"

	"yr/pkg/suspend"
)

// suspension is what a node knows of its machine's last suspension.
type suspension struct {
	counter suspend.Counter // nil: there is none
	total   time.Duration

	// The first turn after the suspension. Leases that were requested until then are over.
	resumed       time.Time
	resumedMillis int64 // the same on the scale of env.now
}

// hot: every turn.
func (s *suspension) notice(now time.Time, millis int64) {
	if s.counter == nil {
		return
	}
	if total := s.counter(now); total != s.total {
		s.total, s.resumed, s.resumedMillis = total, now, millis
	}
}
