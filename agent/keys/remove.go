package keys

import (
	"bytes"

	"yr/pkg/yr"
)

// A deleted key must also be deleted from the second level, even if its primary dies first. Otherwise it would reappear after a restart.
// Until then, the table holds a tombstone: an expired record, which makes any later primary repeat the deletion.

// tombstoneExpiry is the expiry time that marks a tombstone.
const tombstoneExpiry = 1

// deletion is a pending deletion of a key in the second level.
type deletion struct {
	recall  // responses that wait for the deletion
	upTo    uint64
	running int // requests in flight
}

// remove deletes a key permanently.
func (n *Node) remove(slot yr.Slot, key []byte, r *Record) {
	if r.Expires == tombstoneExpiry {
		if d := n.home.deletions[string(key)]; d != nil && d.upTo >= r.Version {
			n.replicas.promise.recalls = append(n.replicas.promise.recalls, &d.recall)
		} else {
			n.deleteStored(slot, key, r.Version)
		}
		return
	}
	n.replicas.noteDeletedReceipts(slot, r)
	n.resume(slot, key)
	object, nested, durable := r.Object, bytes.Clone(r.Extra), n.durable(r.Mode)
	second := secondOf(r.Object, r.Value)
	tombstone := Record{
		Version: max(r.Version, n.records.nextVersion()-1), // also covers versions that were rolled back but still saved
		Expires: tombstoneExpiry, Mode: r.Mode, Consistency: r.Consistency, Flags: saved, Object: storedOnly,
	}
	expiredThereToo := r.Flags&saved != 0 && r.Expires != 0 && r.Expires <= n.wall
	n.noteReplaced(slot, key, r)
	if l := n.home.lateSaves[string(key)]; l != nil && durable && n.secondLevel.MayStoreTombstone(key) {
		tombstone.Version, expiredThereToo = tombstone.Version+1, false // it must win over every save
		l.tombstone, n.records.version = tombstone.Version, tombstone.Version
	}
	if !durable || expiredThereToo || n.rebind(slot, key, &tombstone) != nil {
		n.records.table.Delete(slot, key)
		n.replicas.tell(slot, copyDelete, key, nil)
		n.leases.recall(slot, key, tombstone.Consistency)
	}
	n.replicas.releaseReplaced(slot, object, key)
	n.replicas.releaseReplaced(slot, second, key)
	if durable {
		n.deleteStored(slot, key, tombstone.Version)
	}
	if len(nested) > 0 {
		n.embrace(askUnhold, key, nested)
	}
}

// deleteStored removes a key's versions from the second level, and then the tombstone. The current response waits for that.
// While a save may end late, it stores the tombstone instead.
func (n *Node) deleteStored(slot yr.Slot, key []byte, upTo uint64) {
	l := n.home.lateSaves[string(key)]
	needsTombstone := l != nil && l.tombstone >= upTo
	if needsTombstone && l.attempted >= upTo {
		return
	}
	d, key := n.home.deletions[string(key)], bytes.Clone(key)
	if needsTombstone && d != nil && d.upTo >= l.tombstone { // it is being stored
		n.replicas.promise.recalls = append(n.replicas.promise.recalls, &d.recall)
		return
	}
	if d == nil {
		d = &deletion{}
		n.home.deletions[string(key)] = d
	}
	d.upTo, d.running = max(d.upTo, upTo), d.running+1
	n.replicas.promise.recalls = append(n.replicas.promise.recalls, &d.recall)
	done := func() { n.deleted(slot, key, d) }
	if needsTombstone {
		n.storeTombstone(slot, key, l, done)
	} else {
		n.secondLevel.Delete(key, d.upTo, done)
	}
}

func (n *Node) deleted(slot yr.Slot, key []byte, d *deletion) {
	d.running--
	if d.running > 0 {
		return
	}
	n.turn()
	delete(n.home.deletions, string(key))
	l := n.home.lateSaves[string(key)]
	switch r, ok := n.records.table.Get(slot, key); {
	case !ok || r.Expires != tombstoneExpiry:
	case l != nil && l.attempted >= r.Version: // it stays as long as the stored tombstone
	case r.Version <= d.upTo && n.slots[slot].open && n.mayServe(&n.slots[slot]):
		n.records.table.Delete(slot, key)
		n.replicas.confirmLater(slot, key, 0)
	default:
		n.home.timers.arm(slot, key, n.wall)
	}
	n.markRollbackStale(key)
	n.resume(slot, key)
	n.leases.settled(&d.recall)
	n.settle()
}
