package route

import (
	"time"

	"yr/agent/keys"
	"yr/pkg/yr"
)

// The state that an instance has saved is bound to hidden keys of its tenant, written by
// the worker's SDK, which alone knows what is in them. Here is decided how long they
// live: as long as the instance, and a while longer if its home dies and cannot tell.

// stateTTL is how long saved state outlives the last node that knew of its instance;
// it is renewed each renewState. The SDK writes it with the same time.
const (
	stateTTL   = 30 * 24 * time.Hour
	renewState = 24 * time.Hour
)

// stateKeys are the names of what an instance can have saved. Two of them hold the
// pieces of large state in turn, so that the old one is whole until the new one is.
func stateKeys(id yr.ID) [][]byte {
	name := "state/" + id.String()
	return [][]byte{[]byte(name), []byte(name + "/0"), []byte(name + "/1")}
}

// forgetState deletes what an instance that has ended for good had saved.
func (r *Router) forgetState(in *instance) {
	r.askState(in, keys.Delete, 0)
}

// renewStates has the state of instances that have lived for long live on.
func (r *Router) renewStates(in *instance) {
	if in.renewAt.IsZero() {
		in.renewAt = r.now.Add(renewState)
	}
	if r.now.After(in.renewAt) {
		in.renewAt = r.now.Add(renewState)
		r.askState(in, keys.Expire, stateTTL)
	}
}

// askState asks blindly: most instances save nothing, and then nothing is found.
func (r *Router) askState(in *instance, what keys.What, ttl time.Duration) {
	r.data.Ask(what, in.job.tenant.Hidden(), stateKeys(in.id), ttl, nil)
}
