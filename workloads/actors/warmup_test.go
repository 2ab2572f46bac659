package actors

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// startingProcess refuses some turns, each after a wait, like the process of a class that imports for a long time.
type startingProcess struct {
	refusals int64
	wait     time.Duration
	asked    atomic.Int64
}

func (p *startingProcess) Run(_ context.Context, t *Turn) (Outcome, error) {
	if p.asked.Add(1) <= p.refusals {
		time.Sleep(p.wait)
		return Outcome{}, ErrBusy
	}
	return Outcome{State: t.State}, nil
}

// withSuccessor returns a node with an active actor of a class, and a second node that has joined since.
func withSuccessor(t *testing.T, successors *startingProcess) *node {
	l := newCluster(t)
	a := l.node("a", func(o *Options) { o.Workers = &startingProcess{} })
	a.hosts(func(t *Type) { t.Code = []byte("{}") }).call("x", "add", "1")
	l.node("b", func(o *Options) { o.Workers = successors })
	l.until("b is a member", func() bool { return a.catalog.Load().nodes["b"] != nil })
	return a
}

func TestAStopWaitsUntilTheSuccessorHasAProcessForItsActors(t *testing.T) {
	process := &startingProcess{refusals: 1, wait: promptRefusal}
	a := withSuccessor(t, process)
	a.WarmUpSuccessors(t.Context())
	require.EqualValues(t, 2, process.asked.Load())
	require.EqualValues(t, "a", a.view("x").Node, "the actor stays until the stop")
}

func TestAStopDoesNotWaitForASuccessorThatStartsNoProcess(t *testing.T) {
	process := &startingProcess{refusals: 1000}
	withSuccessor(t, process).WarmUpSuccessors(t.Context())
	require.EqualValues(t, 1, process.asked.Load())
}

func TestTheWaitForASuccessorEndsWithTheTimeForTheHandover(t *testing.T) {
	process := &startingProcess{refusals: 1000, wait: 2 * promptRefusal}
	a := withSuccessor(t, process)
	ctx, cancel := context.WithTimeout(t.Context(), promptRefusal)
	defer cancel()
	a.WarmUpSuccessors(ctx)
	require.EqualValues(t, 1, process.asked.Load())
}
