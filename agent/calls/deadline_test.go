package calls_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"yr/agent/calls"
	"yr/agent/internal/ownertest"
	"yr/pkg/wire"
	"yr/test/harness/fault"
)

func TestAStepOfTheWallClockMovesNoDeadline(t *testing.T) {
	n := ownertest.New(t)
	p, now := n.Process(), time.Now()
	n.Clock = func() time.Time { return now }
	pass := func(d time.Duration) {
		now = now.Add(d)
		n.Do(func() { n.Calls.Tick() })
	}
	pass(0)
	for _, step := range []time.Duration{3 * time.Hour, -3 * time.Hour, 0} {
		tail := wire.AppendTail(nil, &wire.Tail{Deadline: uint64(now.Add(10 * time.Second).UnixMicro())})
		c := p.Submit(function(n), 0, &wire.Call{ID: p.NewID(), Returns: 1, Tail: tail})
		now = fault.StepWallClock(now, step)
		pass(9 * time.Second)
		assert.Equal(t, calls.Queued, c.State(), "before the deadline, with a step of %v", step)
		pass(2 * time.Second)
		assert.Equal(t, calls.Ended, c.State(), "after the deadline, with a step of %v", step)
	}
}
