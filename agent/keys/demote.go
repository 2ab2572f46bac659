package keys

import "yr/pkg/yr"

// minDemoted is the size from which a value is worth an object. A smaller one would need more memory for its index entry.
const minDemoted = 512

// IsDemotable reports whether Demote applies to a record.
func IsDemotable(r *Record) bool {
	return r.Object.IsZero() && len(r.Value) >= minDemoted && yr.WriteMode(r.Mode) == yr.MemoryEvict
}

// Demote moves an evictable small value out of the table into an object, which can spill to disk. The key keeps its
// version. Nothing happens unless this node is the key's primary. key is an internal name.
func (n *Node) Demote(key []byte, create func(value []byte) (yr.ID, error)) (done bool) {
	n.turn()
	defer n.settle()
	defer n.replicas.promise.forget() // a replica that misses this has the same value
	at := yr.SlotOf("", key)
	if !n.here(at) {
		return false
	}
	old, ok := n.lookup(at, key)
	if !ok || !IsDemotable(&old) {
		return false
	}
	r := ownRecord(&old)
	object, err := create(r.Value)
	if err != nil {
		return false
	}
	r.Object, r.Size, r.Value = object, uint64(len(r.Value)), nil
	if n.rebind(at, key, &r) != nil {
		n.drop(object)
		return false
	}
	return true
}
