package keys

// A key keeps its write mode until it is deleted. A home refuses a write with another mode, and says which mode the key
// has. If the write named no mode, the writer's node repeats it with that one (agent/data/keymode.go). The home cannot
// do so itself, because the mode decides what the writer's node does first: stage a value, copy it, or record its group.

import (
	"yr/pkg/yr"
)

// ModeSource says where the mode of a write comes from. Its values are flags of a HomeAsk.
type ModeSource uint8

// The sources. Unless the mode is named, a write keeps its object after an outcome that NeedsOtherMode.
const (
	NamedMode   ModeSource = 0
	DefaultMode ModeSource = 1 << 5 // the caller named no mode, and this one is for a new key
	FoundMode   ModeSource = 1 << 7 // the caller named no mode, and this one is for an existing key; none is created
)

func modeSourceOf(flags uint8) ModeSource { return ModeSource(flags) & (DefaultMode | FoundMode) }

// missingKey is the Number of an Outcome whose write had FoundMode, and found no key.
const missingKey = 1 << 16

// NeedsOtherMode reports whether a write has changed nothing only because its key has another mode, or is missing
// although the write had FoundMode.
func (o Outcome) NeedsOtherMode() bool { return o.Code == yr.ParamInvalid && o.Number != 0 }

// KeyMode returns the mode of a key that has refused a write for its mode alone.
func (o Outcome) KeyMode() (mode yr.WriteMode, ok bool) {
	return yr.WriteMode(o.Number - 1), o.NeedsOtherMode() && o.Number != missingKey //nolint:gosec // see otherMode
}

// otherMode returns the Number of the Outcome of a refused write: the key's mode plus 1, missingKey, or 0 if another
// mode would not help.
func (n *Node) otherMode(slot yr.Slot, key []byte, t *terms, code yr.Code) uint64 {
	if code != yr.ParamInvalid {
		return 0
	}
	old, exists := n.lookup(slot, key)
	exists = exists && n.unavailable(&old) != yr.ObjectNotFound
	if !exists && t.source == FoundMode {
		return missingKey
	}
	inKeysMode := Record{Mode: old.Mode, Consistency: t.consistency, Flags: t.flags}
	if !exists || old.Mode == t.mode || refuses(&old, &inKeysMode, t) != yr.OK {
		return 0
	}
	return uint64(old.Mode) + 1
}

// returnsObject reports whether the object of a refused write goes back to the caller instead of being dropped.
func (s ModeSource) returnsObject(o Outcome) bool { return s != NamedMode && o.NeedsOtherMode() }

// explainOutcome is Explain, and names the mode of a key that has another.
func explainOutcome(op string, key []byte, o Outcome) error {
	mode, hasOtherMode := o.KeyMode()
	if !hasOtherMode {
		return Explain(op, key, o.Code)
	}
	name := mode.String()
	if promise, ok := promiseOf[mode]; ok {
		name += " (" + promise.String() + ")"
	}
	return yr.E(op+" "+string(key[:min(len(key), 64)]), o.Code,
		"it was created as %s, and keeps its write mode until it is deleted; name that mode, or none", name)
}

// promiseOf has the promises that are stored as other modes.
var promiseOf = map[yr.WriteMode]yr.WriteMode{yr.WriteThrough: yr.Durable, yr.MemoryEvict: yr.Cache}

// noteReturned keeps the returned objects of a write from looking like orphans while its response waits. It returns
// their key in asking.returned, or nil.
func (as *asking) noteReturned(s *Set, failed []Outcome) (q *question) {
	for _, o := range failed {
		if object := s.Writes[o.Index].Object; !object.IsZero() && s.ModeSource.returnsObject(o) {
			if q == nil {
				q = &question{}
			}
			as.returned[q] = append(as.returned[q], object)
		}
	}
	return q
}
