package engine

import (
	"context"

	"github.com/hashicorp/raft"
)

// leadership is one term in which this voter leads.
type leadership struct {
	term uint64
	time *leaderTime
	due  *expirySignal
	pins *pinner
	ctx  context.Context
	end  context.CancelFunc
}

// Leading says whether this voter leads the group now, and in which epoch. Epochs
// only grow, and no two voters ever lead in the same one. A paused voter may be
// wrong about now, so what must not be done twice has to carry the epoch.
func (g *Group) Leading() (epoch uint64, ok bool) {
	if l := g.leading.Load(); l != nil {
		return l.term, true
	}
	return 0, false
}

// Leadership returns a channel that is closed when Leading or LeaderAddress may
// have changed; then ask again.
func (g *Group) Leadership() <-chan struct{} { return *g.change.Load() }

// LeaderAddress is where the leader is, as far as this voter knows; "" if it knows none.
func (g *Group) LeaderAddress() string {
	if g.raft == nil || g.withdrawn.Load() {
		return ""
	}
	address, _ := g.raft.LeaderWithID()
	return string(address)
}

// changed tells those who wait for Leadership.
func (g *Group) changed() {
	next := make(chan struct{})
	close(*g.change.Swap(&next))
}

// followLeadership turns Raft's notices into leaderships.
func (g *Group) followLeadership() {
	observed := make(chan raft.Observation, 16)
	observer := raft.NewObserver(observed, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	g.raft.RegisterObserver(observer)
	defer g.raft.DeregisterObserver(observer)
	for {
		select {
		case <-g.life.Done():
			return
		case <-observed:
			g.changed()
		case leads := <-g.notify:
			g.stepDown()
			if leads {
				g.begin()
			}
		}
	}
}

// begin leads, once everything that was ever acknowledged is in the tables.
func (g *Group) begin() {
	term := g.raft.CurrentTerm()
	if err := g.raft.Barrier(0).Error(); err != nil {
		return // lost again: the next notice says so
	}
	if g.raft.State() != raft.Leader || g.raft.CurrentTerm() != term || g.life.Err() != nil {
		return
	}
	l := &leadership{
		term: term, due: newExpirySignal(), pins: newPinner(),
		time: newLeaderTime(g.options.Clock, logTime(g.fsm.m.now.Load())),
	}
	l.ctx, l.end = context.WithCancel(g.life)
	g.leading.Store(l)
	g.wg.Go(func() { g.expire(l) })
	g.changed()
	if g.life.Err() != nil || g.withdrawn.Load() {
		g.stepDown() // Close or watchDisk may have looked before there was anything to end
	}
}

// stepDown ends the present leadership, if there is one.
func (g *Group) stepDown() {
	l := g.leading.Swap(nil)
	if l == nil {
		return
	}
	l.end()
	g.hub.reset(g.notLeader())
	g.changed()
}

func (g *Group) notLeader() error {
	if g.life.Err() != nil || g.Err() != nil {
		return g.ended()
	}
	leader := g.LeaderAddress()
	if leader == g.options.Address {
		leader = "" // elected, and not ready yet
	}
	return &NotLeaderError{Leader: leader}
}

// expire ends leases and records in this leadership.
func (g *Group) expire(l *leadership) {
	e := &expirer{time: l.time, due: l.due,
		next: func() (logTime, error) {
			done, err := g.fsm.view()
			if err != nil {
				return 0, err
			}
			defer done()
			return g.fsm.m.nextExpiry()
		},
		propose: func(ctx context.Context) (bool, error) {
			out, err := g.do(ctx, op{kind: opExpire})
			return out.result.OK, err
		},
	}
	if err := e.run(l.ctx); err != nil && g.life.Err() == nil {
		g.fail(err)
	}
}

// takeOver makes a lone voter the leader without waiting for an election timeout:
// nobody else could win.
func (g *Group) takeOver(ctx context.Context) error {
	id, address := raft.ServerID(g.options.Node), raft.ServerAddress(g.options.Address)
	request := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: g.transport.EncodePeer(id, address)}}
	if err := g.transport.TimeoutNow(id, address, request, &raft.TimeoutNowResponse{}); err != nil {
		return err
	}
	g.transport.CloseStreams() // the connection to itself is needed no more
	for {
		changed := g.Leadership()
		if _, ok := g.Leading(); ok {
			return nil
		}
		select {
		case <-changed:
		case <-g.failed:
			return g.Err()
		case <-ctx.Done():
			return refused(ctx)
		}
	}
}

// configuration is who is in the group.
func (g *Group) configuration() (raft.Configuration, error) {
	f := g.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return raft.Configuration{}, g.ended()
	}
	return f.Configuration(), nil
}

// votersChanged is called with every committed configuration.
func (g *Group) votersChanged(c raft.Configuration) {
	voters, self := 0, false
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter {
			voters++
			self = self || s.ID == raft.ServerID(g.options.Node)
		}
	}
	g.alone.Store(self && voters == 1)
}

// appendEntries is how many log entries are sent to a follower at once.
const appendEntries = 64
