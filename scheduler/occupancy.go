package scheduler

import (
	"time"

	"yr/pkg/yr"
)

// Occupancy is what a node has that must go elsewhere before its machine can be removed, and what it could take in.
// A permanent node reports only Room.
type Occupancy struct {
	UsedBy string // the work that has last used the node, for people

	Movable    []Demand      // the workers of services and actors, which a drain replaces without a gap
	MovableFor time.Duration // since any other work has used the node

	Values  uint64             // bytes of large values that may not be evicted; any node can take them
	Objects map[yr.Node]uint64 // bytes of objects, by the node that refers to them and has to take them
	Room    uint64             // bytes of both that the node could take
}

// Bytes adds up the values and objects.
func (o *Occupancy) Bytes() uint64 {
	sum := o.Values
	for _, size := range o.Objects {
		sum += size
	}
	return sum
}
