package server

// One time of leading: from taking the registry over to the end of it.

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"yr/master/internal/serial"
	"yr/master/table"
	"yr/pkg/cluster"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	// tick is how often silence is looked for.
	tick = 250 * time.Millisecond
	// writeTimeout bounds one write of the registry. It does not end when whoever
	// asked goes away: what became of it should be known.
	writeTimeout = 3 * time.Second
	// retryAfter paces what the registry does not answer.
	retryAfter = 200 * time.Millisecond
	// yield is how long a master stays away after another has taken over, though its
	// Leadership says otherwise: that cannot be true for longer.
	yield = time.Second
	// away is how long this process may have stood still and answer at once. After
	// more, another master may lead, and Leadership has noticed it comeBack later.
	away     = time.Second
	comeBack = 250 * time.Millisecond
	// maxClaims bounds the reigns that a restored registry is made to skip at once.
	maxClaims = 1000
)

// reign is one time of leading.
type reign struct {
	term  uint64 // what Leadership calls it
	epoch uint64 // what the registry and the nodes call it
	life  context.Context
	end   context.CancelCauseFunc

	firstSlotVersion uint64 // is above the maps of earlier reigns, also if the registry has lost those maps

	mourners *serial.Queue
	pulse    pulse
	settling atomic.Bool // a sweep has writes under way

	board  atomic.Pointer[board] // the slot map, as nodes see it
	replan chan struct{}         // capacity 1: the map may have to change
	urgent chan struct{}         // capacity 1: and keys wait for it

	storedEdition atomic.Value // an edition.Edition; changed under Server.writing
	hasGroups     atomic.Bool  // the stored slot map has groups of replicated keys

	// Protected by Server.mu:
	doubted bool   // the table may lack what the registry has
	round   *round // collects the inputs of the next slot map

	catchUpUntil time.Time        // until then a node's later cluster time is adopted
	caughtUp     chan struct{}    // closed when that is over early
	mayKnowTime  map[yr.Node]bool // the other members that have sent no reading yet
	timeSource   yr.Node          // the first node with a later time, whose next reading is final
}

// run waits for leadership and leads.
func (s *Server) run(life context.Context) {
	for life.Err() == nil {
		changes := s.options.Leadership.Changes()
		term, ok := s.options.Leadership.Leading()
		if !ok {
			wait(life, changes, yield)
			continue
		}
		if err := s.lead(life, term); errors.Is(err, cluster.ErrStale) {
			s.options.Log.Warn().Msg("another master has taken over")
			wait(life, nil, yield)
		}
	}
}

// lead takes over and decides until leadership is lost, and says why it ended.
func (s *Server) lead(life context.Context, term uint64) error {
	ctx, end := context.WithCancelCause(life)
	defer end(nil)
	r := &reign{
		term: term, life: ctx, end: end, mourners: serial.New(), round: newRound(),
		replan: make(chan struct{}, 1), urgent: make(chan struct{}, 1), caughtUp: make(chan struct{}),
	}
	r.board.Store(newBoard(nil))

	r.pulse.feel(time.Now())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer end(nil) // before the wait
	wg.Go(func() { s.watch(r) })

	last, err := s.takeOver(r)
	if err != nil {
		return err
	}
	wg.Go(func() { r.mourners.Run(ctx) })
	wg.Go(func() { s.keepSlots(r, last) })
	wg.Go(func() { s.keepTime(r) })
	wg.Go(func() { s.sweepRegistry(r) })
	if pools := s.options.Pools; pools != nil {
		wg.Go(func() { pools.Run(ctx, ledNodes{s, r}) })
	}
	ticker := time.NewTimer(retry.UntilTick(tick))
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			ticker.Reset(retry.UntilTick(tick))
			now := time.Now()
			s.mu.Lock()
			overdue, old := s.table.Expire(now), s.table.Forgettable(s.options.Clock.At(now))
			s.mu.Unlock()
			s.startProbes(r, &wg)
			if r.settling.CompareAndSwap(false, true) {
				wg.Go(func() {
					defer r.settling.Store(false)
					s.settle(r, overdue, old)
				})
			}
		case <-ctx.Done():
			s.mu.Lock()
			s.reign = nil
			s.mu.Unlock()
			s.options.Log.Info().Uint64("epoch", r.epoch).Msg("this master leads no more")
			return context.Cause(ctx)
		}
	}
}

// watch ends the reign when Leadership does.
func (s *Server) watch(r *reign) {
	for {
		changes := s.options.Leadership.Changes()
		if !s.leads(r.life, r) {
			r.end(nil)
			return
		}
		wait(r.life, changes, retry.UntilTick(tick))
	}
}

// leads asks Leadership whether the reign goes on, after a moment's thought if this
// process stood still.
func (s *Server) leads(ctx context.Context, r *reign) bool {
	if doubt := r.pulse.feel(time.Now()); doubt > 0 {
		s.options.Log.Warn().Msg("this process stood still; it answers again if it still leads then")
		wait(ctx, nil, doubt)
	}
	term, ok := s.options.Leadership.Leading()
	return ok && term == r.term && r.life.Err() == nil
}

// pulse tells whether this process stood still. Whoever works for the reign feels
// it, a few times a second at least.
type pulse struct {
	mu    sync.Mutex // protects what follows
	felt  time.Time
	doubt time.Time // until when nothing is to be believed
}

// feel says how long it takes yet until what Leadership says can be believed.
func (p *pulse) feel(now time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.felt.IsZero() && now.Sub(p.felt) > away {
		p.doubt = now.Add(comeBack)
	}
	p.felt = now
	return p.doubt.Sub(now)
}

// takeOver makes the registry obey, loads the table and begins to serve. It returns
// the slot map that the last leader left.
func (s *Server) takeOver(r *reign) (last storedSlots, err error) {
	var records []cluster.NodeRecord
	for {
		try, cancel := context.WithTimeout(r.life, writeTimeout)
		err := s.claim(try, r)
		if err == nil {
			records, err = s.options.Nodes.List(try)
		}
		if err == nil {
			last, err = s.loadSlots(try)
		}
		if err == nil {
			err = s.loadEdition(try, r)
		}
		if err == nil {
			err = s.resumeTime(try, r, records)
		}
		cancel()
		if err == nil {
			break
		}
		if r.life.Err() != nil {
			return storedSlots{}, context.Cause(r.life)
		}
		s.options.Log.Warn().Err(err).Msg("the registry cannot be taken over yet")
		wait(r.life, nil, retryAfter)
	}
	r.hasGroups.Store(last.slots != nil && len(last.slots.Groups.Uses) > 0)
	if f := s.options.Begun; f != nil {
		f(r.epoch)
	}
	s.mu.Lock()
	s.table.Reset(time.Now().Add(max(s.options.Overlap, time.Until(r.catchUpUntil))), records)
	s.table.InheritTimeouts(last.slots)
	s.reign = r
	s.mu.Unlock()
	s.options.Log.Info().Uint64("epoch", r.epoch).Int("nodes", len(records)).Msg("this master leads")
	for _, record := range records {
		if record.Life().HasFailed() {
			s.mourn(r, record)
		}
	}
	return last, nil
}

// claim takes the registry over. Its epoch may be behind what nodes have seen if
// the registry was restored from a backup: nodes serve no leader older than another.
func (s *Server) claim(ctx context.Context, r *reign) (err error) {
	for range maxClaims {
		r.epoch, err = s.options.Leader.TakeOver(ctx)
		r.firstSlotVersion = cmp.Or(s.options.Leader.RestoredSlotVersion(), r.epoch<<cluster.SlotEpochShift)
		if err != nil || r.epoch > s.seen.Load() {
			return err
		}
	}
	return nil
}

// mourn tells of a death.
func (s *Server) mourn(r *reign, dead cluster.NodeRecord) {
	if f := s.options.OnDead; f != nil {
		r.mourners.Add(func() { f(r.life, dead) })
	}
}

// settle stores the verdicts about who is overdue, forgets who is long gone, and reads the
// registry again if the table may lack something. If the registry does not answer,
// nobody is declared dead: the next tick tries again.
func (s *Server) settle(r *reign, overdue, old []table.Overdue) {
	if err := s.reconcile(r); err != nil {
		return
	}
	for _, o := range overdue {
		if err := s.declare(r.life, r, o, "no heartbeat for "+o.Silent.Round(tick).String()); err != nil {
			s.options.Log.Warn().Err(err).Str("node", string(o.ID)).Msg("the verdict about a silent node cannot be stored yet")
			return
		}
	}
	for _, o := range old {
		if err := s.forget(r, o); err != nil {
			return
		}
	}
}

func (s *Server) forget(r *reign, o table.Overdue) error {
	ctx, cancel := context.WithTimeout(r.life, writeTimeout)
	defer cancel()
	if err := s.options.Nodes.Forget(ctx, o.ID, o.Incarnation); err != nil {
		s.doubt(r, err)
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table.Forget(o.ID, o.Incarnation)
	return nil
}

// write performs a write of the registry and takes the record into the table.
func (s *Server) write(ctx context.Context, r *reign, f func(context.Context) (cluster.NodeRecord, error)) (cluster.NodeRecord, error) {
	select {
	case s.writing <- struct{}{}:
		defer func() { <-s.writing }()
	case <-ctx.Done():
		return cluster.NodeRecord{}, ctx.Err()
	}
	try, cancel := context.WithTimeout(r.life, writeTimeout)
	defer cancel()
	record, err := f(try)
	if err != nil {
		s.doubt(r, err)
		return record, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reign == r {
		s.table.Apply(time.Now(), record)
		r.replanSlots(!record.Life().IsMember() || record.HasPredecessor() || record.Outages > 0)
	}
	return record, nil
}

// doubt notes that a write has failed: it may have been made all the same, or the
// table is not as the registry is.
func (s *Server) doubt(r *reign, err error) {
	switch {
	case errors.Is(err, cluster.ErrStale):
		r.end(err)
		return
	case yr.CodeOf(err) == yr.ParamInvalid && !errors.Is(err, cluster.ErrFenced), yr.CodeOf(err) == yr.AlreadyRunning:
		return // refused for what was asked
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r.doubted = true
}

// reconcile reads the registry again after a doubt.
func (s *Server) reconcile(r *reign) error {
	s.mu.Lock()
	doubted := r.doubted
	s.mu.Unlock()
	if !doubted {
		return nil
	}
	select {
	case s.writing <- struct{}{}:
		defer func() { <-s.writing }()
	case <-r.life.Done():
		return r.life.Err()
	}
	ctx, cancel := context.WithTimeout(r.life, writeTimeout)
	defer cancel()
	records, err := s.options.Nodes.List(ctx)
	if err != nil {
		s.options.Log.Warn().Err(err).Msg("the registry does not answer")
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table.Reconcile(time.Now(), records)
	r.replanSlots(true)
	r.doubted = false
	return nil
}

// wait returns when something happens on changes, the time is over, or ctx ends.
func wait(ctx context.Context, changes <-chan struct{}, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-changes:
	case <-t.C:
	case <-ctx.Done():
	}
}
