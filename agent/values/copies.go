package values

import (
	"maps"

	"yr/pkg/yr"
	"yr/store"
)

// Copies of other nodes' values. While a session reads a copy, this node holds a reference at the value's node. Afterwards it releases the
// reference, so that the value can be freed. The copy stays cached until it is evicted, or the value's node invalidates it.

// TrackCopy records that a session was given a value's location, in case the value is a copy.
//
// hot: every large value that is read.
func (o *Objects[W]) TrackCopy(name *store.Name[W], tenant yr.Tenant, key []byte) {
	if name.ID.Tag() == o.tag {
		return
	}
	if o.cache.References(name) == 0 && o.cache.Retain(name.ID, 1) != nil {
		return
	}
	o.copies[name.ID] = true
	if o.copyKeys[name.ID] != nil {
		return
	}
	if len(o.copyKeys) >= o.pruneAt {
		maps.DeleteFunc(o.copyKeys, func(id yr.ID, _ []byte) bool { return o.names.Get(id) == nil })
		o.pruneAt = 2*len(o.copyKeys) + 1024
	}
	o.copyKeys[name.ID] = FullName(nil, tenant, key)
}

// Copied reports whether an object is another node's value that was read here.
func (o *Objects[W]) Copied(object yr.ID) bool { return o.copies[object] }

// returnCopies releases the remote references of copies that have no readers.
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
