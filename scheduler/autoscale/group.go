package autoscale

// Resource groups get nodes for all their bundles, or none.

import (
	"slices"

	"yr/scheduler"
)

// groupTrial is the placement of one group, which can be undone.
type groupTrial struct {
	*packing
	chosen []*bin
	taken  map[*bin][]scheduler.Plan // has a key for each chosen node
}

func (p *packing) placeGroups(shape scheduler.Group, count int) (placed int, outcome Outcome) {
	parts := p.partsOf(shape)
	for ; placed < count; placed++ {
		trial, before := groupTrial{packing: p, taken: map[*bin][]scheduler.Plan{}}, len(p.bins)
		if failed := trial.arrange(shape, parts); failed != nil {
			trial.giveBack()
			for _, b := range trial.chosen {
				b.use(-1)
			}
			p.truncate(before)
			return placed, failed.refusal()
		}
		for _, b := range trial.chosen {
			outcome = max(outcome, b.outcome())
		}
	}
	return placed, outcome
}

// arrange places all parts, or returns one that has no room.
func (t *groupTrial) arrange(shape scheduler.Group, parts []*part) (failed *part) {
	apart := shape.Strategy == scheduler.StrictSpread
	for _, part := range parts {
		b := t.choose(part, apart)
		if b == nil {
			return part
		}
		t.take(b, part.fit(b.Node)...)
	}
	if apart || parts[0] == parts[len(parts)-1] {
		return nil
	}
	// The scheduler may not find this arrangement of unequal bundles. The group would then wait forever beside its nodes.
	t.giveBack()
	for i := 0; !t.schedule(shape); i++ {
		if i == len(parts) || t.choose(parts[i], true) == nil {
			return parts[0]
		}
	}
	return nil
}

// choose returns the first node with room for a part, or nil. With fresh, it skips the nodes that it has chosen before.
func (t *groupTrial) choose(part *part, fresh bool) *bin {
	isChosen := func(b *bin) bool {
		_, chosen := t.taken[b]
		return chosen
	}
	at := slices.IndexFunc(t.bins, func(b *bin) bool { return !(fresh && isChosen(b)) && b.holds(part) })
	if at < 0 {
		if t.grow(part.pools...) == nil {
			return nil
		}
		at = len(t.bins) - 1
	}
	b := t.bins[at]
	if !isChosen(b) {
		t.chosen, t.taken[b] = append(t.chosen, b), nil
		b.use(1)
	}
	return b
}

// schedule takes the scheduler's own arrangement on the chosen nodes, if it finds one.
func (t *groupTrial) schedule(shape scheduler.Group) bool {
	state := &scheduler.State{}
	for _, b := range t.chosen {
		state.Nodes = append(state.Nodes, b.Node)
	}
	plan := scheduler.PlaceGroup(state, shape)
	for _, bundle := range plan.Bundles {
		t.take(t.chosen[slices.IndexFunc(t.chosen, func(b *bin) bool { return b.ID == bundle.Node })], bundle)
	}
	return plan.Verdict == scheduler.Placed
}

func (t *groupTrial) take(b *bin, plans ...scheduler.Plan) {
	b.apply((*scheduler.Node).Take, plans...)
	t.taken[b] = append(t.taken[b], plans...)
}

func (t *groupTrial) giveBack() {
	for b, plans := range t.taken {
		b.apply((*scheduler.Node).Give, plans...)
		t.taken[b] = nil
	}
}
