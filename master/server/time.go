package server

// The leader's part in the cluster time (pkg/clustertime).

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"yr/pkg/cluster"
	"yr/pkg/clustertime"
	"yr/pkg/skew"
	"yr/pkg/yr"
)

const (
	// checkpointEvery bounds how far the time goes back if all machines reboot.
	checkpointEvery = 30 * time.Second
	// shortestCatchUp is how long a leader whose time may be behind waits at least for a node that has kept running.
	// Such a node gives up its connection to the rebooted machine after three searches of a second, and may take one
	// more to connect.
	shortestCatchUp = 4 * time.Second
	// LongestCatchUp bounds that wait. It allows for a machine whose network starts after its daemon.
	LongestCatchUp = 30 * time.Second
	// timeRelease is the first release that knows the cluster time.
	timeRelease = "0.5"
)

// Checkpoints keeps the cluster time in the registry; cluster.Facts implements it.
type Checkpoints interface {
	Time(ctx context.Context) (clustertime.Checkpoint, error)
	SetTime(ctx context.Context, c clustertime.Checkpoint) error
}

// resumeTime runs before a reign answers anybody.
func (s *Server) resumeTime(ctx context.Context, r *reign, nodes []cluster.NodeRecord) (err error) {
	var last clustertime.Checkpoint
	if s.options.Checkpoints != nil {
		if last, err = s.options.Checkpoints.Time(ctx); err != nil {
			return err
		}
	}
	if !s.options.Clock.Lead(last, time.Now()) {
		return nil
	}
	s.options.Log.Info().Time("checkpoint", time.UnixMicro(last.Micros)).
		Msg("times to live continue from their last checkpoint, unless a node has kept running")
	r.mayKnowTime = map[yr.Node]bool{}
	for _, n := range nodes {
		if n.ID != s.options.Node && n.Life().IsMember() {
			r.mayKnowTime[n.ID] = true
		}
	}
	if len(r.mayKnowTime) > 0 {
		r.catchUpUntil = time.Now().Add(min(max(s.options.StartTimeout/2, shortestCatchUp), LongestCatchUp))
	}
	return nil
}

// TimeWaitLeft returns how much longer this master may wait for a node that knows the cluster time, or 0.
func (s *Server) TimeWaitLeft() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reign == nil {
		return 0
	}
	return max(time.Until(s.reign.catchUpUntil), 0)
}

// errRepeatReading makes a client repeat its request, as after a lost response.
var errRepeatReading = status.Error(codes.Unavailable, "the new leader needs a second reading of the cluster time")

// awaitFinalTime takes a node's reading, and delays the response until the time can no longer jump ahead, which would
// end new locks early. A node that reports a later time after that sets its own back, which the leader reports.
func (s *Server) awaitFinalTime(ctx context.Context, r *reign, node yr.Node, micros int64) error {
	s.mu.Lock()
	now := time.Now()
	left := r.catchUpUntil.Sub(now)
	mustRepeat := left > 0 && r.takeReading(node, s.options.Clock.CatchUp(micros, now))
	s.mu.Unlock()
	if mustRepeat {
		return errRepeatReading
	}
	if left > 0 {
		wait(ctx, r.caughtUp, left)
	} else if lag := s.options.Clock.NoteLag(micros, now); lag > 0 {
		s.options.Log.Error().Str("node", string(node)).Stringer("by", lag.Round(time.Second)).
			Msg("the cluster time has fallen behind a node that was cut off, so older keys expire late; see `yr health`")
	}
	if ctx.Err() == nil && r.life.Err() == nil {
		s.options.Clock.Settle()
	}
	return ctx.Err()
}

// takeReading ends the wait for the final time when a node that was ahead has sent a second reading, or when no member
// is ahead. A first reading may have waited for the connection to this master, and all keys would live longer by that wait.
func (r *reign) takeReading(node yr.Node, isAhead bool) (mustRepeat bool) {
	delete(r.mayKnowTime, node)
	switch {
	case r.timeSource == "" && isAhead:
		r.timeSource = node
		return true
	case r.timeSource == "" && len(r.mayKnowTime) == 0, r.timeSource != "" && r.timeSource == node:
		r.catchUpUntil = time.Time{}
		close(r.caughtUp)
	}
	return false
}

// keepTime stores checkpoints as long as the reign lasts.
func (s *Server) keepTime(r *reign) {
	_ = s.awaitFinalTime(r.life, r, "", 0) // it fails only when the reign ends
	for hasFailed := false; s.options.Checkpoints != nil && r.life.Err() == nil; {
		checkpoint := s.options.Clock.Checkpoint(time.Now())
		s.mu.Lock()
		if skew.Compare(s.table.Oldest().Version, timeRelease) < 0 {
			checkpoint = clustertime.Checkpoint{} // the time must not fall behind that node's wall clock
		}
		s.mu.Unlock()
		ctx, cancel := context.WithTimeout(r.life, writeTimeout)
		err := s.options.Checkpoints.SetTime(ctx, checkpoint)
		cancel()
		if err != nil && !hasFailed && r.life.Err() == nil {
			s.options.Log.Warn().Err(err).Msg("the cluster time cannot be stored yet")
		}
		if hasFailed = err != nil; hasFailed {
			wait(r.life, nil, retryAfter)
		} else {
			wait(r.life, nil, checkpointEvery)
		}
	}
}
