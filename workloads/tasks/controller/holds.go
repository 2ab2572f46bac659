package controller

// A hold says that an invocation needs something whose retention is over: another invocation, or a stored value.
// Collection does not look at what is held until the holder restarts, ends or is deleted.

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// noRound is stored in a hold that does not last for a whole round of its holder.
const noRound = -1

// addReader notes that the replays of reader's present round will read an invocation.
func (c *Controller) addReader(v, reader *tasks.Invocation) {
	c.store.reserve()
	if !v.Extras {
		c.signal(v.ID, hasWaiters) // sets Extras, also in another shard
	}
	c.store.put(readersOf(v.ID)+string(reader.ID), encode(reader.Round))
}

// holderOf returns an open invocation that may still read the result of v, or nil.
func (c *Controller) holderOf(v *tasks.Invocation) *tasks.Invocation {
	needs := func(reader *tasks.Invocation, round int) bool {
		return isOpen(reader) && (reader.Round == round || bytes.Contains(reader.Input, []byte(v.ID)))
	}
	if parent := c.loadAny(v.Parent); isOpen(parent) && needs(parent, c.roundOfChild(parent, v.ID)) {
		return parent
	}
	if !v.Extras {
		return nil
	}
	for r := range c.store.committed(readersOf(v.ID)) {
		var round int
		reader := c.loadAny(idIn(r.Key))
		if c.store.check(decode(r, &round)) && needs(reader, round) {
			return reader
		}
	}
	return nil
}

// roundOfChild returns the round in which a parent started a child. Releases up to 0.4.0 did not store the round, and
// a cancellation deletes it. Such a child is assigned to the present round.
func (c *Controller) roundOfChild(parent *tasks.Invocation, child tasks.ID) int {
	key, round := childrenOf(parent.ID)+string(child), parent.Round
	r, _, err := c.opt.Records.Get(c.ctx, key)
	if c.store.check(err) && len(r.Value) > 0 {
		c.store.check(decode(r, &round))
	} else {
		c.store.put(key, encode(round))
	}
	return round
}

// holdValue keeps a stored value for one round of an invocation, and after that for as long as valuesOf has it.
func (s *store) holdValue(holder tasks.ID, round int, name string) {
	s.reserve()
	s.put(holdsOf(holder)+name, encode(round))
	s.put(holdersOf(name)+string(holder), nil)
}

// releaseHolds reviews the holds of the invocations in changedHolders. One read passes over all that have none.
func (c *Controller) releaseHolds() {
	const readAhead = 32
	var ids []tasks.ID
	c.walk(func(from string) string {
		if from == "" && len(c.changedHolders) > 0 {
			ids = slices.AppendSeq(ids, maps.Keys(c.changedHolders))
			slices.Sort(ids)
			c.changedHolders = map[tasks.ID]bool{}
		}
		for len(ids) > 0 && durable.PrefixEnd(holdsOf(ids[0])) <= from {
			ids = ids[1:]
		}
		if len(ids) == 0 {
			return ""
		}
		page := c.store.page(holdPrefix, max(from, holdsOf(ids[0])), readAhead)
		c.reviewHolds(page.Records, func(id tasks.ID) bool {
			_, found := slices.BinarySearch(ids, id)
			return found
		})
		return nextPage(page)
	})
}

// reviewHolds deletes the holds that the selected holders no longer need, and makes collection look at what was held.
func (c *Controller) reviewHolds(holds []durable.Record, selected func(tasks.ID) bool) {
	var holder *tasks.Invocation
	for _, r := range holds {
		rest := strings.TrimPrefix(r.Key, holdPrefix)
		id, name, round := tasks.ID(rest[:idLen]), rest[idLen:], 0
		if !selected(id) || !c.store.check(decode(r, &round)) {
			continue
		}
		if holder == nil || holder.ID != id {
			holder = c.load(id)
		}
		if c.stillHolds(holder, round, name) {
			continue
		}
		c.store.reserve()
		c.store.remove(r.Key)
		expiries := taskExpiriesOf
		if len(name) == valueNameLen {
			expiries = valueExpiriesOf
			c.store.remove(holdersOf(name) + string(id))
		}
		f, err := c.Function(c.ctx, tasks.ID(name).Queue())
		if c.store.check(err) && f != nil {
			// The key is new, because another shard may be deleting an earlier entry right now.
			longAgo := tasks.Time(rand.Uint32()) //nolint:gosec // no secret
			c.store.put(expiries(f.Project)+sortable(longAgo)+name, nil)
		}
	}
}

func (c *Controller) stillHolds(holder *tasks.Invocation, round int, name string) bool {
	if len(name) == valueNameLen { // an ended holder can be retried
		return holder != nil && (holder.Round == round || slices.Contains(c.valuesOf(holder), name))
	}
	return isOpen(holder) && holder.Round == round
}
