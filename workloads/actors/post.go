package actors

import (
	"cmp"
	"container/heap"
	"errors"
	"strings"
	"sync"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/workloads/ownership"
)

const (
	maxCarriers = 128 // letters that a node delivers at a time
	maxBackoff  = 30 * time.Second
)

// post knows when every letter of the cluster is due, and delivers this node's share.
type post struct {
	a *Actors

	mu       sync.Mutex
	limit    int
	slips    map[string]*slip
	dead     map[string]bool // by key
	lanes    map[address]*lane
	ready    []*lane
	carriers int
	epoch    int // counts changes of the catalog
}

// slip stands for a letter.
type slip struct {
	key         string
	due         time.Time
	period      time.Duration // of a timer; else 0
	retryAt     time.Time     // after a failure; known once the letter has been read
	at, created durable.Revision
	lane        *lane
	index       int
}

// address names a lane: that of the letters to an actor, or of the tasks that it starts.
type address struct {
	yr.Actor
	starts bool
}

func addressOf(key string) address {
	if strings.HasPrefix(key, startsPrefix) {
		return address{actorOf(key, startsPrefix), true}
	}
	return address{Actor: actorOf(key, lettersPrefix)}
}

// carrier is the member that delivers a lane's letters; nil: there is none.
func (c *catalog) carrier(to address) *member {
	if to.starts {
		return c.anyMember(to.String(), 1)
	}
	return c.anyMember(to.String(), 0)
}

// lane has letters that are delivered one after the other. It is a heap.
type lane struct {
	to      address
	slips   []*slip
	taken   bool // it is ready, or with a carrier
	backoff time.Duration
	retryAt time.Time
	alarm   *time.Timer
}

func newPost(a *Actors) *post {
	return &post{a: a, limit: MaxLetters, slips: map[string]*slip{}, dead: map[string]bool{}, lanes: map[address]*lane{}}
}

func (p *post) admit(more int) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if more > 0 && len(p.slips)+len(p.dead)+more > p.limit {
		return yr.E("actors", yr.StoreFull, "%d timers and messages and %d dead letters are stored, and at most %d are possible; "+
			"start the hosts that they wait for, discard dead letters, or delete actors", len(p.slips), len(p.dead), p.limit)
	}
	return nil
}

func (p *post) follow() {
	defer p.reconsider() // which stops the alarms
	for wait := time.Duration(0); ownership.Pause(p.a.running, wait); wait = 10 * retryPause {
		if revision, err := p.load(); err == nil {
			p.a.watch(postPrefix, revision, p.changed)
		}
	}
}

func (p *post) slipOf(r durable.Record) *slip {
	s := &slip{key: r.Key, due: stamp(r), period: p.a.store.timerPeriod(r), at: r.Revision, created: r.Created}
	s.limitToPeriod()
	return s
}

// load replaces all slips by those of one revision; what is newer comes from the watch, in order.
func (p *post) load() (revision durable.Revision, _ error) {
	var all []*slip
	for page, err := range p.a.store.pages(postPrefix, "") {
		if err != nil {
			return 0, err
		}
		revision = cmp.Or(revision, page.Revision)
		for _, r := range page.Records {
			if r.Created <= revision {
				all = append(all, p.slipOf(r))
			}
		}
	}
	defer p.reconsider()
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.slips)
	clear(p.dead)
	for _, l := range p.lanes {
		l.slips = nil
	}
	for _, s := range all {
		p.add(s)
	}
	return revision, nil
}

func (p *post) changed(events []durable.Event) error {
	slips := make([]*slip, len(events))
	for i, e := range events {
		if !e.Deleted && e.Value == nil { // too large for a watch
			var err error
			if e.Record, err = p.a.store.get(e.Key); err != nil {
				return err
			}
		}
		if !e.Deleted && e.Revision != 0 {
			slips[i] = p.slipOf(e.Record)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, e := range events {
		delete(p.dead, e.Key)
		if old := p.slips[e.Key]; old != nil {
			p.remove(old)
			p.plan(old.lane)
		}
		if s := slips[i]; s != nil {
			if p.add(s); s.lane != nil {
				p.plan(s.lane)
			}
		}
	}
	return nil
}

// add puts a slip in its lane. That of a dead letter is only counted.
func (p *post) add(s *slip) {
	if strings.HasPrefix(s.key, deadPrefix) {
		p.dead[s.key] = true
		return
	}
	to := addressOf(s.key)
	if s.lane = p.lanes[to]; s.lane == nil {
		s.lane = &lane{to: to}
		p.lanes[to] = s.lane
	}
	p.slips[s.key] = s
	heap.Push(s.lane, s)
}

func (p *post) remove(s *slip) {
	if p.slips[s.key] == s {
		delete(p.slips, s.key)
		heap.Remove(s.lane, s.index)
	}
}

// reconsider looks at every lane again: hosts or members have changed.
func (p *post) reconsider() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.epoch++
	for _, l := range p.lanes {
		l.backoff, l.retryAt = 0, time.Time{}
		p.plan(l)
	}
}

// plan has a lane's first letter delivered when it is due, if that is for this node to do.
func (p *post) plan(l *lane) {
	if l.alarm != nil {
		l.alarm.Stop()
	}
	if l.taken || p.lanes[l.to] != l || p.a.Stopping() {
		return
	}
	if len(l.slips) == 0 {
		delete(p.lanes, l.to)
		return
	}
	if m := p.a.catalog.Load().carrier(l.to); m == nil || m.Node != p.a.opt.Node {
		return
	}
	if wait := max(time.Until(l.slips[0].due), time.Until(l.slips[0].retryAt), time.Until(l.retryAt)); wait > 0 {
		l.alarm = time.AfterFunc(wait, func() {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.plan(l)
		})
		return
	}
	l.taken, p.ready = true, append(p.ready, l)
	if p.carriers < maxCarriers {
		p.carriers++
		p.a.start(p.carry)
	}
}

func (p *post) carry() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.ready) > 0 && !p.a.Stopping() {
		l := p.ready[0]
		if p.ready = p.ready[1:]; len(l.slips) > 0 && time.Until(l.slips[0].due) <= 0 {
			p.deliver(l, l.slips[0])
		}
		l.taken = false
		p.plan(l)
	}
	p.carriers--
}

func (p *post) deliver(l *lane, s *slip) {
	epoch := p.epoch
	p.mu.Unlock()
	again, err := p.a.deliver(s.key, s.at)
	p.mu.Lock()
	switch {
	case err == nil:
		if s.retryAt, l.backoff = again, 0; again.IsZero() {
			p.remove(s)
		}
	case epoch == p.epoch:
		if l.backoff == 0 && !errors.Is(err, yr.ResourceNotEnough) && !p.a.Stopping() {
			p.a.opt.Log.Warn().Stringer("actor", l.to).Err(err).Msg("stored messages have to wait")
		}
		l.backoff = min(2*l.backoff+retryPause, maxBackoff)
		l.retryAt = time.Now().Add(l.backoff)
	}
}

func (l *lane) Len() int { return len(l.slips) }

func (l *lane) Less(i, j int) bool {
	s, t := l.slips[i], l.slips[j]
	return cmp.Or(s.due.Compare(t.due), cmp.Compare(s.created, t.created), cmp.Compare(s.key, t.key)) < 0
}

func (l *lane) Swap(i, j int) {
	l.slips[i], l.slips[j] = l.slips[j], l.slips[i]
	l.slips[i].index, l.slips[j].index = i, j
}

func (l *lane) Push(s any) {
	s.(*slip).index = len(l.slips)
	l.slips = append(l.slips, s.(*slip))
}

func (l *lane) Pop() any {
	last := len(l.slips) - 1
	l.slips[last], l.slips = nil, l.slips[:last]
	return nil
}
