package references

import (
	"slices"

	"yr/pkg/yr"
)

// Objects that outlive their owner. When a node drains, each node that references one of its objects keeps a copy and becomes a
// successor. If the owner refuses a request or is gone, its successors are tried in order.

// Inherit records that this node has taken over an object and its bytes.
func (t *Table[P]) Inherit(object yr.ID) { t.inherited[object] = struct{}{} }

// Inherited reports whether this node has taken over an object.
func (t *Table[P]) Inherited(object yr.ID) bool {
	_, ok := t.inherited[object]
	return ok
}

// AddSuccessor records that another node has taken over objects of an owner.
func (t *Table[P]) AddSuccessor(home, heir yr.Tag) {
	if !slices.Contains(t.heirs[home], heir) {
		t.heirs[home] = append(t.heirs[home], heir)
	}
}

// HasSuccessors reports whether any node has taken over objects of an owner.
func (t *Table[P]) HasSuccessors(home yr.Tag) bool { return len(t.heirs[home]) > 0 }

// trySuccessor requests an object from the next successor. It returns false if none is left.
func (t *Table[P]) trySuccessor(object yr.ID, b *borrow[P]) bool {
	heirs := t.heirs[object.Tag()]
	next := slices.IndexFunc(heirs, func(heir yr.Tag) bool { return !slices.Contains(b.tried, heir) })
	if next < 0 || b.dropped || t.Inherited(object) {
		return false
	}
	var nobody P
	b.from, b.heir, b.tried = nobody, heirs[next], append(b.tried, heirs[next])
	if b.granted {
		b.granted = false
		t.ask(b)
	}
	t.borrowAt(b.heir.NewID(), object, b)
	return true
}
