package values

import (
	"yr/pkg/yr"
	"yr/store"
)

// Copies of other nodes' values. While a session reads one, this node has a reference
// where the value was written. After that the copy stays as long as there is room and the
// value lives, but the reference is given back: nobody need wait for who might read it
// again, and the other node says when the value is gone.

// Gave is told that a session was given the place of a value.
//
// hot: every large value that is read.
func (o *Objects[W]) Gave(name *store.Name[W]) {
	if name.ID.Tag() == o.tag || o.copies[name.ID] {
		return
	}
	if o.cache.References(name) == 0 && o.cache.Retain(name.ID, 1) != nil {
		return
	}
	o.copies[name.ID] = true
}

// Copied reports whether an object is another node's value that was read here.
func (o *Objects[W]) Copied(object yr.ID) bool { return o.copies[object] }

// returnCopies gives references back to values that nobody reads any more.
func (o *Objects[W]) returnCopies() {
	for id := range o.copies {
		name := o.names.Get(id)
		asked, granted := o.host.Borrowed(id)
		switch {
		case name == nil || !asked:
			delete(o.copies, id)
		case granted && name.References() == 1 && len(name.Waiters) == 0 && o.cache.References(name) == 1:
			delete(o.copies, id)
			o.host.GiveBack(id)
		}
	}
}
