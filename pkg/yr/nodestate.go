package yr

// The states of a node's life, and the questions that code asks about them.

// NodeState is where a node is in its life. The zero value stands for a node that the cluster does not know.
//
// It is a struct so that it cannot be compared with a string. It keeps a name that only a newer version knows.
type NodeState struct{ name string }

// The states. Their names are stored in slot maps, and are part of the HTTP API.
var (
	NodeStarting = NodeState{"starting"} // it takes no clients yet; only slot maps tell this from ready
	NodeJoining  = NodeState{"joining"}  // a master without a vote; only the list of masters tells this from ready
	NodeReady    = NodeState{"ready"}
	NodeCordoned = NodeState{"cordoned"} // it keeps its work, and gets no new work
	NodeKeyless  = NodeState{"keyless"}  // it serves the cluster, but should have no keys; only in slot maps
	NodeDraining = NodeState{"draining"}
	NodeDrained  = NodeState{"drained"}
	NodeStalled  = NodeState{"stalled"} // its disk does not respond
	// NodeUnreachable is a member that sends no heartbeats. Lists of nodes also show it for a member that does, but to
	// which the leader cannot connect. NodeView.Down tells the two apart.
	NodeUnreachable = NodeState{"unreachable"}
	NodeLost        = NodeState{"lost"} // it was declared dead
	NodeLeft        = NodeState{"left"}
)

// NodeStateNamed returns the state that a message or a stored record names.
func NodeStateNamed(name string) NodeState { return NodeState{name} }

// IsKnown reports whether the cluster has a record of the node.
func (s NodeState) IsKnown() bool { return s != NodeState{} }

// HasEnded reports whether the node was declared dead or has left.
func (s NodeState) HasEnded() bool { return s == NodeLost || s == NodeLeft }

// IsMember reports whether the node belongs to the cluster, although it may be unreachable.
func (s NodeState) IsMember() bool { return s.IsKnown() && !s.HasEnded() }

// IsReachable reports whether the node is a member that can be asked.
func (s NodeState) IsReachable() bool { return s.IsMember() && s != NodeUnreachable }

// HasFailed reports whether a fault, and no operator, keeps the node from working.
func (s NodeState) HasFailed() bool { return s == NodeStalled || s == NodeUnreachable || s == NodeLost }

// AcceptsWork reports whether new work may be placed on the node.
func (s NodeState) AcceptsWork() bool { return s == NodeReady }

// KeepsWork reports whether the node is healthy, and is not being emptied.
func (s NodeState) KeepsWork() bool { return s == NodeReady || s == NodeCordoned }

// IsDraining reports whether the node is being emptied, and is not empty yet.
func (s NodeState) IsDraining() bool { return s == NodeDraining }

// IsDrained reports whether the node is empty after a drain, and can be stopped.
func (s NodeState) IsDrained() bool { return s == NodeDrained }

// YieldsKeys reports whether a node of a slot map has slots only while no other node can take them.
func (s NodeState) YieldsKeys() bool { return s == NodeDraining || s == NodeKeyless }

// MayHoldKeys reports whether slots may move to a node of a slot map.
func (s NodeState) MayHoldKeys() bool { return s.IsReachable() && !s.YieldsKeys() }

// String returns the state's name.
func (s NodeState) String() string { return s.name }

// MarshalText implements encoding.TextMarshaler.
func (s NodeState) MarshalText() ([]byte, error) { return []byte(s.name), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *NodeState) UnmarshalText(text []byte) error {
	s.name = string(text)
	return nil
}
