package actors

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// The choice of a host for a turn.

const (
	listenGrace = 30 * time.Second // a program may register before it listens
	avoidTime   = 5 * time.Minute  // how long other hosts are preferred after a host times out
)

// program is a registered host.
type program struct {
	Program
	key  string
	at   durable.Revision
	host Host // nil if the program is on another node

	running    atomic.Int64
	responded  atomic.Bool
	avoidUntil atomic.Int64 // Unix time
}

// cost ranks hosts: responsive hosts first, then local hosts, then by load.
func (p *program) cost(now int64) int64 {
	cost := p.running.Load()
	if p.host == nil {
		cost += 1 << 20
	}
	if now < p.avoidUntil.Load() {
		cost += 1 << 21
	}
	return cost
}

// hostedElsewhere reports whether a type has hosts, and none on this node.
func (c *catalog) hostedElsewhere(t *Type) (elsewhere bool) {
	for _, p := range c.hosts[t.id()] {
		if p.host != nil {
			return false
		}
		elsewhere = elsewhere || c.nodes[p.Node] != nil
	}
	return elsewhere
}

// run sends a turn to the first host that accepts it. It returns ErrBusy if none does.
func (a *Actors) run(t *Turn, anywhere bool) (Outcome, error) {
	now, c := time.Now(), a.catalog.Load()
	t.Deadline = now.Add(a.opt.Timeout)
	if t.Type.Code != nil {
		return a.opt.Workers.Run(a.running, t)
	}
	hosts := c.hosts[t.Type.id()]
	if len(hosts) > 1 {
		first := rand.IntN(len(hosts)) //nolint:gosec // among equals
		hosts = slices.Concat(hosts[first:], hosts[:first])
		slices.SortStableFunc(hosts, func(p, q *program) int { return cmp.Compare(p.cost(now.Unix()), q.cost(now.Unix())) })
	}
	for _, p := range hosts {
		out, err := Outcome{}, ErrBusy
		if p.host != nil {
			out, err = a.runLocal(p, t)
		} else if m := c.nodes[p.Node]; anywhere && m != nil {
			out, err = a.peers.relay(a.running, m, t)
		}
		if !errors.Is(err, ErrBusy) {
			return out, err
		}
	}
	return Outcome{}, ErrBusy
}

func (a *Actors) runLocal(p *program, t *Turn) (Outcome, error) {
	p.running.Add(1)
	defer p.running.Add(-1)
	out, err := p.host.Run(a.running, t)
	switch {
	case err == nil:
		p.responded.Store(true)
	case errors.Is(err, yr.DeadlineExceeded):
		p.avoidUntil.Store(time.Now().Add(avoidTime).Unix())
	case errors.Is(err, ErrGone):
		if p.responded.Load() || time.Since(p.Since) > listenGrace {
			_, _ = a.store.swap(p.at, removal(p.key)) // on failure, the next turn removes it
		}
		err = ErrBusy
	}
	return out, err
}
