package yr

// Tiers describes where the values of keys are kept and found. The counts begin with each daemon.
type Tiers struct {
	Memory          Tier   `json:"memory"`
	Disk            Tier   `json:"disk"`
	RemoteHits      uint64 `json:"remote_hits"` // large values that were fetched from another node's memory or disk
	SecondLevelHits uint64 `json:"second_level_hits"`
	Misses          uint64 `json:"misses"`
	Damaged         uint64 `json:"damaged"` // values on disk that could not be read
}

// Tier is shared memory, or the spill directory.
type Tier struct {
	Bytes     uint64 `json:"bytes"` // in use, also by the objects of programs
	Capacity  uint64 `json:"capacity"`
	Hits      uint64 `json:"hits"`
	Evictions uint64 `json:"evictions"` // values that have left the cache, which those that spill do not
}

// Add adds the figures of another node.
func (t *Tiers) Add(other Tiers) {
	t.Memory.add(other.Memory)
	t.Disk.add(other.Disk)
	t.RemoteHits += other.RemoteHits
	t.SecondLevelHits += other.SecondLevelHits
	t.Misses += other.Misses
	t.Damaged += other.Damaged
}

func (t *Tier) add(other Tier) {
	t.Bytes += other.Bytes
	t.Capacity += other.Capacity
	t.Hits += other.Hits
	t.Evictions += other.Evictions
}
