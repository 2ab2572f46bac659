package keys

// A save of an acknowledged value can end after its key's deletion. If the saving node then dies, nobody deletes the value
// again. So a home tracks the saves that may end late, and until they have ended a deletion stores its tombstone in the
// second level, where the later version wins.

import (
	"bytes"
	"math"
	"slices"

	"yr/pkg/yr"
)

// hasLateSaves is a flag of a Record: the home has lateSaves for the key. It tells the next home to expect them too.
const hasLateSaves = 1 << 6

// Entries of lateSaves.pending that are not versions.
const (
	unknownSave = 0              // no report shows that it has ended
	expirySave  = math.MaxUint64 // a directory or bucket writes a version again to change its expiry
)

// lateSaves are the saves of a key that its record does not show as unsaved.
type lateSaves struct {
	pending   []uint64  // their versions
	until     int64     // ms: saves that have not ended by then are no longer expected
	timer     *deadline // fires no later than that
	tombstone uint64    // version of the key's last deletion; 0: none
	attempted uint64    // version of the last tombstone that is stored, or was refused and is being repeated
}

// IsTombstone reports whether a stored version with that expiry stands for a deletion.
func IsTombstone(expires int64) bool { return expires == tombstoneExpiry }

// noteReplaced runs before a record gets another version. A write-through needs no entry, because neither its writer
// nor a reader is answered before its save has ended.
//
// hot: every key that is overwritten.
func (n *Node) noteReplaced(at yr.Slot, key []byte, old *Record) {
	if !n.durable(old.Mode) {
		return
	}
	if old.Flags&saved == 0 && !n.isWriteThrough(old.Mode) {
		n.expectSave(at, key, old.Version)
	}
	if n.home.unsavedExpiries[string(key)] {
		n.expectSave(at, key, expirySave)
	}
}

// expectSave notes that a save of a key may end late.
func (n *Node) expectSave(at yr.Slot, key []byte, version uint64) *lateSaves {
	l := n.home.lateSaves[string(key)]
	if l == nil {
		l = &lateSaves{}
		n.home.lateSaves[string(key)] = l
	}
	l.until = n.now + emptiedTTL
	if l.timer == nil {
		n.watchLateSaves(at, bytes.Clone(key), l)
	}
	if isVersion := version != unknownSave && version != expirySave; isVersion || !slices.Contains(l.pending, version) {
		l.pending = append(l.pending, version)
	}
	return l
}

func (n *Node) watchLateSaves(at yr.Slot, key []byte, l *lateSaves) {
	l.timer = n.late.add(l.until, func() {
		if l.until > n.now {
			n.watchLateSaves(at, key, l)
			return
		}
		n.endLateSaves(at, key, l)
		n.replicas.promise.forget()
	})
}

// saveEnded notes that one save of a key can no longer change the second level.
func (n *Node) saveEnded(at yr.Slot, key []byte, version uint64) {
	l := n.home.lateSaves[string(key)]
	if l == nil {
		return
	}
	switch i := slices.Index(l.pending, version); {
	case i < 0:
	case len(l.pending) == 1:
		n.endLateSaves(at, key, l)
	case i == 0: // saves mostly end in order, and a key can have thousands
		l.pending = l.pending[1:]
	default:
		l.pending = slices.Delete(l.pending, i, i+1)
	}
}

// endLateSaves deletes the stored tombstone and clears the record's flag, unless the slot has gone to another home.
func (n *Node) endLateSaves(at yr.Slot, key []byte, l *lateSaves) {
	n.late.remove(l.timer)
	delete(n.home.lateSaves, string(key))
	s := &n.slots[at]
	if !s.open {
		return
	}
	if l.tombstone != 0 {
		n.deleteStored(at, key, l.tombstone)
	}
	r, _ := n.records.table.Get(at, key)
	keepsFlag := r.Flags&hasLateSaves != 0 && r.Flags&saved != 0 // markSaved clears it in an unsaved record
	if keepsFlag && r.Expires != tombstoneExpiry && n.mayServe(s) {
		own := ownRecord(&r)
		_ = n.rebind(at, key, &own) // without room, the next home expects late saves needlessly
	}
}

// flagLateSaves sets hasLateSaves in a record that is about to be written, or clears it.
//
// hot: every key that is written.
func (n *Node) flagLateSaves(key []byte, r *Record) {
	r.Flags &^= hasLateSaves
	if n.durable(r.Mode) && n.home.lateSaves[string(key)] != nil {
		r.Flags |= hasLateSaves
	}
}

// storeTombstone replaces the stored versions of a key with its tombstone. A full second level must still allow
// deletions, so after a failure the versions are deleted, done is called, and the tombstone follows when it can.
func (n *Node) storeTombstone(at yr.Slot, key []byte, l *lateSaves, done func()) {
	r := &Record{Version: l.tombstone, Expires: tombstoneExpiry, Mode: uint8(yr.WriteBack), Flags: hasLateSaves}
	l.pending = append(l.pending, r.Version) // the final deletion must not overtake this save
	end := func() {
		l.attempted = max(l.attempted, r.Version)
		done()
	}
	n.secondLevel.Save(key, r, func(err error) {
		n.turn()
		defer n.settle()
		n.saveEnded(at, key, r.Version)
		n.replicas.promise.forget()
		if err == nil || l.attempted >= r.Version {
			end()
		} else {
			n.secondLevel.Delete(key, r.Version-1, end)
		}
		if err != nil {
			n.late.add(n.now+saveAgain, func() {
				if n.home.lateSaves[string(key)] == l && l.tombstone == r.Version && n.slots[at].open {
					n.storeTombstone(at, key, l, func() {})
				}
			})
		}
	})
}

// isDeletedSince reports whether this node, as a key's home or replica, has the tombstone of a later version.
func (rs *records) isDeletedSince(key []byte, version uint64) bool {
	r, _ := rs.table.Get(yr.SlotOf("", key), key)
	return r.Expires == tombstoneExpiry && r.Version > version
}
