package references

import (
	"slices"

	"yr/pkg/yr"
)

// Objects that outlive their home. When a node is drained, each node that has a reference
// there inherits the object: it keeps a copy of its own, and lends it to whom it passes the
// reference. So where the home refuses, or is gone, its heirs are asked in turn.

// Inherit is told that an object's value, and its bytes, are on this node for good.
func (t *Table[P]) Inherit(object yr.ID) { t.inherited[object] = struct{}{} }

// Inherited reports whether that is so.
func (t *Table[P]) Inherited(object yr.ID) bool {
	_, ok := t.inherited[object]
	return ok
}

// Heir is told that another node has inherited objects of a home.
func (t *Table[P]) Heir(home, heir yr.Tag) {
	if !slices.Contains(t.heirs[home], heir) {
		t.heirs[home] = append(t.heirs[home], heir)
	}
}

// HasHeirs reports whether some node has inherited objects of a home.
func (t *Table[P]) HasHeirs(home yr.Tag) bool { return len(t.heirs[home]) > 0 }

// askHeir asks the next heir for an object, and reports whether there is one to ask.
func (t *Table[P]) askHeir(object yr.ID, b *borrow[P]) bool {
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
