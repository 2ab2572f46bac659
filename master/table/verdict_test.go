package table_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/master"
	"yr/master/table"
	"yr/pkg/skew"
	"yr/pkg/yr"
)

func withNodes(t *testing.T, ids ...yr.Node) *world {
	w := newWorld(t)
	w.version = "0.5.0"
	for _, id := range ids {
		w.join(id)
	}
	return w
}

// lead lets seconds pass in which only some nodes report, and stores the verdicts as the leader does.
func (w *world) lead(seconds int, reporting ...yr.Node) {
	for range seconds {
		for _, id := range reporting {
			if r := w.records[id]; r.Unreachable {
				r.Unreachable = false
				w.write(r)
			}
			require.Equal(w.t, table.Accepted, w.report(id, 4))
		}
		for _, o := range w.pass(time.Second) {
			r := w.records[o.ID]
			r.Unreachable = !o.Dead
			r.Outages++
			if w.write(r); o.Dead {
				w.bury(o.ID)
			}
		}
	}
}

func (w *world) requireStates(want ...string) {
	w.t.Helper()
	var states []string
	page, _ := w.List(w.now, nil, "", 0)
	for _, e := range page {
		states = append(states, e.Status.String())
	}
	require.Equal(w.t, want, states)
}

func TestASilentNodeIsUnreachableLongBeforeItIsDead(t *testing.T) {
	w := withNodes(t, "a", "b")
	known := w.Answer(w.now, "a", 0).Deaths
	w.lead(4, "a")
	w.requireStates("ready", "ready")
	w.lead(1, "a")
	w.requireStates("ready", "unreachable")
	w.lead(294, "a")
	w.requireStates("ready", "unreachable")
	answer := w.Answer(w.now, "a", known)
	require.Empty(t, answer.Dead)
	require.Empty(t, answer.Sample)
	require.Len(t, w.Answer(w.now, "a", 0).Live, 2)
	located, _ := w.Locate("b", yr.Tag{})
	require.NotEmpty(t, located)
	w.lead(1, "a")
	w.requireStates("ready", "lost")
}

func TestALeaderThatLosesMostNodesGivesNoneUp(t *testing.T) {
	w := withNodes(t, "a", "b", "c")
	w.lead(1000, "a")
	w.requireStates("ready", "unreachable", "unreachable")
	w.lead(299, "a", "b")
	w.requireStates("ready", "ready", "unreachable")
	w.lead(1, "a", "b")
	w.requireStates("ready", "ready", "lost")
}

func TestWhoseTimeoutsApply(t *testing.T) {
	w := withNodes(t, "a", "b", "c", "d")
	w.Timeouts = yr.NodeTimeouts{Dead: 20 * time.Second}
	own := w.records["d"]
	own.Timeouts = yr.NodeTimeouts{Unreachable: 10 * time.Second, Dead: 30 * time.Second}
	w.write(own)
	w.lead(1, "a", "b", "c", "d")
	w.lead(8, "a", "b")
	w.requireStates("ready", "ready", "unreachable", "ready")
	w.lead(11, "a", "b")
	w.requireStates("ready", "ready", "lost", "unreachable")
	w.lead(10, "a", "b")
	w.requireStates("ready", "ready", "lost", "lost")
}

func TestANewLeaderKeepsTheTimeoutOnWhichASilentNodeRelies(t *testing.T) {
	w := withNodes(t, "a", "b")
	w.lead(10, "a")
	m := &yr.SlotMap{Nodes: w.Members()}
	w.Timeouts.Dead = 10 * time.Second
	w.Reset(w.now, w.list())
	w.InheritTimeouts(m)
	w.lead(299, "a")
	w.requireStates("ready", "unreachable")
	w.lead(1, "a")
	w.requireStates("ready", "lost")
}

func TestANodeIsDeadWhenAnotherHasItsAddress(t *testing.T) {
	w := withNodes(t, "a", "b")
	w.lead(10, "a")
	successor := w.join("c")
	successor.Address = w.records["b"].Address
	w.write(successor)
	w.lead(1, "a", "c")
	w.requireStates("ready", "lost", "ready")
}

func TestRecordsOfAnIncompatibleReleaseHoldNothingUp(t *testing.T) {
	w := withNodes(t, "a", "b")
	w.Leader = skew.Member{Node: "a", Version: "0.5.0"}
	w.version = "0.3.0"
	w.join("c") // before the whole cluster was stopped
	require.NoError(t, w.CheckVersion(master.Machine{ID: "d", Identity: "new", Version: "0.5.0"}))
	require.Equal(t, w.Leader, w.Oldest())
	w.lead(5, "a")
	w.requireStates("ready", "unreachable", "lost")
}
