package fetch

import (
	"slices"
	"sync"

	"yr/pkg/yr"
)

const (
	// Fanout limits concurrent sends of one object from one node, if other nodes can serve it.
	Fanout = 2
	// SharedFrom is the smallest object size for which readers are redirected to other readers.
	SharedFrom = 1 << 20
)

// Readers arranges the nodes that read an object of this one at the same time in a binary tree, so that a broadcast
// takes a time that grows with the logarithm of their number. The zero Readers has none. It has a lock of its own.
type Readers struct {
	mu    sync.Mutex
	trees map[yr.ID]*tree
}

// A tree lasts while this node sends the object.
type tree struct {
	sending  int
	nodes    []yr.Node // in the order in which they asked
	referred int       // the number of redirected readers
}

// Ask names the node from which reader is to read an object. If it is "", this node sends it, and calls Sent afterwards.
//
// A reader is only referred to an earlier one, and only once, so that no two wait for each other.
func (r *Readers) Ask(object yr.ID, reader yr.Node) (from yr.Node) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.trees[object]
	if t == nil {
		if r.trees == nil {
			r.trees = map[yr.ID]*tree{}
		}
		t = &tree{}
		r.trees[object] = t
	}
	if !slices.Contains(t.nodes, reader) {
		if t.nodes = append(t.nodes, reader); t.sending >= Fanout && len(t.nodes) > Fanout {
			t.referred++
			return t.nodes[(t.referred-1)/Fanout]
		}
	}
	t.sending++
	return ""
}

// Sent says that this node has stopped sending an object to a reader.
func (r *Readers) Sent(object yr.ID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.trees[object]
	if t.sending--; t.sending == 0 {
		delete(r.trees, object)
	}
}
