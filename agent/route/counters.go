package route

// How much of its finite counters each session has used.

import "yr/pkg/yr"

const (
	// MaxIDs is the size of the range of sequence numbers for single calls and objects. A range of half that size follows
	// for calls with several results, and another for generators, whose end the SDKs notice themselves.
	MaxIDs         = 1 << 43
	firstGenerator = MaxIDs + MaxIDs/2

	idSampling = 251     // one of so many IDs is looked at; a prime, so that no loop of a program hides a range
	idMargin   = 1 << 32 // the end of a range that is refused, wide enough for a sample to hit it
)

// idUse is how far a session has come in its sequence of IDs.
type idUse struct {
	skip int    // IDs until the next sample
	used uint64 // of the fullest range, scaled to MaxIDs
}

// noteID fails before a session's IDs run into their next range, where they would name other objects.
//
// hot: once per call and put.
func (s *Session) noteID(id yr.ID) error {
	if s.ids.skip--; s.ids.skip > 0 {
		return nil
	}
	s.ids.skip = idSampling
	used := id.Seq()
	if used >= MaxIDs {
		used = 2 * used % MaxIDs
	}
	s.ids.used = max(s.ids.used, used)
	if used >= MaxIDs-idMargin && id.Seq() < firstGenerator && s.caller.Peer == nil {
		return yr.E("session", yr.ResourceNotEnough, "the program has used up its IDs for calls and objects; start it again")
	}
	return nil
}

// SessionCounters is what one session has used.
type SessionCounters struct {
	Job     yr.Job
	Targets uint64 // of MaxTargets
	Number  uint64 // of MaxNumber
	IDs     uint64 // of MaxIDs
}

// SessionCounters lists the sessions of this node's processes.
func (r *Router) SessionCounters() []SessionCounters {
	defer r.loop.View().Unlock()
	list := make([]SessionCounters, 0, len(r.sessions))
	for _, s := range r.sessions {
		targets := uint64(s.numbers.len()) //nolint:gosec // a length
		list = append(list, SessionCounters{s.caller.Job.ID, targets, uint64(s.numbers.highest), s.ids.used})
	}
	return list
}
