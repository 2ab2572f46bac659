package keys

// Keys that outlive the stop of a cluster's last node. Their slots begin anew at the next start. The saved records are
// current if no slot has begun anew in between: no other node had a copy, so none can have served these slots.

import "yr/pkg/yr"

// Persisted are the records that this node saved when it stopped.
type Persisted struct {
	Stop
	Records map[yr.Slot][]KeyRecord
	// Done is called once, with the number of keys that exist again.
	Done func(restored int)
}

// Stop says when a node has stopped.
type Stop struct {
	Birth uint64 // yr.SlotMap.LastBirth
	// Incarnation is the node's. A registry that was wiped since then repeats versions, but does not know this node.
	Incarnation uint64
}

// KeyRecord is a record with its key's internal name.
type KeyRecord struct {
	Key []byte
	Record
}

// IsForDisk reports whether a key was written with the cache type DISK.
func IsForDisk(r *Record) bool { return r.Flags&onDisk != 0 }

// WithOneHolder returns a record without its second copy.
func WithOneHolder(r *Record) Record {
	own := *r
	if !own.Object.IsZero() {
		own.Value = nil
	}
	return own
}

// EachVolatile visits the keys that end with this node, because neither a replica nor the second level has them.
// f must not change the table.
func (n *Node) EachVolatile(f func(key []byte, r *Record)) {
	for i := range n.slots {
		if s := &n.slots[i]; s.open && s.replica == nil && s.standby.replica == nil {
			n.records.each(yr.Slot(i), func(key []byte, r *Record) {
				if !n.durable(r.Mode) && (r.Expires == 0 || r.Expires > n.wall) {
					f(key, r)
				}
			})
		}
	}
}

// CountUnsaved counts the keys at home here that the second level lacks, and the large values of this node that it has.
func (n *Node) CountUnsaved() (keys, savedValues int) {
	for i := range n.slots {
		if !n.slots[i].open {
			continue
		}
		n.records.each(yr.Slot(i), func(_ []byte, r *Record) {
			if r.Flags&saved == 0 {
				keys++
			} else if !r.Object.IsZero() && r.Object.Tag() == n.self.tag {
				savedValues++
			}
		})
	}
	return keys, savedValues
}

// StopIfAlone returns the present Stop, or zero if another node may have a copy of a slot, and could take it over.
// The map may still have other nodes, because the last of several masters has no leader to remove them.
func (n *Node) StopIfAlone() Stop {
	m := n.seats.slots
	if m == nil {
		return Stop{}
	}
	for i := range n.slots {
		if n.slots[i].role != roleHome || m.Replica[i] != yr.NoNode {
			return Stop{}
		}
	}
	return Stop{m.LastBirth(), n.seats.life}
}

// Resume offers saved records to the slots that begin on this node. Call it before the first Map.
func (n *Node) Resume(p *Persisted) { n.persisted = p }

// resumeSlots runs with the first map that has this node, before any slot opens. This node cannot have received a slot
// from another node by then, so those that are at home here have begun here.
func (n *Node) resumeSlots() {
	p, m := n.persisted, n.seats.slots
	if p == nil {
		return
	}
	n.persisted = nil
	restored, birth := 0, m.LastBirth()
	isCurrent := m.PreviousBirth == p.Birth && n.seats.life > p.Incarnation
	for at, records := range p.Records {
		if s := &n.slots[at]; !isCurrent || s.role != roleHome || s.open || s.gather != birth {
			continue
		}
		for i := range records {
			if n.records.put(at, records[i].Key, &records[i].Record) == nil {
				restored++
			}
		}
	}
	p.Done(restored)
}
