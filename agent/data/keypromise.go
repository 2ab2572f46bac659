package data

// Translates the three promises of keys into the modes that records have.

import (
	"yr/agent/keys"
	"yr/pkg/yr"
)

const (
	promisesRelease       = "0.5" // the first release whose nodes keep the promises
	repeatedWritesRelease = "0.6" // the first release in which a conditional write can be repeated
)

// storedMode returns the mode of the records for a request's mode. It fails if the cluster cannot keep that promise.
//
// hot: every write of keys.
func (d *System[W]) storedMode(mode yr.WriteMode) (yr.WriteMode, error) {
	switch {
	case mode == yr.Cache:
		return yr.MemoryEvict, nil
	case mode == yr.Replicated:
		return mode, d.requirePromises("the write mode REPLICATED")
	case mode == yr.Durable && d.opt.Second == nil:
		return mode, yr.E("write a durable key", yr.ParamInvalid,
			"this cluster has no storage for durable keys; set l2_cache_type, or give the write mode REPLICATED")
	case mode == yr.Durable:
		return yr.WriteThrough, d.requirePromises("the write mode DURABLE")
	}
	return mode, nil
}

// requirePromises fails while a node of the cluster is too old for a feature of the promises.
func (d *System[W]) requirePromises(feature string) error {
	if d.opt.RequireRelease == nil {
		return nil
	}
	return d.opt.RequireRelease(feature, promisesRelease)
}

// refuseWrites fails all writes of a request before any key is bound.
func (s *Session[W]) refuseWrites(corr uint64, writes []keys.Write, err error) {
	failed := make([]keys.Outcome, len(writes))
	for i := range writes {
		failed[i] = keys.Outcome{Index: i, Code: yr.CodeOf(err)}
		if id := writes[i].Object; !id.IsZero() {
			s.d.keyState.Drop(id)
		}
	}
	s.keyDone(corr, failed, err)
}
