package data

import "maps"

// A request's timeout counts from when this daemon reads it, which is late after a stall. So an SDK also says when it
// stops waiting. A change of keys is not sent to their home after that, because it could replace a later write.

// GiveUp notes that nobody waits for these requests any more. They may be pending, answered, or about to be handled.
func (s *Session[W]) GiveUp(requests []uint64) {
	s.d.withLock(func() {
		maps.DeleteFunc(s.givenUp, func(corr uint64, _ bool) bool {
			_, pending := s.requests[corr]
			return !pending
		})
		if s.givenUp == nil {
			s.givenUp = make(map[uint64]bool)
		}
		for _, corr := range requests {
			s.givenUp[corr] = true
		}
	})
}

// keyCaller is the keys.Caller of one request.
type keyCaller[W any] struct {
	session *Session[W]
	corr    uint64
}

func (c *keyCaller[W]) GaveUp() bool { return c.session.givenUp[c.corr] }
