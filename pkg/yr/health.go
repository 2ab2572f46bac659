package yr

// Health is what a running node knows about its own state. The node asks no other node for it.
type Health struct {
	// Ready is false while the node should get no requests, and while a master could not stand in for another one.
	Ready    bool      `json:"ready"`
	Reason   string    `json:"reason,omitempty"` // why it is not ready
	Findings []Finding `json:"findings"`         // empty if all is well
}

// Finding is something that an operator should act on.
type Finding struct {
	Check   string `json:"check"`   // "cluster" or "certificates"
	Problem bool   `json:"problem"` // something does not work; false: it is at risk
	Found   string `json:"found"`
	Advice  string `json:"advice"`
}
