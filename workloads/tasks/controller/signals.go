package controller

import (
	"crypto/rand"
	"fmt"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// Signals between invocations. Within a shard, a signal takes effect immediately. Across shards it is a record, written in the transaction
// of its cause and deleted in the transaction of its effect. The order of signals does not matter.

// signal is an effect of one invocation on another. The values are stored.
type signal string

const (
	hasChildren     signal = "children" // the receiver has keys under childrenOf
	hasWaiters      signal = "waiters"  // the receiver has keys under waitersOf
	cancelled       signal = "cancel"   // the receiver's parent was canceled
	dependencyEnded signal = "ended"    // a task that the receiver waits for has ended
)

func signalsTo(s Shard) string { return fmt.Sprintf("%s%d/", signalPrefix, s) }

// sendRemote stores a signal if the receiver is in another shard, and reports whether it did.
func (l *locator) sendRemote(id tasks.ID, sig signal) bool {
	to, other := l.remoteShard(id.Queue())
	if other {
		l.store.put(signalsTo(to)+rand.Text()+string(id), encode(sig))
	}
	return other
}

// signal delivers a signal to an invocation of any shard.
func (c *Controller) signal(id tasks.ID, sig signal) {
	if c.locator.sendRemote(id, sig) {
		return
	}
	switch v := c.load(id); {
	case v == nil && (sig == hasChildren || sig == hasWaiters): // the receiver was deleted while the signal was in flight
		for c.wakeWaiterPage(id) {
			continue
		}
		c.store.removeAll(extrasOf(id))
	case v == nil:
	case sig == hasChildren && !v.Children:
		c.change(v, func(v *tasks.Invocation) { v.Children, v.Extras = true, true })
	case sig == hasWaiters && !v.Awaited:
		c.change(v, func(v *tasks.Invocation) { v.Awaited, v.Extras = true, true })
	case sig == cancelled && v.Ended == 0:
		c.change(v, c.cancel)
	case sig == dependencyEnded && v.Missing > 0:
		c.change(v, (*tasks.Invocation).DependencyEnded)
	}
}

// receiveSignals applies signals from other shards until the controller stops.
func (c *Controller) receiveSignals() {
	c.opt.WatchPrefix(c.ctx, signalsTo(c.shard), func(signals []durable.Record) {
		if len(signals) == 0 {
			return
		}
		done := make(chan struct{})
		c.submit(func() {
			for _, r := range signals {
				var sig signal
				if c.store.check(decode(r, &sig)) {
					c.signal(idIn(r.Key), sig)
				}
				c.store.reserve()
				c.store.remove(r.Key)
			}
			c.store.afterCommit(func() { close(done) })
		})
		select {
		case <-done:
		case <-c.ctx.Done():
		}
	})
}
