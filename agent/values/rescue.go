package values

// A copy is a replica. When a value's node fails, the copy may be the last one, so it is pinned until one of three
// things is known: the key has another value, the value's node still has it, or the key is bound to the copy.

import (
	"slices"

	"yr/agent/keys"
	"yr/pkg/yr"
	"yr/store"
)

// maxRescues is how many copies are checked at a time, besides those that a primary waits for.
const maxRescues = 256

type rescueState uint8

const (
	rescueQueued    rescueState = iota
	rescueIdle                  // the next step is to look the key up
	rescueWaiting               // for a response, or for bytes
	rescueBorrowing             // the value's node was asked for a reference
	rescueDone
)

// rescue is a pinned copy. It is guarded by the router's lock.
type rescue[W any] struct {
	name     *store.Name[W]
	value    keys.Stray
	state    rescueState
	searches []func() // of primaries that already know the original to be gone
}

// Rescue pins an object if it is a copy of a key's value, and reports whether it is one.
func (o *Objects[W]) Rescue(name *store.Name[W]) bool {
	if o.rescues[name.ID] != nil {
		return true
	}
	key := o.copyKeys[name.ID]
	if key == nil || name.Value.Kind != store.Shared {
		return false
	}
	o.names.Hold(name)
	r := &rescue[W]{name: name, value: keys.Stray{Key: key, Object: name.ID, Size: name.Size()}}
	o.rescues[name.ID], o.rescueQueue = r, append(o.rescueQueue, r)
	o.rescuing.Store(true)
	return true
}

// Has implements keys.Values.
func (n *Node[W]) Has(object yr.ID) bool {
	name := n.Objects().names.Get(object)
	return name != nil && name.State == store.Ready
}

// Adopt implements keys.Values.
func (n *Node[W]) Adopt(objects []yr.ID, done func()) {
	o, pending := n.Objects(), 1
	finished := func() {
		pending--
		if pending == 0 {
			done()
		}
	}
	for _, id := range objects {
		if name := o.names.Get(id); name != nil && o.Rescue(name) {
			pending++
			r := o.rescues[id]
			r.searches = append(r.searches, finished)
			n.advance(r)
		}
	}
	finished()
}

// advanceRescues continues all rescues, and reports whether any remain.
func (n *Node[W]) advanceRescues() bool {
	if !n.objects.rescuing.Load() {
		return false
	}
	o := n.Objects()
	for _, r := range n.activeRescues {
		n.advance(r)
	}
	n.activeRescues = slices.DeleteFunc(n.activeRescues, func(r *rescue[W]) bool { return r.state == rescueDone })
	for len(o.rescueQueue) > 0 && len(n.activeRescues) < maxRescues {
		r := o.rescueQueue[0]
		o.rescueQueue = o.rescueQueue[1:]
		n.advance(r)
	}
	o.rescuing.Store(len(n.activeRescues) > 0)
	return len(n.activeRescues) > 0
}

func (n *Node[W]) advance(r *rescue[W]) {
	switch r.state {
	case rescueQueued:
		n.activeRescues = append(n.activeRescues, r)
		n.lookUp(r)
	case rescueIdle:
		n.lookUp(r)
	case rescueBorrowing:
		asked, granted := n.Objects().host.Borrowed(r.name.ID)
		if !asked || len(r.searches) > 0 {
			n.adopt(r)
		} else if granted { // the value's node will invalidate the copy again
			n.objects.TrackCopy(r.name, "", r.value.Key)
			n.endRescue(r)
		}
	case rescueWaiting, rescueDone:
	}
}

// lookUp asks the key's primary whether the copy is current.
func (n *Node[W]) lookUp(r *rescue[W]) {
	r.state = rescueWaiting
	tenant, key := cutName(r.value.Key)
	n.Stat(tenant, key, func(s *keys.Stat, err error) {
		switch {
		case err != nil && yr.CodeOf(err) != yr.ObjectNotFound:
			r.state = rescueIdle
		case err != nil || !s.NeedsCopy:
			n.discard(r)
		case s.Object != r.value.Object:
			n.replaceCopy(r)
		default:
			r.state, r.value.Version = rescueBorrowing, s.Version
			n.Objects().host.Borrow(r.value.Object)
			n.advance(r)
		}
	})
}

// adopt turns a copy into a value of this node. That needs no memory unless the copy has readers.
func (n *Node[W]) adopt(r *rescue[W]) {
	o, place := n.Objects(), r.name.Value.Place
	r.state = rescueWaiting
	if r.name.Value.Kind != store.Shared { // its eviction was under way before it was pinned
		n.discard(r)
		return
	}
	if !o.hasReaders(r) {
		_ = o.names.Move(r.name, store.Value{Kind: store.Error, Code: yr.ObjectNotFound}) // cannot fail for a ready object
		n.rebindTo(r, place)
		return
	}
	o.host.Copy(r.name.ID, func(place yr.Place, err error) {
		if err != nil {
			n.log.Warn().Err(err).Msg("the last copy of a value could not be taken over; it is tried again")
			r.state = rescueIdle
			return
		}
		n.rebindTo(r, place)
	})
}

func (o *Objects[W]) hasReaders(r *rescue[W]) bool {
	return r.name.References() > 1+int(o.cache.References(r.name))
}

func (n *Node[W]) rebindTo(r *rescue[W], place yr.Place) {
	if err := n.moveTo(&r.value, place, slices.Clone(r.name.Contains), func() { n.replaceCopy(r) }); err != nil {
		n.log.Error().Err(err).Msg("the last copy of a value is lost")
		n.discard(r)
	}
}

// replaceCopy discards a copy and reads its key. If another node's copy became the value, this node is a replica again.
func (n *Node[W]) replaceCopy(r *rescue[W]) {
	n.discard(r)
	tenant, key := cutName(r.value.Key)
	n.Read(&Read[W]{Tenant: tenant, Keys: [][]byte{key}, Reader: copyReader[W]{n.objects, r.value.Key}})
}

// discard takes a copy out of the cache. Its readers keep it, and it can no longer be fetched again for them.
func (n *Node[W]) discard(r *rescue[W]) {
	o, name := n.Objects(), r.name
	if name.Value.Kind == store.Shared && o.hasReaders(r) {
		_ = o.names.Move(name, store.Value{Kind: store.Shared, Place: name.Value.Place}) // cannot fail for a ready object
		o.host.Placed(name)
	}
	delete(o.copyKeys, name.ID)
	_ = o.cache.Release(name.ID, 1) // it need not be cached
	n.endRescue(r)
}

func (n *Node[W]) endRescue(r *rescue[W]) {
	r.state = rescueDone
	delete(n.objects.rescues, r.name.ID)
	n.objects.names.Unhold(r.name)
	for _, done := range r.searches {
		done()
	}
}

// copyReader is a Reader that only caches the value of one key.
type copyReader[W any] struct {
	objects *Objects[W]
	key     []byte // full name
}

func (c copyReader[W]) Answer(values []Value[W]) {
	if v := &values[0]; v.Code == yr.OK && v.Object != nil {
		c.objects.TrackCopy(v.Object, "", c.key)
	}
}

func (copyReader[W]) Gone() bool { return true } // one attempt is enough
func (copyReader[W]) Slow()      {}
