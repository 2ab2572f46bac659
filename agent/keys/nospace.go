package keys

// A write-back is acknowledged before it is saved. While one waits for space, this node refuses further write-backs
// of its tenant, so that the values at risk stay few and one tenant cannot fill the queue of all.

import (
	"bytes"

	"yr/pkg/yr"
)

// refusal holds the values of one tenant that wait for space.
type refusal struct {
	waiting map[*Record]bool
	cause   error
}

// tenantIn returns the part of an internal name before the key.
func tenantIn(name []byte) string { return string(name[:bytes.LastIndexByte(name, '$')+1]) }

// noteRefusal records the outcome of an attempt to save a value.
func (as *asking) noteRefusal(name []byte, r *Record, err error) {
	tenant := tenantIn(name)
	refused := as.refusals[tenant]
	if yr.CodeOf(err) != yr.DiskFull {
		if refused != nil {
			delete(refused.waiting, r)
			if len(refused.waiting) == 0 {
				delete(as.refusals, tenant)
			}
		}
		return
	}
	if as.refusals == nil {
		as.refusals = map[string]*refusal{}
	}
	if refused == nil {
		refused = &refusal{waiting: map[*Record]bool{}}
		as.refusals[tenant] = refused
	}
	refused.waiting[r], refused.cause = true, err
}

// writeBackRefusal returns why a write is not accepted, or nil.
func (as *asking) writeBackRefusal(s *Set) error {
	if len(as.refusals) == 0 || s.Mode == yr.WriteThrough || !as.durable(uint8(s.Mode)) {
		return nil
	}
	name, _ := as.key(s.Tenant, nil)
	if refused := as.refusals[tenantIn(name)]; refused != nil {
		return refused.cause
	}
	return nil
}
