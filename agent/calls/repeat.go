package calls

import (
	"slices"
	"time"

	"yr/agent/jobs"
	"yr/agent/objects"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// Generators that may run again after their first item. Every run starts at item 0. An item that the caller has got
// already is dropped, unless its object is pending because it was lost.

// cannotRepeat reports whether the call is a generator that has yielded, and whose caller has not allowed a second run.
func (c *Call) cannotRepeat() bool { return c.hasYielded() && !c.items.retry }

// RetryOption names what would have let the call run again.
func (c *Call) RetryOption() string {
	option := c.Job.OptionName("retry_times")
	if c.cannotRepeat() {
		return option + " and " + c.Job.OptionName("retry_items")
	}
	return option
}

// OtherReconstructs reports whether a call other than c has to yield a lost item again.
func (s *Set) OtherReconstructs(c *Call) bool {
	return slices.ContainsFunc(s.calls, func(other *Call) bool {
		return other != c && other.items != nil && other.items.lostBelow > 0
	})
}

// stallInterval is the time between two searches for reconstructions that get no worker.
const stallInterval = 15 * time.Second

// unblockReconstructions lifts the windows of a job whose reconstruction was queued at two searches in a row. A paused
// generator may hold the only GPU, while its caller waits for a lost item that needs this GPU.
func (t *Table) unblockReconstructions() {
	if len(t.generators) == 0 || t.loop.Since(t.stallSearchedAt) < stallInterval {
		return
	}
	t.stallSearchedAt = t.loop.Now()
	stalled := make(map[*jobs.Job]bool)
	for _, c := range t.generators {
		queued := c.items.lostBelow > 0 && c.state == Queued
		if queued && c.items.wasQueued {
			stalled[c.Job] = true
		}
		c.items.wasQueued = queued
	}
	for _, c := range t.generators {
		if stalled[c.Job] && c.state == Running {
			c.LiftBackpressure()
		}
	}
}

// handleRepeatedItem takes an item that an earlier run has yielded too.
func (c *Call) handleRepeatedItem(index uint64, v *wire.Value, maker *objects.Client) {
	t, g, id := c.table, c.items, ItemID(c.ID, index)
	g.next = index + 1
	if g.next >= g.lostBelow && !g.restarting {
		g.lostBelow = 0
	}
	if o := t.objects.Get(id); o != nil && o.State == store.Pending {
		t.borrowNested(v, maker)
		t.objects.SetResult(maker, o, v)
	} else {
		t.objects.Discard(maker, id, *v)
	}
}

// recordItem adds an item that could be lost to the lineage. The call is kept from its first such item on, because
// other calls may read that item and end before this one.
func (c *Call) recordItem(id yr.ID) {
	t, g := c.table, c.items
	if t.peers.Standalone() || c.caller.Peer != nil || c.Job.Ended() || !(lineageObjects{t.objects}).Shared(id) {
		return
	}
	if g.kept == nil {
		if c.loadArguments() != nil {
			return
		}
		description := c.describeForLineage()
		if description.Runs == 0 {
			return
		}
		g.kept = t.lineage.KeepGenerator(description)
		c.copyTo(g.kept)
	}
	t.lineage.AddItem(g.kept, id)
}

// itemLost makes an unfinished generator yield an item again. A run that has passed the item is stopped and started
// again. Waiting for its end could deadlock, because the caller may not take further items until it has the lost one.
func (c *Call) itemLost(id yr.ID) {
	g, index := c.items, id.Seq()-c.ID.Seq()-1
	g.lostBelow = max(g.lostBelow, index+1)
	if c.worker != nil && index < g.next && !g.restarting {
		g.restarting = true
		c.sendTaken(wire.TakesAgain)
	}
}

// interceptResult handles a worker's result that must not become the generator's result, and reports whether it did.
func (c *Call) interceptResult(values []wire.Value) bool {
	switch g := c.items; {
	case c.worker == nil || g.taken == wire.TakesNone:
		return false
	case g.restarting && g.kept.SpendRun():
		c.table.retries++
		c.Requeue()
		return true
	case g.next < g.given && !IsFailure(values):
		c.Failf(yr.InvokeUsage, "it has yielded %d items when it ran again, and %d before; "+
			"a generator that is retried must yield the same items in every run", g.next, g.given)
		return true
	}
	return false
}

// endItemLineage is called at the end of a generator that is in the lineage. No lost item stays pending without a run.
func (c *Call) endItemLineage(result []wire.Value) {
	t, kept := c.table, c.items.kept
	kept.Call.items = &items{retry: true, given: c.items.given, taken: c.items.given, lostBelow: c.items.given, kept: kept}
	t.lineage.GeneratorEnded(kept)
	wasDropped := c.items.taken == wire.TakesNone // its caller may still hold earlier items
	for _, id := range kept.Items() {
		switch o := t.objects.Get(id); {
		case o == nil || o.State != store.Pending:
		case wasDropped && t.lineage.Maker(id) != nil:
			t.lineage.Again(kept, kept.Cause)
		case IsFailure(result):
			t.objects.SetResult(nil, o, new(result[0]))
		default:
			t.objects.SetResult(nil, o, new(objects.ErrorValue(yr.E("get "+id.String(), yr.Communication,
				"object %s is lost: %s. Its generator has ended without yielding it again; call it again", id, kept.Cause))))
		}
	}
}
