// Package fetch brings the bytes of objects into this node's memory that are elsewhere,
// when somebody wants to read them: from another node, or from this node's disk.
//
// Whoever wants the same object meanwhile waits for the same transfer, so bytes come once
// to a node however many read them there. Transfers are called under the router's lock.
// Readers is the other end: who sends to whom. Neither does I/O.
package fetch

import (
	"yr/pkg/yr"
	"yr/store"
)

// Host is what transfers need of their node. W is what the node attaches to a name that
// somebody waits for. done is called in a later turn, with a live place or with an error.
type Host[W any] interface {
	// Copy copies an object from another node into memory.
	Copy(object yr.ID, source store.Source, done func(place yr.Place, err error))
	// Restore reads an object back from disk.
	Restore(n *store.Name[W], done func(place yr.Place, err error))
	Free(place yr.Place)

	// Home is another node that knows where an object is now; "" if there is none.
	Home(object yr.ID) yr.Node
	// Lost is told of an object whose bytes a node did not have. It gives it an error, or has
	// it made again.
	Lost(object yr.ID, at yr.Node, cause error)

	// Arrived is told of an object that is in memory now.
	Arrived(n *store.Name[W])
	// Serve tells those who wait for an object what became of it.
	Serve(n *store.Name[W])
	// Fail tells one of them that the object stays where it is.
	Fail(w W, n *store.Name[W], cause error)
}

// Transfers are those that are under way.
type Transfers[W any] struct {
	host  Host[W]
	names *store.Names[W]
	open  map[yr.ID]bool
}

// New returns no transfers, of the objects of names.
func New[W any](names *store.Names[W], host Host[W]) *Transfers[W] {
	return &Transfers[W]{host: host, names: names, open: make(map[yr.ID]bool)}
}

// Has reports whether an object is on its way.
func (t *Transfers[W]) Has(object yr.ID) bool { return t.open[object] }

// Want has an object brought in if it is not here, and says how many times (0 or 1) w will
// be told: when it is here, or lost.
//
// hot: once per object that is read.
func (t *Transfers[W]) Want(n *store.Name[W], w W) int {
	if n.State == store.Failed || n.State == store.Ready && n.Value.Kind != store.Away {
		return 0
	}
	if n.State == store.Ready {
		t.begin(n)
	}
	n.Waiters = append(n.Waiters, w)
	return 1
}

// begin starts a transfer, unless one is under way. It holds n until it has ended.
func (t *Transfers[W]) begin(n *store.Name[W]) {
	if t.open[n.ID] {
		return
	}
	t.open[n.ID] = true
	t.names.Hold(n)
	source := *n.Value.Source
	done := func(place yr.Place, err error) { t.ended(n, source, place, err) }
	if source.Node == "" {
		t.host.Restore(n, done)
	} else {
		t.host.Copy(n.ID, source, done)
	}
}

func (t *Transfers[W]) ended(n *store.Name[W], source store.Source, place yr.Place, err error) {
	delete(t.open, n.ID)
	defer t.names.Unhold(n)
	switch away := n.State == store.Ready && n.Value.Kind == store.Away; {
	case err == nil && away:
		err = t.names.Move(n, store.Value{Kind: store.Shared, Place: place, Source: n.Value.Source})
		if err == nil {
			t.host.Arrived(n)
		} else {
			t.host.Free(place)
		}
	case err == nil: // it was lost meanwhile
		t.host.Free(place)
	case away && source.Node != "" && t.elsewhere(n, source, err):
		return // those who wait do so for that
	}
	if n.State != store.Ready || n.Value.Kind != store.Away {
		t.host.Serve(n)
		return
	}
	waiters := n.Waiters
	n.Waiters = nil
	for _, w := range waiters {
		t.host.Fail(w, n, err)
	}
}

// elsewhere looks for an object again that was not where it was said to be. Its home knows
// better, or says that it is gone.
func (t *Transfers[W]) elsewhere(n *store.Name[W], source store.Source, cause error) bool {
	code := yr.CodeOf(cause)
	if code == yr.StoreFull {
		return false
	}
	if n.Value.Source.Node != source.Node { // told meanwhile
		t.begin(n)
		return true
	}
	if home := t.host.Home(n.ID); home != "" && home != source.Node {
		// Until it says where the object is now, it is asked for the bytes.
		if t.names.Move(n, store.Value{Kind: store.Away, Source: &store.Source{Node: home, Size: source.Size}}) == nil {
			t.begin(n)
			return true
		}
	}
	if code != yr.ObjectNotFound && code != yr.Communication {
		return false
	}
	t.host.Lost(n.ID, source.Node, cause)
	return true
}
