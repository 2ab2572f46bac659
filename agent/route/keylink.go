package route

import "yr/pkg/yr"

// Keys of several nodes: the state machine speaks to the homes of keys over the links
// that nodes have anyway, and hears of the slot map from the leader's client.

// keyCluster is the cluster as the state machine of keys sees it.
type keyCluster struct {
	Cluster
	r *Router
}

// Send queues a frame for a node.
func (c keyCluster) Send(to yr.Node, add func(dst []byte) []byte) { c.r.neighbour(to).queue(add) }

// Slots takes a new slot map. This node decides by it when Slots returns. incarnation
// is its first life; of a later one Reborn tells, and until then the map is that of others.
func (r *Router) Slots(m *yr.SlotMap, incarnation uint64) {
	r.turn(func() {
		k := &r.keyring
		if k.life == 0 {
			k.life = incarnation
		}
		k.slots = m
		k.Map(m, k.life)
	})
	r.soon()
}

// keysReborn begins a new life of this node: all others are lost to the former one.
func (r *Router) keysReborn(incarnation uint64) {
	k := &r.keyring
	if k.life = incarnation; k.slots != nil {
		k.Map(k.slots, incarnation)
	}
}

// Met is documented at keys.Cluster.
func (c keyCluster) Met(node yr.Node) bool { return c.r.keyring.met[node] }
