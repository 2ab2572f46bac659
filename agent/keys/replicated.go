package keys

// Tells a lost replicated key from a missing one. The loss of a slot shows in the slot map (see yr.KeyGroups). A large
// value that is lost while its slot survives leaves a marked record.

import (
	"bytes"
	"slices"

	"yr/pkg/yr"
)

// splitName is the inverse of env.key.
func splitName(full []byte) (tenant yr.Tenant, key []byte) {
	if i := bytes.IndexByte(full, '$'); i >= 0 {
		return yr.Tenant(full[:i]), full[i+1:]
	}
	return yr.DefaultTenant, full
}

// groupUse returns the slot map's entry for a key's group.
//
// hot: every key that is missing, and every replicated key that is written.
func (e *env) groupUse(key []byte) (yr.KeyGroupUse, bool) {
	m := e.seats.slots
	if m == nil || len(m.Groups.Uses) == 0 {
		return yr.KeyGroupUse{}, false
	}
	return m.Groups.Find(splitName(key))
}

// absence returns the code of a key that has no record: ObjectNotFound, or KeyLost.
func (e *env) absence(slot yr.Slot, key []byte) yr.Code {
	if use, ok := e.groupUse(key); ok && use.Since < e.seats.slots.Born[slot] {
		return yr.KeyLost
	}
	return yr.ObjectNotFound
}

// mayHaveLost reports whether replicated keys with a prefix, which is an internal name, may be lost.
func (e *env) mayHaveLost(full []byte) bool {
	tenant, prefix := splitName(full)
	return slices.ContainsFunc(e.seats.slots.LostGroups(), func(g yr.KeyGroup) bool {
		return g.Tenant == tenant && g.HasPrefix(prefix)
	})
}

// isLostFor reports whether a conditional write of some mode must not take a key without a record for a new one.
func (e *env) isLostFor(mode uint8, slot yr.Slot, key []byte) bool {
	return isReplicated(mode) && e.absence(slot, key) == yr.KeyLost
}

func isReplicated(mode uint8) bool { return yr.WriteMode(mode) == yr.Replicated }

// giveUpValue ends a large value of which no node has a copy. It fails if the table is full.
func (n *Node) giveUpValue(at yr.Slot, key []byte, old *Record) bool {
	if !isReplicated(old.Mode) {
		n.remove(at, key, old)
		return true
	}
	first, second := old.Object, secondOf(old.Object, old.Value)
	mark := ownRecord(old)
	mark.Object, mark.Value, mark.Flags = Withdrawn, nil, old.Flags&onDisk|missing
	// The version names the present map, even if the second level has brought higher ones from an earlier cluster.
	mark.Version = min(n.records.nextVersion(), (n.seats.version()+1)<<32-1)
	if n.rebind(at, key, &mark) != nil {
		return false
	}
	n.records.version = max(n.records.version, mark.Version)
	n.records.release(first, key)
	n.records.release(second, key)
	return true
}

// isLostValue reports whether a record is the mark of giveUpValue.
func isLostValue(r *Record) bool {
	return r.Flags&missing != 0 && r.Object == Withdrawn && isReplicated(r.Mode)
}

// isAcceptedLoss reports whether a record marks a loss that has been accepted since. Such a record has lapsed.
//
// hot: every key of every request.
func (e *env) isAcceptedLoss(key []byte, r *Record) bool {
	if !isLostValue(r) {
		return false
	}
	use, _ := e.groupUse(key)
	mapOfLoss := r.Version >> 32 // see nextVersion
	return mapOfLoss < use.Since
}

// hasAcceptedLoss reports whether any tenant has accepted its losses between two maps.
func hasAcceptedLoss(last, next *yr.SlotMap) bool {
	for group, use := range last.Groups.Uses {
		if next.Groups.Uses[group].Since > use.Since {
			return true
		}
	}
	return false
}
