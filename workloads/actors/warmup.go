package actors

// Before actors move, the nodes that will receive them start the processes of their classes.

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"
)

const (
	// warmUpTimeout bounds the wait for those processes. After it, the first turn waits for the rest of the start.
	warmUpTimeout = 10 * time.Second
	// A node that refuses a turn within promptRefusal has not waited for a starting process, and is not asked again.
	promptRefusal = time.Second
)

// WarmUpSuccessors prepares the nodes that will activate this node's actors when it has stopped.
func (a *Actors) WarmUpSuccessors(ctx context.Context) {
	afterStop := *a.catalog.Load()
	afterStop.nodes = maps.Clone(afterStop.nodes)
	delete(afterStop.nodes, a.opt.Node)
	a.warmUp(ctx, &afterStop, a.movableIn(&afterStop))
}

// warmUp starts class processes on the nodes that a catalog chooses. The actors keep serving here in the meantime.
func (a *Actors) warmUp(ctx context.Context, c *catalog, movable []*activation) {
	ctx, cancel := context.WithTimeout(ctx, warmUpTimeout)
	defer cancel()
	type host struct {
		*member
		*Type
	}
	started := map[host]bool{}
	var starting sync.WaitGroup
	for _, act := range movable {
		t := c.typeOf(act.Actor, act.typeName, "")
		if t == nil || t.Code == nil {
			continue
		}
		if m := c.choose(act.Actor, t); m != nil && !started[host{m, t}] {
			started[host{m, t}] = true
			starting.Go(func() { a.awaitProcess(ctx, m, &Turn{Message: Message{To: act.Actor}, Type: t}) })
		}
	}
	starting.Wait()
}

// awaitProcess sends a turn without an action until a process has taken it. On failure, the first turn starts one.
func (a *Actors) awaitProcess(ctx context.Context, m *member, empty *Turn) {
	for ctx.Err() == nil {
		began := time.Now()
		if _, err := a.peers.relay(ctx, m, empty); !errors.Is(err, ErrBusy) || time.Since(began) < promptRefusal {
			return
		}
	}
}
