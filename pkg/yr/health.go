package yr

import "time"

// Health is what a running node knows about its own state. The node asks no other node for it.
type Health struct {
	// Ready is false while the node should get no requests, and while a master could not stand in for another one.
	Ready    bool      `json:"ready"`
	Reason   string    `json:"reason,omitempty"` // why it is not ready
	Findings []Finding `json:"findings"`         // empty if all is well
}

// Finding is something that an operator should act on.
type Finding struct {
	Check   string `json:"check"`   // such as "cluster", "keys" or "certificates"
	Problem bool   `json:"problem"` // something does not work; false: it is at risk
	Found   string `json:"found"`
	Advice  string `json:"advice"`
}

// KeyLosses are the losses of the cluster's data system that a daemon has learned of since it started.
type KeyLosses struct {
	Slots  uint64    // of which no complete copy was left
	Values uint64    // large values whose bytes no member had
	Last   time.Time // zero without a loss

	AwaitingHolder uint64 // large values of this primary's keys that wait for a new second holder now
}
