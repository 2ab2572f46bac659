// Package fetch loads objects into this node's memory on demand, from another node or from disk.
//
// Concurrent readers of an object share one transfer. Transfers is called under the agent's lock. Readers is the sending side, and
// chooses the source for each reader. Neither does I/O.
package fetch

import (
	"cmp"

	"yr/pkg/yr"
	"yr/store"
)

// Host is what transfers need from their node. W is a waiter for an object. done runs later under the lock, with a live place or an
// error.
type Host[W any] interface {
	// Copy copies an object from another node into memory. After the error Unavailable it is called again at once.
	Copy(object yr.ID, source store.Source, done func(place yr.Place, err error))
	// Restore reads an object back from disk.
	Restore(n *store.Name[W], done func(place yr.Place, err error))
	Free(place yr.Place)

	// Home is another node that knows where an object is now; "" if there is none.
	Home(object yr.ID) yr.Node
	// Sender is the node whose call has the object as an argument; "" if there is none.
	Sender(object yr.ID) yr.Node
	// Lost fails or reconstructs an object that its source node did not have.
	Lost(object yr.ID, at yr.Node, cause error)

	// Arrived is called when an object is in memory.
	Arrived(n *store.Name[W])
	// Serve notifies an object's waiters.
	Serve(n *store.Name[W])
	// Fail notifies one waiter that the transfer failed.
	Fail(w W, n *store.Name[W], cause error)
}

// Transfers tracks the transfers in progress.
type Transfers[W any] struct {
	host    Host[W]
	names   *store.Names[W]
	open    map[yr.ID]bool
	stalled map[yr.ID]bool // the open transfers whose last attempt got no response
}

// New returns an empty Transfers for the objects in names.
func New[W any](names *store.Names[W], host Host[W]) *Transfers[W] {
	return &Transfers[W]{host: host, names: names, open: make(map[yr.ID]bool), stalled: make(map[yr.ID]bool)}
}

// Has reports whether an object is on its way.
func (t *Transfers[W]) Has(object yr.ID) bool { return t.open[object] }

// Stalled reports whether a transfer is being repeated because its source did not respond.
func (t *Transfers[W]) Stalled(object yr.ID) bool { return t.stalled[object] }

// Want fetches an object unless it is in memory. It returns the number of notifications (0 or 1) that w will get.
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
	delete(t.stalled, n.ID)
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
	case away && source.Node != "" && t.retryAtOwner(n, source, err):
		return // the waiters stay for the retry
	}
	if n.State == store.Pending { // the waiters stay for its reconstruction
		return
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

// retryAtOwner retries a transfer whose source lacked the object. The object's owner has the new location, or reports the loss.
func (t *Transfers[W]) retryAtOwner(n *store.Name[W], source store.Source, cause error) bool {
	code := yr.CodeOf(cause)
	if code == yr.StoreFull {
		return false
	}
	if n.Value.Source.Node != source.Node { // the location was updated meanwhile
		t.begin(n)
		return true
	}
	home := t.host.Home(n.ID)
	if code == yr.Unavailable {
		t.stalled[n.ID], home = true, cmp.Or(home, t.host.Sender(n.ID))
	}
	if home != "" && home != source.Node {
		// The owner is the source until it reports the new location.
		if t.names.Move(n, store.Value{Kind: store.Away, Source: &store.Source{Node: home, Size: source.Size}}) == nil {
			t.begin(n)
			return true
		}
	}
	if code == yr.Unavailable {
		t.begin(n)
		return true
	}
	if code != yr.ObjectNotFound && code != yr.Communication {
		return false
	}
	t.host.Lost(n.ID, source.Node, cause)
	return true
}
