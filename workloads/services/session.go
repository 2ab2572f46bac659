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

// Session names the session of a request. Its requests run in one instance.
type Session struct {
	ID    string        // empty: there is none
	TTL   time.Duration // for which it keeps its slots after its last request
	Slots int           // that are its own; 0: one, -1: all of the instance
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

// pin is a session while it has an instance.
type pin struct {
	id      string
	number  uint64 // by which the host knows it: a later pin of the same id is another
	in      *instance
	slots   int
	running int
	ttl     time.Duration
	until   time.Time

	history sync.Mutex // of the rest, and held while the records are asked
	opened  bool       // the host has the histories
	stored  int        // the number of their last change that the records have
	deleted bool
}

// join counts a request in its session, which is given an instance if it has none. nil: it must wait.
func (p *line) join(s Session) *pin {
	service := &p.v.f.Service
	found := p.pins[s.ID]
	if found == nil {
		slots := s.slots(service)
		in := p.pick(slots)
		if in == nil {
			return nil
		}
		p.v.s.pins++
		found = &pin{id: s.ID, number: p.v.s.pins, in: in, slots: slots}
		p.pins[s.ID] = found
		in.Pins++
		in.take(slots)
	}
	most := found.slots
	if service.Sessions { // they take turns in the host, and one that waits there must let in the one that notifies it
		most++
	}
	if found.running >= most {
		return nil
	}
	found.running++
	found.ttl = s.TTL
	return found
}

func (p *pin) leave(now time.Time) {
	p.running--
	if p.until = now.Add(p.ttl); p.running == 0 && (p.ttl == 0 || p.in.IsRetired()) {
		p.drop()
	}
}

// drop frees the slots of a session. It may be called again.
func (p *pin) drop() {
	in := p.in
	if in.p.pins[p.id] != p {
		return
	}
	delete(in.p.pins, p.id)
	in.Pins--
	in.take(-p.slots)
	if in.job.f.Service.Sessions && !in.IsRetired() {
		in.p.v.s.working.Go(func() { in.tell("close_session", p.number) })
	}
}

func (p *line) expirePins(now time.Time) {
	for _, pin := range p.pins {
		if pin.running == 0 && now.After(pin.until) {
			pin.drop()
		}
	}
}

// hasSessions reports whether any version of a function has one. They are in the memory of its owner and its instances.
func (s *Services) hasSessions(draft core.URN) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for u, v := range s.versions {
		for _, p := range v.lines {
			if u.Draft() == draft && len(p.pins) > 0 {
				return true
			}
		}
	}
	return false
}

// historyKey is shared by no function that has the name later.
func historyKey(f *core.Function, session string) string {
	return fmt.Sprintf("%s%s/%d/%s", historyPrefix, f.URN, f.Created.UnixMilli(), url.PathEscape(session))
}

// open gives the host what the session remembers, once.
func (s *Services) open(ctx context.Context, p *pin) error {
	p.history.Lock()
	defer p.history.Unlock()
	if p.opened {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	record, _, err := s.opt.Records.Get(ctx, historyKey(p.in.job.f, p.id))
	if err != nil {
		return fmt.Errorf("the histories of session %q cannot be read, so the request did not run: %w", p.id, err)
	}
	ref := p.in.Call(context.Background(), "open_session", p.number, p.id, string(record.Value))
	defer ref.Release()
	err = ref.Wait(ctx)
	p.opened = err == nil
	return err
}

// store keeps the histories of a session, unless later ones are kept.
func (s *Services) store(p *pin, change int, histories string) error {
	p.history.Lock()
	defer p.history.Unlock()
	if change <= p.stored || p.deleted {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.life, recordsTimeout)
	defer cancel()
	write := durable.Write{Key: historyKey(p.in.job.f, p.id), Value: []byte(histories), TTL: historyRetention}
	if _, err := s.opt.Records.Apply(ctx, durable.Txn{Do: []durable.Write{write}}); err != nil {
		return fmt.Errorf("the handler has run, but the histories of session %q cannot be stored: %w", p.id, err)
	}
	p.stored = change
	return nil
}

// Pinned returns the version of a function that has a session, among those that an alias may lead to.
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
		for _, p := range v.lines {
			if pin := p.pins[session]; pin != nil {
				pins = append(pins, pin)
			}
		}
	}
	return pins
}

func noSession(u core.URN, session string) error {
	return NoSession.Errorf("%s has no session %.70q; one begins with its first request, and ends its TTL after the last", u, session)
}

// Interrupt tells the requests of a session that run now to stop.
func (s *Services) Interrupt(ctx context.Context, u core.URN, session string) error {
	pins := s.pinsOf(u, session)
	if len(pins) == 0 {
		return noSession(u, session)
	}
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	for _, p := range pins {
		if !p.in.job.f.Service.Sessions {
			return BadRequest.Errorf("the sessions of %s cannot be interrupted; register it with enableAgentSession", u)
		}
		ref := p.in.Call(ctx, "interrupt", p.number)
		err := ref.Wait(ctx)
		if ref.Release(); err != nil {
			return err
		}
	}
	return nil
}

// EndSession frees the slots of a session and deletes its histories.
func (s *Services) EndSession(ctx context.Context, u core.URN, f *core.Function, session string) error {
	pins := s.pinsOf(u, session)
	for _, p := range pins {
		p.history.Lock()
		p.deleted = true
		p.history.Unlock()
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
		for key, p := range v.lines {
			if key.Context == context {
				p.reset((*instance).Retire)
			}
		}
	}
}
