// This file works out which nodes held a key, and decides whether the faults explain its loss. It does no I/O.

package mixed

import (
	"slices"
	"strings"

	"yr/pkg/yr"
)

type key struct {
	Tenant yr.Tenant // empty for a client of the data system
	Name   string
}

func (k key) slot() yr.Slot { return yr.SlotOf(k.Tenant, []byte(k.Name)) }

// A workload is a tenant's kind of work whose workers the cluster starts by itself.
type workload struct{ tenant, kind string }

// A slotMap has the nodes with a complete copy of each slot.
type slotMap map[yr.Slot][]string

// A placement is what the test has observed just before a fault.
type placement struct {
	at      instant
	members []string
	slots   []slotMap        // any of them may have been in force when the fault began
	values  map[key][]string // the holders of large values
	hosts   map[workload][]string
}

// slotHolders returns the nodes of a key's slot in each map.
func (p placement) slotHolders(k key) (holders [][]string) {
	for _, m := range p.slots {
		holders = append(holders, m[k.slot()])
	}
	return holders
}

// predates reports whether the placement was observed too early to show the report's value.
func (p placement) predates(r report) bool { return r.Acknowledged == 0 || p.at < r.Acknowledged }

// valueHolders returns the nodes that may have had the bytes of a large value at a fault, except for readers' copies.
func (j judge) valueHolders(r report, e event) []string {
	if r.Writer == "" {
		return nil
	}
	holders := slices.Clone(e.before.values[r.Key])
	if r.Acknowledged == 0 { // The key has the observed value or the new one.
		holders = append(holders, r.Writer)
	} else if e.before.predates(r) {
		holders = []string{r.Writer}
	}
	if j.secondHolders { // A full node keeps such values.
		return holders
	}
	for _, offer := range j.events {
		if offer.effect == overflows && offer.overlaps(e.before.at, e.began) && slices.Contains(holders, offer.node) {
			holders = append(holders, strings.TrimPrefix(offer.name, overflowName))
		}
	}
	return holders
}

// explainsLoss reports whether the test has destroyed the last copy of a key since it was last written or read.
func (j judge) explainsLoss(r report) bool {
	if r.Missing {
		return j.mayHaveLostAnyKey(r)
	}
	return slices.ContainsFunc(j.events, func(e event) bool {
		destroys := e.effect == dies && e.overlaps(max(r.Began, r.Seen), r.Ended)
		return destroys && (j.destroysSlot(r, e) || j.destroysBytes(r, e))
	})
}

// mayHaveLostAnyKey reports whether a node has lost power while another was away. From then on, any missing key with
// the prefix of a replicated key may be reported lost.
func (j judge) mayHaveLostAnyKey(r report) bool {
	return slices.ContainsFunc(j.events, func(e event) bool {
		return e.effect == dies && e.began <= r.Ended && j.besides(e, copyTime, func(event) bool { return true })
	})
}

// copyTime is how many seconds after a node's absence its keys may still lack their second copy.
const copyTime = 20

// besides reports whether a matching fault has taken another node away during a death, or up to so many seconds before.
func (j judge) besides(death event, seconds instant, matches func(event) bool) bool {
	return slices.ContainsFunc(j.events, func(e event) bool {
		near := e.began <= death.ended && death.began <= e.ended+seconds
		return near && e.node != death.node && e.takesAway() && matches(e)
	})
}

func (j judge) destroysSlot(r report, death event) bool {
	heldSlot := func(e event) bool { return slices.Contains(slices.Concat(e.before.slotHolders(r.Key)...), e.node) }
	return slices.ContainsFunc(death.before.slotHolders(r.Key), func(holders []string) bool {
		switch {
		case !slices.Contains(holders, death.node):
			return false
		case len(holders) == 1: // The test, and not the cluster, must have taken the other copy away.
			return j.besides(death, copyTime, heldSlot)
		}
		return j.besides(death, 0, func(e event) bool { return slices.Contains(holders, e.node) })
	})
}

func (j judge) destroysBytes(r report, death event) bool {
	holders := j.valueHolders(r, death)
	switch {
	case !slices.Contains(holders, death.node):
		return false
	case !j.secondHolders:
		return true
	case death.before.predates(r): // Any other node may be the second holder.
		return j.besides(death, 0, func(e event) bool { return e.effect == dies })
	case len(holders) == 1:
		return j.besides(death, copyTime, func(e event) bool {
			held := e.before.predates(r) && r.Began < e.ended || slices.Contains(j.valueHolders(r, e), e.node)
			return held && e.effect != silences
		})
	}
	return j.besides(death, 0, func(e event) bool { return e.effect == dies && slices.Contains(holders, e.node) })
}
