package values

// A fetch waits for an unreachable node, but a read of a key must not. The read reports the value to the key's primary
// instead, which rebinds the key to a second holder's or a reader's copy, or else marks the value as unavailable.

import (
	"yr/pkg/yr"
	"yr/store"
)

// fetch is an object that a read waits for.
type fetch struct {
	object yr.ID
	done   func(error) // nil once it was called
}

func (f *fetch) end(err error) {
	if done := f.done; done != nil {
		f.done = nil
		done(err)
	}
}

// isOutOfReach reports whether an object's node is unreachable, and this node has no copy in memory.
//
// hot: every large value that is read.
func (n *Node[W]) isOutOfReach(object yr.ID) bool {
	if !n.IsUnreachable(object) {
		return false
	}
	name := n.Objects().names.Get(object)
	return name == nil || name.State != store.Ready || name.Value.Kind == store.Away
}

// fetch is RemoteObjects.Fetch, except that done is also called when the object's node becomes unreachable.
func (n *Node[W]) fetch(name *store.Name[W], done func(error)) bool {
	f := &fetch{name.ID, done}
	entry := n.fetches.PushBack(f)
	waits := n.objects.host.Fetch(name, func(err error) {
		n.fetches.Remove(entry)
		n.Objects().names.Unhold(name)
		f.end(err)
	})
	if waits {
		n.objects.names.Hold(name) // the read may release the object before the fetch ends
	} else {
		n.fetches.Remove(entry)
	}
	return waits
}

// abandonUnreachable continues the reads that wait for unreachable nodes.
func (n *Node[W]) abandonUnreachable() {
	for entry := n.fetches.Front(); entry != nil; entry = entry.Next() {
		if f, ok := entry.Value.(*fetch); ok && n.isOutOfReach(f.object) {
			f.end(nil)
		}
	}
}
