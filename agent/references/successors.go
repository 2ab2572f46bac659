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
func (t *Table[P]) AddSuccessor(home, successor yr.Tag) {
	if !slices.Contains(t.heirs[home], successor) {
		t.heirs[home] = append(t.heirs[home], successor)
	}
}

// RemoveSuccessors forgets the successors for which outdated is true.
func (t *Table[P]) RemoveSuccessors(outdated func(home, successor yr.Tag) bool) {
	for home, successors := range t.heirs {
		t.heirs[home] = slices.DeleteFunc(successors, func(successor yr.Tag) bool { return outdated(home, successor) })
		if len(t.heirs[home]) == 0 {
			delete(t.heirs, home)
		}
	}
}

// Homes returns the tags of the objects that this node has inherited or borrowed.
func (t *Table[P]) Homes() map[yr.Tag]bool {
	homes := map[yr.Tag]bool{}
	for object := range t.inherited {
		homes[object.Tag()] = true
	}
	for object := range t.borrowed {
		homes[object.Tag()] = true
	}
	return homes
}

// HasSuccessors reports whether any node has taken over objects of an owner.
func (t *Table[P]) HasSuccessors(home yr.Tag) bool { return len(t.heirs[home]) > 0 }

// trySuccessor requests an object from the next successor. It returns false if none is left.
func (t *Table[P]) trySuccessor(object yr.ID, b *borrow[P]) bool {
	successors := t.heirs[object.Tag()]
	next := slices.IndexFunc(successors, func(successor yr.Tag) bool { return !slices.Contains(b.tried, successor) })
	if next < 0 || b.dropped || t.Inherited(object) {
		return false
	}
	var nobody P
	t.OnLender(object, nobody)
	b.from, b.heir, b.tried = nobody, successors[next], append(b.tried, successors[next])
	if b.granted {
		b.granted = false
		t.ask(b)
	}
	t.borrowAt(b.heir.NewID(), object, b)
	return true
}
