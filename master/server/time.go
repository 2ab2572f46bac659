package server

// The leader's part in the cluster time (pkg/clustertime).

import (
	"context"
	"slices"
	"time"

	"yr/master"
	"yr/pkg/cluster"
	"yr/pkg/clustertime"
	"yr/pkg/skew"
)

const (
	// checkpointEvery bounds how far the time goes back if all machines reboot.
	checkpointEvery = 30 * time.Second
	// catchUpFor is how long a leader whose time may be behind waits for a node that has kept running.
	catchUpFor = 2 * master.ReportEvery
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
	mayBeRunning := func(n cluster.NodeRecord) bool { return n.ID != s.options.Node && n.Life().IsMember() }
	if slices.ContainsFunc(nodes, mayBeRunning) {
		r.catchUpUntil = time.Now().Add(catchUpFor)
	}
	return nil
}

// awaitFinalTime takes a node's reading, and delays the response until the time can no longer jump ahead, which would
// end new locks early. A node that reports a later time after that sets its own back.
func (s *Server) awaitFinalTime(ctx context.Context, r *reign, micros int64) error {
	s.mu.Lock()
	now := time.Now()
	left := r.catchUpUntil.Sub(now)
	if left > 0 && s.options.Clock.CatchUp(micros, now) {
		r.catchUpUntil = time.Time{}
		close(r.caughtUp)
	}
	s.mu.Unlock()
	if left > 0 {
		wait(ctx, r.caughtUp, left)
	}
	return ctx.Err()
}

// keepTime stores checkpoints as long as the reign lasts.
func (s *Server) keepTime(r *reign) {
	_ = s.awaitFinalTime(r.life, r, 0) // it fails only when the reign ends
	for s.options.Checkpoints != nil && r.life.Err() == nil {
		checkpoint := s.options.Clock.Checkpoint(time.Now())
		s.mu.Lock()
		if skew.Compare(s.table.Oldest().Version, timeRelease) < 0 {
			checkpoint = clustertime.Checkpoint{} // the time must not fall behind that node's wall clock
		}
		s.mu.Unlock()
		ctx, cancel := context.WithTimeout(r.life, writeTimeout)
		err := s.options.Checkpoints.SetTime(ctx, checkpoint)
		cancel()
		if err != nil && r.life.Err() == nil {
			s.options.Log.Warn().Err(err).Msg("the cluster time cannot be stored yet")
		}
		wait(r.life, nil, checkpointEvery)
	}
}
