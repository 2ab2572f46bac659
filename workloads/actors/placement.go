package actors

import (
	"crypto/sha256"
	"encoding/binary"

	"yr/pkg/yr"
)

// Finding an actor's activation, and choosing the node for a new one.

const maxOwnerCache = 100_000

// activationKey identifies an activation. instance starts at 1 for pooled actors, and is 0 otherwise.
type activationKey struct {
	yr.Actor
	instance int
}

// find returns either the actor's local activation, or the member that owns or should activate the actor.
func (a *Actors) find(r *request) (*activation, *member, error) {
	c := a.catalog.Load()
	if a.Stopping() {
		return nil, nil, errMoved
	}
	if t := c.types[r.To]; t != nil && t.Kind == Pooled {
		return a.pickPooled(r.To, t), nil, nil
	}
	a.mu.Lock()
	act, owner, change := a.active[activationKey{Actor: r.To}], c.members[a.ownerCache[r.To]], a.changing[r.To]
	if owner != nil && owner.Draining { // the owner may have released the actor and be about to stop, so reread the head
		owner = nil
	}
	if act != nil || owner != nil {
		a.mu.Unlock()
		return act, owner, nil
	}
	if change != nil {
		a.mu.Unlock()
		<-change
		return nil, nil, errMoved
	}
	a.changing[r.To] = make(chan struct{})
	a.mu.Unlock()
	defer a.endChange(r.To)
	act, owner, err := a.place(r)
	if err != nil && a.Stopping() { // stopping cancels requests to the records
		err = errMoved
	}
	return act, owner, err
}

func (a *Actors) endChange(id yr.Actor) {
	a.mu.Lock()
	defer a.mu.Unlock()
	close(a.changing[id])
	delete(a.changing, id)
}

// lookUp reads the head and the type of a request's actor, and checks that the type offers the action.
func (a *Actors) lookUp(r *request) (h head, t *Type, err error) {
	if h, err = a.store.head(r.To); err != nil {
		return h, nil, err
	}
	if r.Verb == verbDelete && h.at != 0 || r.Verb == verbImport && h.Type != "" {
		return h, &Type{System: r.To.System, Name: h.Type}, nil // neither needs a registered type
	}
	if t, err = a.typeOf(r.To, h.Type, r.Spawn); err == nil {
		t, err = a.typeFor(r, t.Name)
	}
	return h, t, err
}

func (a *Actors) place(r *request) (*activation, *member, error) {
	h, t, err := a.lookUp(r)
	if err == nil && h.at == 0 { // a tick in flight must not recreate a deleted actor
		err = a.store.checkUnchanged(r.Ack)
	}
	if err != nil {
		return nil, nil, err
	}
	if t.Kind == Pooled {
		return a.pickPooled(r.To, t), nil, nil
	}
	a.enable()
	lease, err := a.awaitLease(r.deadline)
	if err != nil {
		return nil, nil, err
	}
	c := a.catalog.Load()
	if h.Lease != 0 && c.members[h.Lease] == nil && c.revision < h.at { // the catalog is too old to prove that the lease has expired
		if c, err = a.refresh(); err != nil {
			return nil, nil, err
		}
	}
	owner := c.members[h.Lease]
	if owner == nil {
		owner = c.choose(r.To, t)
	}
	if owner != nil && owner.Lease != lease {
		a.mu.Lock()
		defer a.mu.Unlock()
		if len(a.ownerCache) >= maxOwnerCache {
			clear(a.ownerCache)
		}
		a.ownerCache[r.To] = owner.Lease
		return nil, owner, nil
	}
	h.Type, h.Lease = t.Name, lease
	if h, err = a.store.setHead(r.To, h); err != nil {
		return nil, nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.activate(activationKey{Actor: r.To}, h), nil, nil
}

// choose picks an actor's node by rendezvous hashing over the hosts of its type. It returns nil if the type has no host.
func (c *catalog) choose(id yr.Actor, t *Type) (chosen *member) {
	if t.Code != nil {
		return c.chooseForClass(id)
	}
	var best uint64
	for _, p := range c.hosts[t.id()] {
		if m, score := c.nodes[p.Node], rank(id.Name, p.key); m != nil && m.beats(chosen, score, best) {
			chosen, best = m, score
		}
	}
	return chosen
}

// pickMember picks a member by rendezvous hashing.
func (c *catalog) pickMember(name string) (chosen *member) {
	var best uint64
	for node, m := range c.nodes {
		if score := rank(name, string(node)); m.beats(chosen, score, best) {
			chosen, best = m, score
		}
	}
	return chosen
}

// beats prefers members that are not draining, and then higher scores.
func (m *member) beats(other *member, score, others uint64) bool {
	if other == nil || m.Draining != other.Draining {
		return other == nil || other.Draining
	}
	return score >= others
}

func rank(name, candidate string) uint64 {
	sum := sha256.Sum256([]byte(name + sep + candidate))
	return binary.BigEndian.Uint64(sum[:])
}

// pickPooled returns an idle instance of a pooled actor, or else a new instance, or else the least loaded.
func (a *Actors) pickPooled(id yr.Actor, t *Type) (least *activation) {
	size := t.Pool
	if size <= 0 || size > MaxPool {
		size = MaxPool
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for n := 1; n <= size && (least == nil || least.load() > 0); n++ {
		act := a.active[activationKey{id, n}]
		if act == nil {
			act = a.activate(activationKey{id, n}, head{Type: t.Name})
		}
		if least == nil || act.load() < least.load() {
			least = act
		}
	}
	least.reserved++
	return least
}
