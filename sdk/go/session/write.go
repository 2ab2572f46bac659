package session

import "time"

// How frames leave: whoever has one writes it, with those of others, as far as the
// other end takes them at once. The writer does what is left, so that no request waits
// for that longer than its context allows.

// Send adds frames that nobody answers. It reports false when they belong to a
// life of the connection that is over (0: they belong to any).
func (s *Session) Send(life uint64, add func(dst []byte) []byte) bool {
	if !s.add(life, add, false) {
		return false
	}
	s.flush()
	return true
}

// SendSoon is Send for frames that may wait for the next ones.
func (s *Session) SendSoon(life uint64, add func(dst []byte) []byte) bool {
	return s.add(life, add, true)
}

func (s *Session) add(life uint64, add func(dst []byte) []byte, rouse bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn == nil || s.end != nil || (life != 0 && life != s.life) {
		return false
	}
	s.out = add(s.out)
	if rouse && !s.writing {
		s.rouse()
	}
	return true
}

func (s *Session) rouse() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// flush writes what is there as far as the other end takes it at once, and leaves the
// rest to the writer.
//
// hot: once per request.
func (s *Session) flush() {
	s.mu.Lock()
	for !s.writing && len(s.out) > 0 && s.conn != nil {
		batch, conn, life := s.take(), s.conn, s.life
		s.mu.Unlock()
		n, err := conn.TryWrite(batch)
		s.mu.Lock()
		if life == s.life && err == nil && n < len(batch) {
			s.rest, s.partly = n, batch // and writing remains true: it is the writer's turn
			s.rouse()
			break
		}
		s.give(batch)
		if life == s.life && err != nil {
			break // the reader finds out what is wrong
		}
	}
	s.mu.Unlock()
}

// take and give swap the two buffers; mu is held.
func (s *Session) take() []byte {
	batch := s.gathered(s.out)
	s.out, s.spare, s.writing = s.spare[:0], nil, true
	return batch
}

// gathered adds what could wait; mu is held.
func (s *Session) gathered(dst []byte) []byte {
	if s.gather == nil || !s.ready {
		return dst
	}
	return s.gather(dst)
}

func (s *Session) give(batch []byte) {
	s.writing = false
	if cap(batch) <= keepBuffer {
		s.spare = batch[:0]
	}
}

// write is the goroutine that waits for the other end so that nobody else must.
func (s *Session) write() {
	house := time.NewTicker(houseEvery)
	defer house.Stop()
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-house.C:
			s.keep()
			s.mu.Lock()
			s.out = s.gathered(s.out)
			s.mu.Unlock()
			s.writeAll()
		case <-s.wake:
			s.writeAll()
		}
	}
}

func (s *Session) writeAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		batch, from := s.partly, s.rest
		s.partly, s.rest = nil, 0
		if batch == nil {
			if s.writing || len(s.out) == 0 || s.conn == nil {
				return
			}
			batch = s.take()
		}
		if conn := s.conn; conn != nil {
			s.mu.Unlock()
			_, _ = conn.Write(batch[from:]) // the reader finds out what is wrong
			s.mu.Lock()
		}
		s.give(batch)
	}
}
