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
}
