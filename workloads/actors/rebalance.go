package actors

// Rebalancing: a node releases active actors that would be activated on another node now.

import (
	"time"

	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	// A round releases a tenth of those actors, within these bounds.
	minReleases, maxReleases = 16, 1024
)

func (a *Actors) rebalanceLoop() {
	for a.opt.Rebalance > 0 && retry.Sleep(a.accepting, a.opt.Rebalance) {
		misplaced := a.movable()
		misplaced = misplaced[:min(len(misplaced), max(len(misplaced)/10, minReleases), maxReleases)]
		a.warmUp(a.accepting, a.catalog.Load(), misplaced)
		for _, act := range misplaced {
			act.releaseWhenIdle()
		}
	}
}

// releaseWhenIdle saves and deactivates an actor as soon as its mailbox is empty.
func (act *activation) releaseWhenIdle() {
	act.mu.Lock()
	act.idleBy, act.moving = time.Now(), true
	act.mu.Unlock()
	act.onTimer()
}

// chooseForClass picks the node of an actor that any node can run. It avoids spare nodes.
func (c *catalog) chooseForClass(id yr.Actor) *member {
	first := c.pickMember(id.String())
	if first == nil || !first.Spare {
		return first
	}
	var chosen *member
	var best uint64
	for node, m := range c.nodes {
		if score := rank(id.String(), string(node)); !m.Spare && !m.Draining && m.beats(chosen, score, best) {
			chosen, best = m, score
		}
	}
	if chosen == nil {
		return first
	}
	return chosen
}
