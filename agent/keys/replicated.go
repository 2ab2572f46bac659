package keys

import "yr/pkg/yr"

// absence returns the code of a key that has no record: ObjectNotFound, or KeyLost.
func (e *env) absence(_ yr.Slot, _ []byte) yr.Code { return yr.ObjectNotFound }

// mayHaveLost reports whether replicated keys with a prefix, which is an internal name, may be lost.
func (e *env) mayHaveLost(_ []byte) bool { return false }

// isLostFor reports whether a conditional write of some mode must not take a key without a record for a new one.
func (e *env) isLostFor(mode uint8, slot yr.Slot, key []byte) bool {
	return yr.WriteMode(mode) == yr.Replicated && e.absence(slot, key) == yr.KeyLost
}
