package services

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"sync"
	"time"

	"yr/pkg/durable"
	core "yr/pkg/yr"
)

const (
	// MaxID bounds the id of a session, and of a session context, in bytes.
	MaxID = 63

	historyPrefix    = "services/histories/"
	historyRetention = 7 * 24 * time.Hour // after the last change
	recordsTimeout   = 20 * time.Second
)

// Session identifies the session of a request. All requests of a session run on one instance.
type Session struct {
	ID    string        // empty means no session
	TTL   time.Duration // how long the session keeps its slots after its last request
	Slots int           // slots to reserve; 0 means one, and -1 the whole instance
}

func (s Session) check(of *core.Service) error {
	if len(s.ID) > MaxID || s.TTL < 0 || s.Slots < -1 || s.Slots > of.Concurrency {
		return BadSession.Errorf("session %.70q: its id has at most %d bytes, its TTL is 0 or more, and its concurrency -1 or up to %d",
			s.ID, MaxID, of.Concurrency)
	}
	return nil
}

func (s Session) slots(of *core.Service) int {
	if s.Slots < 0 {
		return of.Concurrency
	}
	return min(cmp.Or(s.Slots, 1), of.Concurrency)
}

// pin binds a session to an instance.
type pin struct {
	id      string
	number  uint64 // identifies the pin to the host; a later pin with the same id has a new number
	in      *instance
	slots   int
	running int
	ttl     time.Duration
	until   time.Time

	historyMu sync.Mutex // guards the fields below, and is held during I/O
	opened    bool       // the host has the histories
	stored    int        // the sequence number of the last stored change
	deleted   bool
}

// join adds a request to its session, pinning the session to an instance if necessary. It returns nil if the request must wait.
func (q *requestQueue) join(s Session) *pin {
	service := &q.v.f.Service
	found := q.pins[s.ID]
	if found == nil {
		slots := s.slots(service)
		in := q.pick(slots)
		if in == nil {
			return nil
		}
		q.v.s.lastPin++
		found = &pin{id: s.ID, number: q.v.s.lastPin, in: in, slots: slots}
		q.pins[s.ID] = found
		in.Pins++
		in.addUsed(slots)
	}
	limit := found.slots
	if service.Sessions { // the host serializes these requests, and a request that waits there must let in the request that wakes it
		limit++
	}
	if found.running >= limit || found.in.isUnready() {
		return nil
	}
	found.running++
	found.ttl = s.TTL
	return found
}

func (p *pin) leave(now time.Time) {
	p.running--
	p.until = now.Add(p.ttl)
	if p.running == 0 && (p.ttl == 0 || p.in.IsRetired()) {
		p.drop()
	}
}

// drop frees a session's slots. It is idempotent.
func (p *pin) drop() {
	in := p.in
	if in.queue.pins[p.id] != p {
		return
	}
	delete(in.queue.pins, p.id)
	in.Pins--
	in.addUsed(-p.slots)
	if in.revision.f.Service.Sessions && !in.IsRetired() {
		in.queue.v.s.wg.Go(func() { in.notify("close_session", p.number) })
	}
}

func (q *requestQueue) expirePins(now time.Time) {
	for _, pin := range q.pins {
		if pin.running == 0 && now.After(pin.until) {
			pin.drop()
		}
	}
}

// hasSessions reports whether any version of a function has a session. Sessions exist only in the memory of the owner and the instances.
func (s *Services) hasSessions(draft core.URN) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for u, v := range s.versions {
		for _, q := range v.queues {
			if u.Draft() == draft && len(q.pins) > 0 {
				return true
			}
		}
	}
	return false
}

// historyKey includes the function's creation time, so a later function with the same name has separate histories.
func historyKey(f *core.Function, session string) string {
	return fmt.Sprintf("%s%s/%d/%s", historyPrefix, f.URN, f.Created.UnixMilli(), url.PathEscape(session))
}

// openSession sends a session's stored histories to its host, once per pin.
func (s *Services) openSession(ctx context.Context, p *pin) error {
	p.historyMu.Lock()
	defer p.historyMu.Unlock()
	if p.opened {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	record, _, err := s.opt.Records.Get(ctx, historyKey(p.in.revision.f, p.id))
	if err != nil {
		return fmt.Errorf("the histories of session %q cannot be read, so the request did not run: %w", p.id, err)
	}
	ref := p.in.Call(context.Background(), "open_session", p.number, p.id, string(record.Value))
	defer ref.Release()
	err = ref.Wait(ctx)
	p.opened = err == nil
	return err
}

// storeHistories stores a session's histories, unless newer ones are stored.
func (s *Services) storeHistories(p *pin, change int, histories string) error {
	p.historyMu.Lock()
	defer p.historyMu.Unlock()
	if change <= p.stored || p.deleted {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, recordsTimeout)
	defer cancel()
	write := durable.Write{Key: historyKey(p.in.revision.f, p.id), Value: []byte(histories), TTL: historyRetention}
	if _, err := s.opt.Records.Apply(ctx, durable.Txn{Do: []durable.Write{write}}); err != nil {
		return fmt.Errorf("the handler has run, but the histories of session %q cannot be stored: %w", p.id, err)
	}
	p.stored = change
	return nil
}

// Pinned returns which of an alias's versions has a session.
func (s *Services) Pinned(u core.URN, versions []string, session string) (core.URN, bool) {
	for _, u.Version = range versions {
		if len(s.pinsOf(u, session)) > 0 {
			return u, true
		}
	}
	return u, false
}

func (s *Services) pinsOf(u core.URN, session string) (pins []*pin) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v := s.versions[u]; v != nil {
		for _, q := range v.queues {
			if pin := q.pins[session]; pin != nil {
				pins = append(pins, pin)
			}
		}
	}
	return pins
}

func noSession(u core.URN, session string) error {
	return NoSession.Errorf("%s has no session %.70q; one begins with its first request, and ends its TTL after the last", u, session)
}

// Interrupt signals a session's running requests to stop.
func (s *Services) Interrupt(ctx context.Context, u core.URN, session string) error {
	pins := s.pinsOf(u, session)
	if len(pins) == 0 {
		return noSession(u, session)
	}
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	for _, p := range pins {
		if !p.in.revision.f.Service.Sessions {
			return BadRequest.Errorf("the sessions of %s cannot be interrupted; register it with enableAgentSession", u)
		}
		ref := p.in.Call(ctx, "interrupt", p.number)
		err := ref.Wait(ctx)
		ref.Release()
		if err != nil {
			return err
		}
	}
	return nil
}

// EndSession frees the slots of a session and deletes its histories.
func (s *Services) EndSession(ctx context.Context, u core.URN, f *core.Function, session string) error {
	pins := s.pinsOf(u, session)
	for _, p := range pins {
		p.historyMu.Lock()
		p.deleted = true
		p.historyMu.Unlock()
		s.mu.Lock()
		p.drop()
		s.mu.Unlock()
	}
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	switch _, found, err := s.opt.Records.Get(ctx, historyKey(f, session)); {
	case found:
		return durable.Delete(ctx, s.opt.Records, historyKey(f, session))
	case err == nil && len(pins) == 0:
		return noSession(u, session)
	default:
		return err
	}
}

// EndContext retires the instances of a session context.
func (s *Services) EndContext(u core.URN, context string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v := s.versions[u]; v != nil {
		for key, q := range v.queues {
			if key.Context == context {
				q.reset((*instance).Retire)
			}
		}
	}
}
