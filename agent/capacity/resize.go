package capacity

import "yr/pkg/yr"

// Resize turns a running worker's claim into one that needs the same apart from memory. It does so if the node and the tenant's
// quota have the memory, and confirm agrees.
func (l *Ledger) Resize(c, to *Claim, confirm func() bool) bool {
	growth := to.Need[yr.Memory] - c.Need[yr.Memory]
	fits := growth <= 0 || growth <= l.node.Available[yr.Memory] && l.quotaRefusal(to, []*Claim{c}) == nil
	if !fits || l.node.Cordoned || !confirm() {
		return false
	}
	l.remove(&c.reservation)
	c.Owner, c.Options, c.Need, c.Shape = to.Owner, to.Options, to.Need, to.Shape
	take := yr.Resources{yr.Memory: growth}
	take.Add(c.plan.Take)
	if take[yr.Memory] == 0 {
		delete(take, yr.Memory)
	}
	c.owner, c.plan.Take = to.Owner, take
	l.insert(&c.reservation)
	l.Changed()
	l.ReportSoon()
	return true
}
