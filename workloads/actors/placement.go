package actors

import (
	"crypto/sha256"
	"encoding/binary"

	"yr/pkg/yr"
)

// Where an actor is active, and where it becomes so.

const maxOwnerCache = 100_000

// activationKey is an actor, and of a pooled one the number of an instance, from 1.
type activationKey struct {
	yr.Actor
	instance int
}

// find returns an actor's activation on this node, or the member that has it or is to make it.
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
	if owner != nil && owner.Draining { // it may have freed the actor and be about to stop, so the head is read again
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
	if err != nil && a.Stopping() { // which ends its questions to the records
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

// lookUp reads what the records know of the actor of r, which must be able to take it.
func (a *Actors) lookUp(r *request) (h head, t *Type, err error) {
	if h, err = a.store.head(r.To); err != nil {
		return h, nil, err
	}
	if r.Verb == verbDelete && h.at != 0 {
		return h, &Type{System: r.To.System, Name: h.Type}, nil // it need not be registered
	}
	if t, err = a.typeOf(r.To, h.Type, r.Spawn); err == nil {
		t, err = a.typeFor(r, t.Name)
	}
	return h, t, err
}

func (a *Actors) place(r *request) (*activation, *member, error) {
	h, t, err := a.lookUp(r)
	if err == nil && h.at == 0 { // a tick that was under way must not bring a deleted actor back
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
	if h.Lease != 0 && c.members[h.Lease] == nil && c.revision < h.at { // too old to prove that the lease has ended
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

// choose spreads actors over the hosts of their type, alike on every node. nil: there is none.
func (c *catalog) choose(id yr.Actor, t *Type) (chosen *member) {
	if t.Code != nil {
		return c.pickMember(id.String(), 0)
	}
	var best uint64
	for _, p := range c.hosts[t.id()] {
		if m, score := c.nodes[p.Node], rank(id.Name, p.key); m != nil && m.beats(chosen, score, best) {
			chosen, best = m, score
		}
	}
	return chosen
}

// pickMember picks one of those that have at least a version, alike on every node.
func (c *catalog) pickMember(name string, version int) (chosen *member) {
	var best uint64
	for node, m := range c.nodes {
		if score := rank(name, string(node)); m.Version >= version && m.beats(chosen, score, best) {
			chosen, best = m, score
		}
	}
	return chosen
}

// beats orders members: those that stay, then by their scores.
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

// pickPooled returns an instance that rests, else a new one, else the one for which least waits.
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
