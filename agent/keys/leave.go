package keys

import (
	"bytes"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// A node that leaves takes no value with it: the homes of the keys copy the bytes that
// lie there, and bind the keys to the copies. Copying is the router's business.

// Stray is a value whose bytes lie on a node that leaves.
type Stray struct {
	Key        []byte // internal name
	Object     yr.ID
	Size       uint64
	Version    uint64
	Saved      bool // the second level has it too: it need not be copied
	Rescued    bool // its node has failed
	Pinned     bool // it is never evicted
	Disposable bool // eviction deletes it
}

// Strays finds the values of a slot that is at home here whose bytes lie on certain nodes.
// seen is the number of keys that it has looked at.
func (n *Node) Strays(slot yr.Slot, on func(yr.Tag) bool) (list []Stray, seen int) {
	n.turn()
	if !n.here(slot) {
		return nil, 0
	}
	n.records.each(slot, func(key []byte, r *Record) {
		seen++
		if !inMemory(r.Object) || !on(r.Object.Tag()) || r.Expires != 0 && r.Expires <= n.wall {
			return
		}
		if n.needsCopy(r) && n.onMember(secondOf(r.Object, r.Value)) {
			return // holderrepair.go moves it
		}
		list = append(list, Stray{
			Key: bytes.Clone(key), Object: r.Object, Size: r.Size, Version: r.Version, Saved: r.Flags&saved != 0,
			Pinned: yr.WriteMode(r.Mode).IsPinned(), Disposable: yr.WriteMode(r.Mode) == yr.MemoryEvict,
		})
	})
	return list, seen
}

// Move binds a key to a copy of its value, which counts as a new version of it. If the
// key has changed meanwhile, the copy is dropped. done is called once.
func (n *Node) Move(s *Stray, copied yr.ID, done func(bound bool)) {
	n.turn()
	q := n.asking.ask(askMove, yr.ID{}, 1, n.clock.Add(forever), func(q *question) {
		done(len(q.outcomes) == 0 || q.outcomes[0].Code == yr.OK)
	})
	if s.Rescued {
		q.Flags |= rescued
	}
	q.add(&wire.KeyItem{Key: s.Key, Number: s.Version, Object: copied, Size: s.Size})
	n.asking.pose(q)
	n.settle()
}

func (n *Node) move(a *asked, at yr.Slot, i, said *wire.KeyItem) yr.Code {
	old, ok := n.lookup(at, i.Key)
	n.leases.look(at, i.Key)
	if ok && old.Object == i.Object { // the request is repeated because its response was lost
		fill(said, &old)
		return yr.OK
	}
	if !ok || old.Version != i.Number || !inMemory(old.Object) {
		return yr.ObjectNotFound
	}
	// Whoever finds the old bytes gone says so of the old version, and ends nothing.
	r := ownRecord(&old)
	r.Object, r.Version = i.Object, n.records.nextVersion()
	r.Flags &^= saved | missing
	replaced, second := old.Object, secondOf(old.Object, old.Value)
	keepReplaced := a.Flags&rescued != 0 && n.mayHaveSurvived(replaced)
	var redundant yr.ID // a second copy that is lost, or is on the node that now has the first
	switch {
	case second.IsZero():
	case second.Tag() == r.Object.Tag() || n.isDead(second.Tag()):
		redundant, r.Value = second, nil
	case keepReplaced && n.onMember(second) && !n.holders.draining[second.Tag()]:
		// The second holder may have restarted. The repair promotes or removes it, and the rescue tries again.
		n.checkHoldersOf(at)
		return yr.ObjectNotFound
	}
	if keepReplaced && len(r.Value) == 0 {
		if r.Flags&twoHolders == 0 {
			r.Flags |= twoHolders | keepsOriginal
		}
		r.Value, replaced = old.Object[:], yr.ID{}
	}
	n.noteReplaced(at, i.Key, &old)
	if err := n.rebind(at, i.Key, &r); err != nil {
		return yr.CodeOf(err)
	}
	n.records.version = r.Version
	if a.Flags&rescued != 0 {
		n.replicas.tellOrigin(at, r.Object, old.Object)
	}
	n.replicas.releaseReplaced(at, replaced, i.Key)
	n.replicas.releaseReplaced(at, redundant, i.Key)
	if r.Flags&twoHolders != 0 {
		n.checkHoldersOf(at)
	}
	fill(said, &r)
	return yr.OK
}

// mayHaveSurvived reports whether an object's node is in an outage, or has returned from one.
func (n *Node) mayHaveSurvived(object yr.ID) bool {
	node := n.NodeOf(object)
	return node != "" && validFrom(n.seats.slots.Member(node)) != 0
}

// saveMoved saves a value that has moved to this node, if its mode asks for that. said is its new record.
func (as *asking) saveMoved(key []byte, said *wire.KeyItem) {
	r := recordOf(said)
	r.Flags, r.Value = r.Flags&^(twoHolders|keepsOriginal), nil
	if !said.Record || r.Flags&saved != 0 || !as.durable(r.Mode) {
		return
	}
	if at := yr.SlotOf("", key); as.slots[at].role == roleNone {
		_ = as.records.put(at, key, &r) // without it the write-back is not resumed after a crash
	}
	as.countSaving(key, 1)
	as.saveBack(key, &r, saveTries)
}
