package server

// Has the registry cleaned of ended nodes, once an hour.

import (
	"time"

	"yr/master/pools"
	"yr/pkg/edition"
	"yr/pkg/yr"
)

const (
	sweepEvery = time.Hour   // by the cluster time
	sweepRetry = time.Minute // also how often the cluster time is read
)

// sweepRegistry runs as long as the reign lasts.
func (s *Server) sweepRegistry(r *reign) {
	defer s.tagsInUse.Store(0)
	_ = s.awaitFinalTime(r.life, r, "", 0) // it fails only when the reign ends
	for swept := (time.Time{}); r.life.Err() == nil; wait(r.life, nil, sweepRetry) {
		now := s.options.Clock.Now()
		if now.Sub(swept) < sweepEvery {
			continue
		}
		inUse, err := s.options.Nodes.Sweep(r.life, now, r.mayForgetName)
		if err == nil {
			swept = now
			s.tagsInUse.Store(int64(inUse))
		} else if r.life.Err() == nil {
			s.options.Log.Warn().Err(err).Msg("the tags of ended nodes cannot be released yet")
		}
	}
}

// mayForgetName is false while a leader of version 0.4 could give a new node of that name an incarnation that was
// already used. Pools never use a name twice.
func (r *reign) mayForgetName(node yr.Node) bool {
	return edition.Oldest.Before(r.edition()) || pools.IsMachineName(node)
}

// TagsInUse returns the number of node tags at the last sweep, or 0 if this master does not lead.
func (s *Server) TagsInUse() int64 { return s.tagsInUse.Load() }
