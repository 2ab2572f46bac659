package yr

// Move is the move of an instance's process to another node.
type Move struct {
	Instance ID   `json:"instance"`
	From     Node `json:"from"`
	To       Node `json:"to"`
}

// LargeValue is one version of a key's value that a node offers to another.
type LargeValue struct {
	Key     []byte `json:"key"` // with its tenant
	Object  ID     `json:"object"`
	Size    uint64 `json:"size"`
	Version uint64 `json:"version"`
	Pinned  bool   `json:"pinned,omitempty"`  // it may not be evicted
	Leaving bool   `json:"leaving,omitempty"` // its node drains, so the receiver may evict or spill to make room
}

// MaxReceiverUsage is the fraction of its memory up to which a node takes values. From three quarters on it would evict.
const MaxReceiverUsage = 0.7
