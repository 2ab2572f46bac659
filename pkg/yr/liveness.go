package yr

// The two verdicts about a node that sends no heartbeats.

import (
	"cmp"
	"time"
)

// NodeTimeouts count from a node's last heartbeat. A zero field is not set.
type NodeTimeouts struct {
	// Unreachable is when the node loses its authority and gets no new work. What has a replica or can restart fails over.
	Unreachable time.Duration `json:"unreachable,omitempty"`
	// Dead is when the keys, instances and objects that only this node has are given up.
	Dead time.Duration `json:"dead,omitempty"`
}

// The timeouts that apply if neither the node nor the leader sets others.
const (
	DefaultUnreachableTimeout = 5 * time.Second
	DefaultDeadTimeout        = 300 * time.Second
)

// Or takes the fields that are not set from other, and then from the defaults. Dead is never less than Unreachable.
func (t NodeTimeouts) Or(other NodeTimeouts) NodeTimeouts {
	t.Unreachable = cmp.Or(t.Unreachable, other.Unreachable, DefaultUnreachableTimeout)
	t.Dead = max(cmp.Or(t.Dead, other.Dead, DefaultDeadTimeout), t.Unreachable)
	return t
}

// Down reports whether a node is dead or sends no heartbeats, so that no request should wait for it.
func (n *NodeView) Down() bool { return n.State == NodeLost || n.Silent }

// UnavailableReason explains the code Unavailable for a key.
func UnavailableReason() string {
	return "the node that has it is unreachable (see `yr nodes`); try again, or " + GiveUpAdvice("")
}

// GiveUpAdvice says what to do about an unreachable node. An empty name stands for any such node.
func GiveUpAdvice(node Node) string {
	return "if it is switched off for good, `yr give-up " + cmp.Or(string(node), "NODE") + "` discards what only it has"
}
