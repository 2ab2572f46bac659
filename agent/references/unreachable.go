package references

// StopWaiting lets WhenAnswered continue without the responses of unreachable nodes. The requests stay pending.
func (t *Table[P]) StopWaiting(unreachable func(P) bool) {
	if len(t.open) == 0 {
		return
	}
	for _, b := range t.borrowed {
		if !b.granted && t.open[b.number] && unreachable(b.from) {
			t.settle(&borrow[P]{number: b.number})
		}
	}
}
