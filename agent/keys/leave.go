package keys

import (
	"bytes"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// A node that leaves takes no value with it: the homes of the keys copy the bytes that
// lie there, and bind the keys to the copies. Copying is the router's business.

// Stray is a value whose bytes lie on a node that leaves.
type Stray struct {
	Key     []byte // internal name
	Object  yr.ID
	Size    uint64
	Version uint64
	Saved   bool // the second level has it too: it need not be copied
}

// Strays finds the values of a slot that is at home here whose bytes lie on certain nodes.
func (n *Node) Strays(slot yr.Slot, on func(yr.Tag) bool) (list []Stray) {
	n.turn()
	if !n.here(slot) {
		return nil
	}
	n.records.each(slot, func(key []byte, r *Record) {
		if !inMemory(r.Object) || !on(r.Object.Tag()) || r.Expires != 0 && r.Expires <= n.now {
			return
		}
		list = append(list, Stray{Key: bytes.Clone(key), Object: r.Object, Size: r.Size, Version: r.Version, Saved: r.Flags&saved != 0})
	})
	return list
}

// Move binds a key to a copy of its value, which counts as a new version of it. If the
// key has changed meanwhile, the copy is dropped. done is called once.
func (n *Node) Move(s *Stray, copied yr.ID, done func()) {
	n.turn()
	q := n.asking.ask(askMove, yr.ID{}, 1, time.Time{}, func(*question) { done() })
	q.add(&wire.KeyItem{Key: s.Key, Number: s.Version, Object: copied, Size: s.Size})
	n.asking.pose(q)
	n.settle()
}

func (n *Node) move(at yr.Slot, i *wire.KeyItem) yr.Code {
	old, ok := n.lookup(at, i.Key)
	if !ok || old.Version != i.Number || !inMemory(old.Object) {
		return yr.ObjectNotFound
	}
	// Whoever finds the old bytes gone says so of the old version, and ends nothing.
	r := ownRecord(&old)
	r.Object, r.Version = i.Object, n.records.nextVersion()
	r.Flags &^= saved
	if err := n.rebind(at, i.Key, &r); err != nil {
		return yr.CodeOf(err)
	}
	n.records.version = r.Version
	n.replicas.releaseReplaced(at, old.Object, i.Key)
	if i.Object.Tag() == n.self.tag {
		n.SaveAgain(i.Key)
	}
	return yr.OK
}
