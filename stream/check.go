package stream

import "fmt"

// Check says which of its own rules the broker has broken; nil if none.
// Tests call it, also through the route /yr/v1/debug/check.
func (b *Broker) Check() error {
	if listed := len(b.index.Select(Filter{})); listed != len(b.streams) {
		return fmt.Errorf("the index has %d of %d streams", listed, len(b.streams))
	}
	for k, s := range b.streams {
		if state, _ := s.status(); state != s.listedAs {
			return fmt.Errorf("stream %v is %s, but is listed as %s", k, state, s.listedAs)
		}
		if err := s.check(); err != nil {
			return fmt.Errorf("stream %s: %w", k.Name, err)
		}
	}
	return nil
}

func (s *Stream) check() error {
	if s.given > s.shown || s.shown > s.last {
		return fmt.Errorf("given %d, shown %d and last %d are out of order", s.given, s.shown, s.last)
	}
	used, before := uint64(0), uint64(0)
	for i, p := range s.pages {
		if len(p.blocks) == 0 && i < len(s.pages)-1 {
			return fmt.Errorf("page %d of %d is empty", i, len(s.pages))
		}
		for k, m := range p.blocks {
			if m.first <= before {
				return fmt.Errorf("element %d lies behind element %d", m.first, before)
			}
			before = m.first + uint64(m.count) - 1
			used += p.weigh(k)
		}
	}
	for _, u := range s.unsynced {
		if u.block != nil {
			used += u.weight
		}
	}
	if used != s.used {
		return fmt.Errorf("%d bytes are in use, and %d are counted", used, s.used)
	}
	for _, c := range s.consumers {
		if c.acked < s.given || c.sent < c.acked || c.sent > s.shown {
			return fmt.Errorf("consumer %s has acknowledged %d of %d, and elements up to %d are gone", c.name, c.acked, c.sent, s.given)
		}
	}
	return nil
}
