package actors

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestActorsOfClassesAvoidSpareNodes(t *testing.T) {
	for name, row := range map[string]struct {
		other member
		want  map[yr.Node]bool
	}{
		"the other node stays":      {member{}, map[yr.Node]bool{"other": true}},
		"the other node is drained": {member{Draining: true}, map[yr.Node]bool{"spare": true}},
	} {
		row.other.Node = "other"
		spare, chosen := member{Node: "spare", Spare: true}, map[yr.Node]bool{}
		c := catalog{nodes: map[yr.Node]*member{"spare": &spare, "other": &row.other}}
		for i := range 50 {
			chosen[c.chooseForClass(yr.Actor{System: "s", Name: strconv.Itoa(i)}).Node] = true
		}
		require.Equal(t, row.want, chosen, name)
	}
}

// The handover waits for an actor whose call waits for a lease. The node must take a new lease meanwhile.
func TestADrainingNodeRejoinsWhileACallWaitsForItsLease(t *testing.T) {
	l := newCluster(t)
	saveAlways := func(t *Type) { t.Snapshot = 0 }
	a, b := l.node("a", shortLease).hosts(saveAlways), l.node("b")
	a.call("x", "add", "1")
	b.hosts(saveAlways)
	called := make(chan error, 1)
	go func() {
		_, err := a.Call(t.Context(), message("x", "wait", "2"))
		called <- err
	}()
	<-l.entered
	a.opt.SetDraining(true)
	l.until("the drain is recorded", func() bool {
		m := a.catalog.Load().nodes["a"]
		return m != nil && m.Draining
	})

	first := a.lease()
	a.line.cut.Store(true)
	l.until("the lease expires", func() bool { return b.opt.LeaseExpired(t.Context(), first) })
	close(l.gate)
	time.Sleep(10 * retryDelay) // a step of the handover begins
	a.line.cut.Store(false)

	require.NoError(t, <-called)
	require.Equal(t, "12", b.call("x", "get", ""))
}
