package route_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"yr/pkg/yr"
)

// What the leader says reaches a node that is shutting down also after its store is
// closed: then a look at a key would be one at memory that is mapped no more.
func TestNewsThatComeAfterTheEndAreIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l *lab
		var nodes []*node
		t.Cleanup(func() { // after those of the nodes, which close them
			m := *l.seats.current
			m.Version++
			for i := range m.Home {
				m.Home[i], m.Replica[i], m.Born[i] = 1-m.Home[i], yr.NoNode, m.Version // all begins anew at the other one
			}
			for i, n := range nodes {
				n.router.Slots(&m, m.Nodes[i].Incarnation)
			}
		})
		l, nodes = newLab(t, cores(1), cores(1))
		l.withKeys()
		client := nodes[0].keyClient()
		for i := range 20 {
			client.set(fmt.Sprint("k", i), "small")
		}
	})
}
