package values

// A copy is a replica. When a value's node fails, the copy may be the last one, so it is pinned until one of three
// things is known: the key has another value, the value's node still has it, or the key is bound to the copy.
// If another node's copy became the value, this node's bytes become a copy of that value, its successor.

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
	rescueBorrowing             // the value's node was asked for a reference, and for the bytes of a successor
	rescueDone
)

// rescue is a pinned copy. It is guarded by the router's lock.
type rescue[W any] struct {
	id       yr.ID          // of the object that was copied
	name     *store.Name[W] // has the bytes: the copy, or the object that was made from it and that the primary refused
	value    keys.Stray     // the key, and its object and version at the last lookup
	state    rescueState
	searches []search

	successor *store.Name[W] // held while it is borrowed: the key's object, if that is not name
	fetching  bool           // waits for the successor's location, or for its bytes
	noMemory  bool           // there is no room for them beside the copy
}

// search is the request of a primary that knows an object to be gone.
type search struct {
	lost yr.ID
	done func()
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
	r := &rescue[W]{id: name.ID, name: name, value: keys.Stray{Key: key, Object: name.ID, Size: name.Size(), Rescued: true}}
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
func (n *Node[W]) Adopt(objects []keys.Wanted, done func()) {
	o, pending := n.Objects(), 1
	finished := func() {
		pending--
		if pending == 0 {
			done()
		}
	}
	for _, wanted := range objects {
		if name := o.names.Get(wanted.Copy); name != nil {
			o.Rescue(name)
		}
		if r := o.rescues[wanted.Copy]; r != nil {
			pending++
			r.searches = append(r.searches, search{wanted.Lost, finished})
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
		n.checkBorrow(r)
	case rescueWaiting, rescueDone:
	}
}

// lookUp asks the key's primary whether the copy is current.
func (n *Node[W]) lookUp(r *rescue[W]) {
	r.state = rescueWaiting
	tenant, key := cutName(r.value.Key)
	earlierSearches := len(r.searches)
	n.StatCopy(tenant, key, r.id, func(s *keys.Stat, err error) {
		switch {
		case err != nil && !hasNoValue(err):
			r.state = rescueIdle
		case err != nil || !s.NeedsCopy || s.Object.Tag() == n.tag:
			n.discard(r)
		case s.TwoHolders && s.Object != r.id && !s.FromCopy: // the second holder has taken over
			n.discard(r)
		case s.Object != r.id && !s.FromCopy:
			n.replaceCopy(r)
		default:
			r.value.Object, r.value.Version = s.Object, s.Version
			n.borrow(r, earlierSearches)
		}
	})
}

// borrow asks the node of the key's object for a reference. Of the searches that came before the lookup, it ends those
// for objects that the key is no longer bound to.
func (n *Node[W]) borrow(r *rescue[W], earlierSearches int) {
	o, all := n.Objects(), r.searches
	var outdated []search
	r.searches = nil
	for i, s := range all {
		if i < earlierSearches && s.lost != r.value.Object {
			outdated = append(outdated, s)
		} else {
			r.searches = append(r.searches, s)
		}
	}
	if !n.IsUnreachable(r.value.Object) { // the request would keep the object until its node returns or dies
		if name := o.host.Borrow(r.value.Object); name != nil && name != r.name {
			o.names.Hold(name)
			r.successor = name
		}
	}
	r.state = rescueBorrowing
	n.checkBorrow(r)
	for _, s := range outdated {
		s.done()
	}
}

// checkBorrow adopts the copy if the key's object is gone, and ends the rescue if this node is a replica of that object.
func (n *Node[W]) checkBorrow(r *rescue[W]) {
	o := n.Objects()
	asked, granted := o.host.Borrowed(r.value.Object)
	reportedLost := slices.ContainsFunc(r.searches, func(s search) bool { return s.lost == r.value.Object })
	switch successor := r.successor; {
	case !asked || reportedLost:
		o.releaseSuccessor(r)
		n.adopt(r)
	case len(r.searches) > 0 || successor != nil && successor.State == store.Failed: // the key may have changed
		o.releaseSuccessor(r)
		r.state = rescueIdle
	case !granted:
	case successor == nil: // the value's node will invalidate the copy again
		o.TrackCopy(r.name, "", r.value.Key)
		n.endRescue(r)
	case successor.State == store.Ready && (successor.Value.Kind != store.Away || o.passBytes(r)):
		o.TrackCopy(successor, "", r.value.Key)
		n.discard(r)
	case r.noMemory:
		n.replaceCopy(r)
	case !r.fetching:
		r.fetching = o.host.Fetch(successor, func(err error) { r.fetching, r.noMemory = false, yr.CodeOf(err) == yr.StoreFull })
	}
}

// passBytes gives the pinned bytes to the successor, which needs neither memory nor a transfer. It reports false if
// they have readers, or if the successor is being fetched.
func (o *Objects[W]) passBytes(r *rescue[W]) bool {
	if r.name.Value.Kind != store.Shared || o.hasReaders(r) || !o.host.Fill(r.successor, r.name.Value.Place) {
		return false
	}
	o.giveUpBytes(r)
	return true
}

// giveUpBytes takes its place from the pinned object, without freeing the place.
func (o *Objects[W]) giveUpBytes(r *rescue[W]) {
	_ = o.names.Move(r.name, store.Value{Kind: store.Error, Code: yr.ObjectNotFound}) // cannot fail for a ready object
}

func (o *Objects[W]) releaseSuccessor(r *rescue[W]) {
	if r.successor != nil {
		o.names.Unhold(r.successor)
		r.successor = nil
	}
}

// adopt turns a copy into a value of this node. The first attempt needs no memory unless the copy has readers.
func (n *Node[W]) adopt(r *rescue[W]) {
	o, place := n.Objects(), r.name.Value.Place
	r.state = rescueWaiting
	if r.name.Value.Kind != store.Shared { // its eviction was under way before it was pinned
		n.discard(r)
		return
	}
	if r.name.ID == r.id && !o.hasReaders(r) {
		o.giveUpBytes(r)
		n.rebindTo(r, place)
		return
	}
	o.host.Copy(store.Payer{Tenant: keys.TenantOf(r.value.Key), Need: store.ToKeep}, r.name.ID, func(place yr.Place, err error) {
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

// rebindTo offers the bytes at place to the primary as a new object. If the primary refuses, that object replaces the copy.
func (n *Node[W]) rebindTo(r *rescue[W], place yr.Place) {
	o := n.Objects()
	object, err := o.Create("", r.value.Key, place, slices.Clone(r.name.Contains))
	if err != nil {
		n.log.Error().Err(err).Msg("the last copy of a value is lost")
		n.discard(r)
		return
	}
	offered := o.names.Get(object)
	o.names.Hold(offered)
	n.rebind(&r.value, object, func(bound bool) {
		n.Objects().uncache(r)
		o.names.Unhold(r.name)
		r.name, r.state = offered, rescueIdle
		if bound {
			n.endRescue(r)
		}
	})
}

// replaceCopy discards a copy and reads its key, so that this node is a replica of the key's present value.
func (n *Node[W]) replaceCopy(r *rescue[W]) {
	n.discard(r)
	tenant, key := cutName(r.value.Key)
	n.Read(&Read[W]{Tenant: tenant, Keys: [][]byte{key}, Reader: copyReader[W]{n.objects, r.value.Key}})
}

func (n *Node[W]) discard(r *rescue[W]) {
	n.Objects().uncache(r)
	n.endRescue(r)
}

// uncache takes a copy out of the cache. Its readers keep it, and it can no longer be fetched again for them.
func (o *Objects[W]) uncache(r *rescue[W]) {
	name := r.name
	if name.ID != r.id {
		return // it was taken out when it was offered
	}
	if name.Value.Kind == store.Shared && o.hasReaders(r) {
		_ = o.names.Move(name, store.Value{Kind: store.Shared, Place: name.Value.Place}) // cannot fail for a ready object
		o.host.Placed(name, Pinned)
	}
	delete(o.copyKeys, name.ID)
	_ = o.cache.Release(name.ID, 1) // it need not be cached
}

func (n *Node[W]) endRescue(r *rescue[W]) {
	r.state = rescueDone
	delete(n.objects.rescues, r.id)
	n.objects.releaseSuccessor(r)
	n.objects.names.Unhold(r.name)
	for _, s := range r.searches {
		s.done()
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
